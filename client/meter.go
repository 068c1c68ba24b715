package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/leased-io/leased/core/budget"
)

// Meter pays for one stream while it runs, so that it stops when the budget is used up, whatever
// the stream might have cost at most. It prepays in chunks: most calls spend from the present chunk
// and take no time, and one in a while reserves the next, within about a round trip.
//
//	m := llm.Meter("tokens", 64)
//	defer m.Close()
//	for part := range stream {
//		if err := m.Spend(ctx, part.Tokens); err != nil {
//			break // nothing was paid for this part: do not pass it on
//		}
//		...
//	}
//
// Spend is asked before a part counts, and no stream of any process passes the budget. Debit is
// told what has counted already, and keeps ahead what may count next: a chunk, or as much as the
// stream's largest debit. Debit(ctx, 0) before the stream begins prepays the first chunk. From then
// on all streams of the fleet together pass the budget by nothing, if no debit is larger than a
// chunk, and otherwise by no more than the last debit of each is larger than a chunk and than those
// before it. That is owed, as with Reservation.Settle. No meter can promise less without prepaying
// more: all streams may use so much at the same time, before anybody is told of it.
//
// It is safe for concurrent use. A zero Meter is closed.
type Meter struct {
	from   reserver
	metric string
	chunk  int64

	mu    sync.Mutex     // held while a chunk is reserved, so that one call does
	paid  []*Reservation // those that are not used up, and perhaps some that are, oldest first
	left  int64          // of what is paid
	ahead int64          // what Debit keeps of that: a chunk, or the largest debit
	total int64
}

// reserver is what a meter pays from: a Limiter, or one key of a KeyedLimiter.
type reserver interface {
	TryReserve(ctx context.Context, cost Cost) (*Reservation, error)
	Record(cost Cost) error
}

var (
	_ reserver = (*Limiter)(nil)
	_ reserver = Key{}
)

// Meter returns the meter of a new stream, which is paid for in credits of metric. chunk is how
// many it prepays at a time, 1..budget.MaxAmount: what a stream makes in a second or so, since a
// stream that ends leaves the rest of its chunk to others. The caller must close the meter.
func (l *Limiter) Meter(metric string, chunk int64) *Meter { return newMeter(l, metric, chunk) }

// Meter returns the meter of a new stream, as Limiter.Meter does.
func (k Key) Meter(metric string, chunk int64) *Meter { return newMeter(k, metric, chunk) }

func newMeter(from reserver, metric string, chunk int64) *Meter {
	chunk = min(max(1, chunk), int64(budget.MaxAmount))
	return &Meter{from: from, metric: metric, chunk: chunk, ahead: chunk}
}

// Spend pays for n more credits, all of them or none, before they are used. The error is that of
// Limiter.TryReserve: a *DeniedError says that the budget is used up, and when to go on. Nothing
// was spent then, and a smaller n may still be paid for.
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

// Debit pays for n credits that were used already, and prepays as many as may be used next. An
// error says that there are none: the stream has to stop. What was used is paid for or owed all the
// same.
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
	case m.from == nil:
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
		reserved := r.cost[0].n // of the only metric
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

// Close gives back what was prepaid and not used. Closing again does nothing.
func (m *Meter) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settle(true)
	m.from, m.paid, m.left = nil, nil, 0
}
