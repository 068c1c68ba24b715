package metering

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/client/wallet"
)

// A request with several accounts is admitted the way a thread takes several locks. It tries all of
// them. If one denies it, it releases the others, waits in that account's queue, and then tries the
// others again. A request whose accounts are all congested could lose its turn for ever, so after
// maxLostTurns it keeps the accounts that precede the one that it waits for. All requests use the
// same order, so those that hold and wait cannot form a cycle.

const (
	// maxLostTurns is how often a request returns everything before it holds accounts while it waits.
	maxLostTurns = 2
	// maxHold bounds how long a request holds accounts while it waits for another one. It is two
	// periods of a per-minute limit.
	maxHold = 2 * time.Minute
	// maxAdjustments bounds how often one reservation is repeated with another cost: once for each
	// limit that the cost exceeds, and for each change of the budget.
	maxAdjustments = 16
)

// reserve waits for at most maxWait until all accounts admit the request. It returns a denial if
// they do not, and an error if ctx ends or waiting cannot help. In both cases nothing is charged.
func (m *meter) reserve(ctx context.Context, maxWait time.Duration) (*dialect.Denial, error) {
	start := time.Now()
	deadline := start.Add(maxWait)
	end, hasDeadline := ctx.Deadline()
	if hasDeadline && end.Before(deadline) {
		deadline = end
	}
	by, err := m.admit(ctx, deadline)
	m.waited = time.Since(start)
	if err == nil {
		return nil, nil
	}
	m.turn.refund()
	m.releaseFrom(0)
	rejected := rejectionOf(err, by, maxWait)
	if rejected == nil || ctx.Err() != nil || hasDeadline && !time.Now().Before(end) {
		return nil, err
	}
	if rejected.RetryAfter == 0 {
		rejected.RetryAfter = m.engine.pauseLeft(m.pauseKey)
	}
	m.advise(rejected, err, by)
	m.observe(rejected.report())
	return &rejected.Denial, nil
}

// admit reserves all accounts at a moment when the upstream is not paused. With an error it returns
// the account that caused it, if any, and may leave other accounts reserved.
func (m *meter) admit(ctx context.Context, deadline time.Time) (*account, error) {
	if err := m.addCap(); err != nil {
		return nil, err
	}
	for _, a := range m.accounts {
		if err := m.checkMetrics(&a.status); err != nil {
			return a, err
		}
		if err := m.estimateCost(a); err != nil {
			return a, err
		}
	}
	for {
		if err := m.waitTurn(ctx, deadline); err != nil {
			return nil, err
		}
		if by, err := m.reserveAll(ctx, deadline); err != nil {
			return by, err
		}
		m.spreadColdBurst(ctx, deadline)
		if m.maySend(ctx) && m.renewFunds(ctx) {
			return nil, m.lowerCap()
		}
		m.releaseFrom(0) // a pause or another period began while the request was queued
	}
}

// reserveAll is admit without regard to pauses. A request keeps its turn only if it need not wait.
func (m *meter) reserveAll(ctx context.Context, deadline time.Time) (*account, error) {
	if len(m.accounts) == 1 && m.call.Priority == PriorityInteractive && m.turn.backoff == nil &&
		!m.accounts[0].exhausted() && time.Now().Before(deadline) {
		return m.accounts[0], m.wait(ctx, deadline, m.accounts[0]) // there is nothing to release
	}
	for lostTurns := 0; ; lostTurns++ {
		i, err := m.tryAll(ctx)
		if err == nil {
			return nil, nil
		}
		m.turn.refund()
		a := m.accounts[i]
		if !isTransient(err) || !time.Now().Before(deadline) {
			return a, err
		}
		held := 0
		if lostTurns >= maxLostTurns {
			held = i
		}
		m.releaseFrom(held)
		if err := m.waitHolding(ctx, deadline, a, m.accounts[:held]); err != nil {
			return a, err
		}
	}
}

// tryAll reserves the accounts that are not reserved yet, without waiting for credits. It stops at
// the first error, and returns the index of that account.
func (m *meter) tryAll(ctx context.Context) (int, error) {
	// Blocked and exhausted accounts go first, so that the request does not queue at another one
	// only to be rejected afterwards.
	all := func(*account) bool { return true }
	passes := [...]func(*account) bool{(*account).blocked, (*account).exhausted, all}
	for _, selects := range passes {
		for i, a := range m.accounts {
			if a.reservation != nil || !selects(a) {
				continue
			}
			if err := m.reserveOne(ctx, a, false); err != nil {
				return i, err
			}
		}
	}
	return 0, nil
}

// isTransient reports whether waiting can resolve an error of tryReserve.
func isTransient(err error) bool {
	return errors.Is(err, client.ErrDenied) && !errors.Is(err, client.ErrBlocked) ||
		errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrPending)
}

// waitHolding waits for an account, and releases the held ones if that takes longer than maxHold.
func (m *meter) waitHolding(
	ctx context.Context, deadline time.Time, a *account, held []*account,
) error {
	if len(held) == 0 {
		return m.wait(ctx, deadline, a)
	}
	released := make(chan struct{})
	timer := time.AfterFunc(maxHold, func() {
		defer close(released)
		release(held)
	})
	err := m.wait(ctx, deadline, a)
	if !timer.Stop() {
		<-released
		for _, h := range held {
			h.reservation = nil
		}
	}
	return err
}

// releaseFrom cancels the reservations of the accounts from index i on.
func (m *meter) releaseFrom(i int) {
	release(m.accounts[i:])
	for _, a := range m.accounts[i:] {
		a.reservation = nil
	}
}

// reserveOne reserves an account's cost, with or without waiting for credits. It adjusts the cost
// to the limits, and to changes of the budget.
func (m *meter) reserveOne(ctx context.Context, a *account, wait bool) (err error) {
	for range maxAdjustments {
		start := time.Now()
		err = a.reserve(m.withTransit(ctx, a), wait)
		if _, final := errors.AsType[*wallet.Rejection](err); final {
			return err
		}
		if l, ours := a.limiter.(deferred.Limiter); ours && errors.Is(err, internalapi.ErrRepeated) {
			a.hold.Cancel(l) // the limiter has retried after a timeout, and cannot settle the first grant
			continue
		}
		if excess, ok := errors.AsType[*client.TooLargeError](err); ok && m.fit(a, excess) {
			continue
		}
		// The budget was not known yet, or may have changed while the request was queued.
		stale := len(a.status.Names) == 0 || time.Since(start) >= time.Millisecond
		if !errors.Is(err, client.ErrCost) && (err != nil || !stale) {
			return err
		}
		names := a.status.Names
		if a.setStatus(a.limiter.Status()); slices.Equal(a.status.Names, names) {
			return err
		}
		release([]*account{a})
		a.reservation = nil
		if err := m.estimateCost(a); err != nil {
			return err
		}
		err = client.ErrPending
	}
	return err
}
