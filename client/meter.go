package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/leased-io/leased/budget"
)

// Meter charges a stream incrementally, so that the stream stops when the budget is exhausted,
// regardless of its maximum possible cost. It prepays in chunks: most calls spend from the current
// chunk and return immediately, and an occasional call reserves the next chunk in about one round
// trip.
//
//	m := llm.Meter("tokens", 64)
//	defer m.Close()
//	for part := range stream {
//		if err := m.Spend(ctx, part.Tokens); err != nil {
//			break // this part was not paid for: do not forward it
//		}
//		...
//	}
//
// Call Spend before a part is consumed; then no stream in any process exceeds the budget. Call
// Debit for usage that has already happened. Debit also prepays for the next part: one chunk, or
// the stream's largest debit so far. Debit(ctx, 0) before the stream starts prepays the first
// chunk. After that, the fleet's streams together do not exceed the budget if no debit is larger
// than a chunk. Otherwise each stream exceeds it by at most the amount by which its last debit is
// larger than both a chunk and its earlier debits. The excess becomes debt, as with
// Reservation.Settle. A tighter bound would require prepaying more, because all streams can use
// that much at the same time, before any of them reports it.
//
// Meter is safe for concurrent use. The zero Meter is closed.
type Meter struct {
	from   handle
	metric string
	chunk  int64

	mu    sync.Mutex     // held while a chunk is reserved, so that one call does
	paid  []*Reservation // those that are not used up, and perhaps some that are, oldest first
	left  int64          // of what is paid
	ahead int64          // what Debit keeps of that: a chunk, or the largest debit
	total int64
}

// Meter returns a meter for a new stream that is charged in credits of metric. chunk is the number
// of credits to prepay at a time, in 1..budget.MaxAmount. Choose about one second of the stream's
// output; the rest of the last chunk is refunded when the stream ends. The caller must close the
// meter.
func (h handle) Meter(metric string, chunk int64) *Meter {
	chunk = min(max(1, chunk), int64(budget.MaxAmount))
	return &Meter{from: h, metric: metric, chunk: chunk, ahead: chunk}
}

// Spend pays for n more credits, all or none, before they are used. Errors are those of
// Limiter.TryReserve: a *DeniedError means that the budget is exhausted, and says when to retry. In
// that case nothing was spent, and a smaller n may still succeed.
func (m *Meter) Spend(ctx context.Context, n int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.check(n); err != nil {
		return err
	}
	if n > m.left {
		if err := m.prepay(ctx, n-m.left); err != nil {
			return err
		}
	}
	m.left -= n
	m.total += n
	return nil
}

// Debit pays for n credits that were already used, and prepays for the next part. An error means
// that no credits are available and the stream must stop. The used credits are still charged, or
// recorded as debt.
func (m *Meter) Debit(ctx context.Context, n int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.check(n); err != nil {
		return err
	}
	m.total += n
	m.ahead = max(m.ahead, n)
	var err error
	if n > m.left {
		if err = m.from.Record(Cost{m.metric: n - m.left}); err != nil {
			return err
		}
		n = m.left
	}
	m.left -= n
	if m.left < m.ahead {
		err = m.prepay(ctx, m.ahead-m.left)
	}
	return err
}

func (m *Meter) check(n int64) error {
	switch {
	case m.from.setup == nil:
		return ErrClosed
	case n < 0 || n > int64(budget.MaxAmount):
		return fmt.Errorf("%w: %s is %d, must be in 0..%d", ErrCost, m.metric, n, budget.MaxAmount)
	}
	return nil
}

// prepay adds at least n credits to what is left: a chunk, or just n where no chunk is to be had.
func (m *Meter) prepay(ctx context.Context, n int64) error {
	more := max(n, m.chunk)
	r, err := m.from.TryReserve(ctx, Cost{m.metric: more})
	if more > n && (errors.Is(err, ErrDenied) || errors.Is(err, ErrTooLarge)) {
		more = n
		r, err = m.from.TryReserve(ctx, Cost{m.metric: more})
	}
	if err != nil {
		return err
	}
	m.settle(false)
	m.paid = append(m.paid, r)
	m.left += more
	return nil
}

// settle settles the chunks that are used up, or all of them. The oldest are used first, so that
// what is left is of the latest.
func (m *Meter) settle(all bool) {
	left, open := m.left, len(m.paid)
	for open > 0 && (left > 0 || all) {
		open--
		r := m.paid[open]
		reserved := r.cost[0].N // of the only metric
		unused := min(left, reserved)
		left -= unused
		if all {
			r.Settle(Cost{m.metric: reserved - unused}) //nolint:errcheck // or it counts as used
		}
	}
	for _, r := range m.paid[:open] {
		r.Settle(nil) //nolint:errcheck // likewise
	}
	m.paid = append(m.paid[:0], m.paid[open:]...)
}

// Total returns how much the stream has used so far.
func (m *Meter) Total() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total
}

// Close refunds prepaid credits that were not used. Later calls do nothing.
func (m *Meter) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settle(true)
	m.from, m.paid, m.left = handle{}, nil, 0
}
