package llm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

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

// upstreamOf identifies the provider's account that a request uses: its host, its credentials and
// its base path, which is what precedes the route. API versions do not count as different paths.
func upstreamOf(r *http.Request, call dialect.Call) string {
	segments := strings.Split(strings.Trim(r.URL.EscapedPath(), "/"), "/")
	base := segments[:max(len(segments)-strings.Count(call.Path, "/")-1, 0)]
	host := append([]string{r.URL.Host}, slices.DeleteFunc(base, isAPIVersion)...)
	return strings.Join(host, "/") + " " + dialect.Account(r.Header, r.URL)
}

// isAPIVersion reports whether a path segment looks like v1 or v1beta.
func isAPIVersion(segment string) bool {
	return len(segment) > 1 && segment[0] == 'v' && '0' <= segment[1] && segment[1] <= '9'
}

// pauseKey names the provider's limit that a request counts against: that of a model family at an
// upstream (see upstreamOf). It does not reveal the credentials. It includes the upstream's budget,
// because processes can reach different servers under the same host name.
func (t *Transport) pauseKey(family string, accounts []*account, upstream string) string {
	budget := t.UpstreamBudget
	if t.LimitersFor == nil && len(accounts) > 0 {
		budget = accounts[0].status.Budget
	}
	sum := sha256.Sum256([]byte(budget + "\x00" + upstream))
	return cmp.Or(family, "unknown") + " " + hex.EncodeToString(sum[:8])
}

// Paused returns the remaining time of the backoff that the provider has requested for a model
// family, or 0. r must have the method, URL and credentials with which it would be sent. Paused
// does not wait for the cluster, so it can miss another process's pause if this Transport was idle.
func (t *Transport) Paused(r *http.Request, family string) time.Duration {
	var accounts []*account
	if t.LimitersFor == nil {
		accounts = t.accounts(r.Context(), family)
	}
	if t.Admin != nil {
		t.fleet.refresh(t.Admin)
	}
	key := t.pauseKey(family, accounts, upstreamOf(r, t.dialect().Call(r)))
	return max(t.pauseLeft(key), 0)
}

// pausedError means that a pause outlasts a request's wait.
type pausedError struct{ left time.Duration }

// Error implements error.
func (e pausedError) Error() string {
	return fmt.Sprintf("the provider requested a backoff: retry after %s",
		max(e.left.Round(time.Second), time.Second))
}

// waitPause blocks while the request's upstream is paused. It returns a pausedError as soon as the
// pause is known to outlast the deadline.
func (c *metered) waitPause(ctx context.Context, deadline time.Time) error {
	for {
		left := c.pauseLeft(ctx)
		if left <= 0 {
			return nil
		}
		if left > time.Until(deadline) {
			return pausedError{left}
		}
		timer := time.NewTimer(min(left, followEvery))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

// pauseLeft returns the remaining pause of the request's upstream, after it has updated the pauses
// of the fleet if they are old. Token counting has its own limits, and is never paused.
func (c *metered) pauseLeft(ctx context.Context) time.Duration {
	t := c.transport
	if c.estimate.Counts > 0 {
		return 0
	}
	if t.Admin != nil {
		t.fleet.follow(ctx, t.Admin)
	}
	return t.pauseLeft(c.pauseKey)
}

// pauseLeft returns for how long a limit pauses, here or in the fleet, as far as that is known.
func (t *Transport) pauseLeft(limit string) time.Duration {
	return max(t.pauses.left(limit), t.fleet.pauses.left(limit))
}

// pause has the call's limit pause here, and in the whole fleet if there is an Admin.
func (c *metered) pause(ctx context.Context, d time.Duration) {
	t := c.transport
	if !t.pauses.add(c.pauseKey, d) {
		return
	}
	t.log().Info("provider requested a backoff", "limit", c.pauseKey, "for", d)
	if t.Admin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pauseTimeout)
	defer cancel()
	if err := tellFleet(ctx, t.Admin, c.pauseKey, d); err != nil {
		t.log().Warn("failed to pause the fleet", "limit", c.pauseKey, "error", err)
	}
}
