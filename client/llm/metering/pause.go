package metering

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// maxTurnAge is how long a request may take from its turn to its send, without being spaced again.
	maxTurnAge = 250 * time.Millisecond
	// spendLimitPause is the first cooldown at a spend limit. It is short, because an administrator
	// can raise the limit at any time.
	spendLimitPause = 5 * time.Second
)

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

// pauseKey names the provider's limit that a request counts against: that of a model family and a
// tier (see dialect.Request.LimitTier) at an upstream (see upstreamOf). It does not reveal the
// credentials. It includes the upstream's budget, because processes can reach different servers
// under the same host name.
func (c *Call) pauseKey(family, tier string, accounts []*account, upstream string) string {
	budget := c.UpstreamBudget
	if c.SingleLimiter && len(accounts) > 0 {
		budget = accounts[0].status.Budget
	}
	sum := sha256.Sum256([]byte(budget + "\x00" + upstream))
	name := strings.TrimSpace(cmp.Or(family, "unknown") + " " + tier)
	return name + " " + hex.EncodeToString(sum[:8])
}

// pauseLeft returns the remaining time of a pause, or 0.
func (e *Engine) pauseLeft(key string) time.Duration {
	return max(e.fleet.backoffs.get(key).pause().left(), 0)
}

// pausedError means that a backoff outlasts a request's wait.
type pausedError struct {
	left       time.Duration
	spendLimit bool
}

// Error implements error.
func (e pausedError) Error() string {
	cause := "the provider requested a backoff"
	if e.spendLimit {
		cause = "the provider account has reached its spend limit"
	}
	return fmt.Sprintf("leased: %s: retry after %s", cause,
		timetext.Format(max(e.left.Round(time.Second), time.Second)))
}

// backoff returns the backoff of the request's upstream, or nil. It first reads the fleet's pauses
// if they are too old for a poll interval. Token counting has its own limits, and no backoff.
func (m *meter) backoff(ctx context.Context, interval time.Duration) *backoff {
	if m.estimate.Counts > 0 {
		return nil
	}
	if m.call.Admin != nil {
		m.engine.fleet.refreshIfStale(ctx, m.call.Admin, interval)
	}
	return m.engine.fleet.backoffs.get(m.pauseKey)
}

// checkPause returns a pausedError if it is futile to wait for the end of a pause.
func (m *meter) checkPause(ctx context.Context, deadline time.Time) error {
	p := m.backoff(ctx, fleetPollInterval).pause()
	if left := p.left(); left > 0 && (p.spendLimit || p.until.After(deadline)) {
		return pausedError{left, p.spendLimit}
	}
	return nil
}

// waitTurn blocks until a backoff lets the request reserve its accounts, in FIFO order. It returns
// a pausedError at the deadline, or as soon as a pause is known to outlast it.
func (m *meter) waitTurn(ctx context.Context, deadline time.Time) error {
	b := m.backoff(ctx, fleetPollInterval)
	if b == nil {
		return nil
	}
	if err := m.joinQueue(ctx, deadline, b); err != nil {
		return err
	}
	defer func() { <-b.head }()
	for ctx.Err() == nil {
		m.backoff(ctx, recoveryPollInterval)
		if err := m.checkPause(ctx, deadline); err != nil {
			return err
		}
		delay := b.pause().left()
		if delay <= 0 {
			m.turn, delay = b.takeTurn()
		}
		if delay == 0 {
			return nil
		}
		if delay > time.Until(deadline) {
			return pausedError{left: delay}
		}
		select {
		case <-time.After(min(delay, fleetPollInterval)):
		case <-b.refunded:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// joinQueue blocks until the request is at the head of a backoff's queue.
func (m *meter) joinQueue(ctx context.Context, deadline time.Time, b *backoff) error {
	if err := m.checkPause(ctx, deadline); err != nil {
		return err
	}
	select {
	case b.head <- struct{}{}:
		return nil
	default:
	}
	// Even a request that cannot wait outlasts the head's read of the fleet's pauses.
	waiting, cancel := context.WithTimeout(ctx, max(time.Until(deadline), recoveryPollInterval))
	defer cancel()
	go func() { // until waiting ends; a ticker in the select below would cost the place in the queue
		defer cancel()
		for waiting.Err() == nil && m.checkPause(waiting, deadline) == nil {
			sleep(waiting, recheckInterval)
		}
	}()
	select {
	case b.head <- struct{}{}:
		return nil
	case <-waiting.Done():
		return cmp.Or(ctx.Err(), m.checkPause(ctx, deadline), error(pausedError{}))
	}
}

// maySend reports whether a backoff lets the request be sent, now that its accounts are reserved.
func (m *meter) maySend(ctx context.Context) bool {
	b := m.backoff(ctx, fleetPollInterval)
	if b == nil {
		return true
	}
	if time.Since(m.turn.start) > maxTurnAge {
		delay, ok := b.retakeTurn()
		if !ok {
			return false
		}
		sleep(ctx, delay)
	}
	m.backoff(ctx, recoveryPollInterval)
	if b.pause().left() > 0 || ctx.Err() != nil {
		return false
	}
	ok, probe := b.trySend()
	// If the cluster fails or refuses the claim, each process sends its own probe.
	if probe && m.call.Admin != nil &&
		errors.Is(m.engine.fleet.claimProbe(ctx, m.call.Admin, m.pauseKey), errProbeTaken) {
		b.endProbe()
		return false
	}
	if probe {
		m.probeUntil = time.Now().Add(probeTimeout)
	}
	return ok
}

// updateBackoff starts the pause that a response asks for, and ends the request's probe.
func (m *meter) updateBackoff(ctx context.Context, resp *http.Response) {
	m.engine.transit.countResponse()
	limited := resp.StatusCode == http.StatusTooManyRequests
	probing := time.Now().Before(m.probeUntil)
	if (limited || resp.StatusCode == http.StatusBadRequest) && m.estimate.Counts == 0 {
		refusal := dialect.ReadRefusal(time.Now(), resp.StatusCode, resp.Header,
			httpbody.Peek(&resp.Body, maxErrorBody))
		switch d := refusal.Pause(); {
		case refusal.SpendLimit:
			m.pause(ctx, spendLimitPause, true)
		case d > 0, probing && limited && !refusal.Never:
			m.pause(ctx, cmp.Or(d, minRepeatedPause), false)
		}
	}
	if b := m.engine.fleet.backoffs.get(m.pauseKey); probing && b != nil {
		b.endProbe()
		if m.call.Admin != nil {
			go clearProbe(m.call.Admin, m.pauseKey) // for fleetTimeout at most
		}
	}
}

// pause pauses the request's upstream in this process, and in the whole fleet if Admin is set.
func (m *meter) pause(ctx context.Context, d time.Duration, spendLimit bool) {
	d = m.engine.fleet.backoffs.open(m.pauseKey, true).start(d, spendLimit)
	if d == 0 {
		return
	}
	m.call.Logger.Info("provider requested a backoff", "limit", m.pauseKey, "for", d,
		"spend_limit", spendLimit)
	if m.call.Admin == nil {
		return
	}
	if err := publishPause(ctx, m.call.Admin, m.pauseKey, d, spendLimit); err != nil {
		m.call.Logger.Warn("failed to pause the fleet", "limit", m.pauseKey, "error", err)
	}
}

// sleep blocks for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
