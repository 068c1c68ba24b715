package llm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// maxPauses bounds the limits that pause at once. Beyond it none is added.
	maxPauses = 1024
	// pauseTimeout bounds how long a refusal is held back until the fleet knows of it.
	pauseTimeout = time.Second
)

// pauses are the provider's limits of which it has said to wait, and until when.
type pauses struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// add notes a pause, and reports whether it is news: longer than what is known.
func (p *pauses) add(limit string, d time.Duration) bool {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for other, until := range p.until {
		if !until.After(now) {
			delete(p.until, other)
		}
	}
	until, known := p.until[limit]
	if !known && len(p.until) == maxPauses || now.Add(d).Sub(until) < d/10 {
		return false
	}
	if p.until == nil {
		p.until = make(map[string]time.Time)
	}
	p.until[limit] = now.Add(d)
	return true
}

// replace takes other pauses in place of those that are known.
func (p *pauses) replace(until map[string]time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = until
}

// left returns for how long a limit pauses; not above 0: it does not.
func (p *pauses) left(limit string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.until[limit])
}

// accountOf tells the provider's accounts apart, as far as a request does: their limits are their
// own.
func accountOf(r *http.Request) string {
	return r.URL.Host + " " + dialect.Account(r.Header, r.URL)
}

// limitOf names the provider's limit that a call counts against: that of a family, for one account.
// The name does not tell the account's key. Who shares a budget says that they share limits, so
// that nobody pauses for calls on another one.
func limitOf(family, budget, account string) string {
	sum := sha256.Sum256([]byte(budget + "\x00" + account))
	return cmp.Or(family, "unknown") + " " + hex.EncodeToString(sum[:8])
}

// pausedError says that a call has not waited until a pause was over.
type pausedError struct {
	left time.Duration
	why  error
}

// Error implements error.
func (e pausedError) Error() string {
	return fmt.Sprintf("the provider requested a backoff: retry after %s",
		e.left.Round(time.Second))
}

// Unwrap returns client.ErrDenied if nobody has waited, and otherwise why that has ended.
func (e pausedError) Unwrap() error { return e.why }

// waitPause blocks while the call's limit pauses, but no longer than the context waiting lives.
func (c *metered) waitPause(ctx, waiting context.Context) error {
	t := c.transport
	why := error(client.ErrDenied)
	for {
		if t.Admin != nil {
			t.fleet.follow(ctx, t.Admin)
		}
		left := t.pauseLeft(c.limit)
		if left <= 0 {
			return nil
		}
		if waiting.Err() != nil {
			return pausedError{left, why}
		}
		timer := time.NewTimer(min(left, followEvery))
		select {
		case <-timer.C:
		case <-waiting.Done():
			timer.Stop()
			why = waiting.Err()
		}
	}
}

// pauseLeft returns for how long a limit pauses, here or in the fleet, as far as that is known.
func (t *Transport) pauseLeft(limit string) time.Duration {
	return max(t.pauses.left(limit), t.fleet.pauses.left(limit))
}

// pause has the call's limit pause here, and in the whole fleet if there is an Admin.
func (c *metered) pause(ctx context.Context, d time.Duration) {
	t := c.transport
	if !t.pauses.add(c.limit, d) {
		return
	}
	t.log().Info("provider requested a backoff", "limit", c.limit, "for", d)
	if t.Admin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pauseTimeout)
	defer cancel()
	if err := tellFleet(ctx, t.Admin, c.limit, d); err != nil {
		t.log().Warn("failed to pause the fleet", "limit", c.limit, "error", err)
	}
}
