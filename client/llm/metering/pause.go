package metering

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
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// maxPauses bounds the provider limits that are paused at once. Further backoffs are ignored.
	maxPauses = 1024
	// pauseTimeout bounds the reading and the publishing of the fleet's pauses. Publishing delays the
	// response that requested the backoff.
	pauseTimeout = time.Second
)

// pauses has the end of each backoff that the provider has requested, by Call.pauseKey.
type pauses struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// add records a pause, unless it extends the known one by less than a tenth of d. It reports
// whether it has.
func (p *pauses) add(key string, d time.Duration) bool {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for other, until := range p.until {
		if !until.After(now) {
			delete(p.until, other)
		}
	}
	until, known := p.until[key]
	if !known && len(p.until) == maxPauses || now.Add(d).Sub(until) < d/10 {
		return false
	}
	if p.until == nil {
		p.until = make(map[string]time.Time)
	}
	p.until[key] = now.Add(d)
	return true
}

// replace discards all pauses, and stores others.
func (p *pauses) replace(until map[string]time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = until
}

// left returns the remaining time of a pause, which is not positive if there is none.
func (p *pauses) left(key string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.until[key])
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
func (c *Call) pauseKey(family string, accounts []*account, upstream string) string {
	budget := c.UpstreamBudget
	if c.SingleLimiter && len(accounts) > 0 {
		budget = accounts[0].status.Budget
	}
	sum := sha256.Sum256([]byte(budget + "\x00" + upstream))
	return cmp.Or(family, "unknown") + " " + hex.EncodeToString(sum[:8])
}

// Paused returns the remaining time of the backoff that the provider has requested for a model
// family, or 0. It does not wait for the cluster, so an idle Engine can miss the fleet's pauses.
func (e *Engine) Paused(r *http.Request, c *Call, family string) time.Duration {
	var accounts []*account
	if c.SingleLimiter {
		accounts = c.accounts(r.Context(), family)
	}
	if c.Admin != nil {
		e.fleet.refresh(c.Admin)
	}
	return max(e.pauseLeft(c.pauseKey(family, accounts, upstreamOf(r, c.Route))), 0)
}

// pausedError means that a pause outlasts a request's wait.
type pausedError struct{ left time.Duration }

// Error implements error.
func (e pausedError) Error() string {
	return fmt.Sprintf("the provider requested a backoff: retry after %s",
		timetext.Format(max(e.left.Round(time.Second), time.Second)))
}

// waitPause blocks while the request's upstream is paused. It returns a pausedError as soon as the
// pause is known to outlast the deadline.
func (m *meter) waitPause(ctx context.Context, deadline time.Time) error {
	for {
		left := m.pauseLeft(ctx)
		if left <= 0 {
			return nil
		}
		if left > time.Until(deadline) {
			return pausedError{left}
		}
		timer := time.NewTimer(min(left, fleetPollInterval))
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
func (m *meter) pauseLeft(ctx context.Context) time.Duration {
	if m.estimate.Counts > 0 {
		return 0
	}
	if m.call.Admin != nil {
		m.engine.fleet.refreshIfStale(ctx, m.call.Admin)
	}
	return m.engine.pauseLeft(m.pauseKey)
}

// pauseLeft returns the remaining time of this process's or the fleet's pause, whichever is longer.
func (e *Engine) pauseLeft(key string) time.Duration {
	return max(e.pauses.left(key), e.fleet.pauses.left(key))
}

// pause pauses the request's upstream in this process, and in the whole fleet if Admin is set.
func (m *meter) pause(ctx context.Context, d time.Duration) {
	if !m.engine.pauses.add(m.pauseKey, d) {
		return
	}
	m.call.Logger.Info("provider requested a backoff", "limit", m.pauseKey, "for", d)
	if m.call.Admin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pauseTimeout)
	defer cancel()
	if err := publishPause(ctx, m.call.Admin, m.pauseKey, d); err != nil {
		m.call.Logger.Warn("failed to pause the fleet", "limit", m.pauseKey, "error", err)
	}
}
