package llm

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// queue is where batch jobs take room of a budget.
type queue interface {
	// take waits for at most so long until there is room for a job of so many thousand tokens. Its
	// requests are in a file of the provider's, or in its body if the name is empty.
	take(ctx context.Context, most time.Duration, file string, size int64) (room, error)
}

// room is what one job takes.
type room interface {
	// keep has a running job take the room, by the name that the provider has given it. It reports
	// false if there is nothing to be kept any more. What fails is to be tried again later.
	keep(ctx context.Context, job string) bool
	// free gives the room back, and reports false if that failed.
	free(ctx context.Context) bool
	// Lost is closed when this process can neither keep nor free it any more.
	Lost() <-chan struct{}
}

// slotter is a limiter with slots.
type slotter interface {
	AcquireSlotCost(ctx context.Context, cost client.Cost) (*client.Slot, error)
}

// reserver is a limiter whose account the cluster can charge by itself.
type reserver interface {
	Reservations() client.Reservations
}

var (
	_ slotter  = (*client.Limiter)(nil)
	_ slotter  = client.Key{}
	_ slotter  = (*admission.Account)(nil)
	_ reserver = (*admission.Account)(nil)
	_ reserver = (*client.Limiter)(nil)
	_ reserver = client.Key{}
)

// has reports whether a budget limits a metric, as far as that is known.
func has(l Limiter, metric string) bool {
	return l != nil && slices.Contains(l.Status().Names, metric)
}

// queueOf returns where the jobs of whoever sends r take room; nil: they are not limited.
func (t *Transport) queueOf(r *http.Request) queue {
	if t.Families != nil && t.LimiterFor == nil { // a job has no model family
		return nil
	}
	of := t.limiter(r.Context(), "")
	if !has(of, dialect.QueuedKilotokens) {
		return nil
	}
	account := of.Status()
	if slices.ContainsFunc(account.Limits, func(l client.LimitStatus) bool {
		return l.Metric == dialect.QueuedKilotokens && l.Kind == budget.KindSlots
	}) {
		if l, is := of.(slotter); is {
			return slots{l}
		}
	} else if l, is := of.(reserver); is {
		return &ledger{transport: t, request: r, log: l.Reservations(), account: account}
	}
	return nil
}

// slots are a queue that this process keeps: its jobs are forgotten when it ends.
type slots struct{ limiter slotter }

func (s slots) take(
	ctx context.Context, most time.Duration, _ string, size int64,
) (room, error) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	slot, err := s.limiter.AcquireSlotCost(ctx, client.Cost{dialect.QueuedKilotokens: size})
	if err != nil {
		return nil, err
	}
	return slotRoom{slot}, nil
}

type slotRoom struct{ *client.Slot }

func (s slotRoom) keep(context.Context, string) bool { return s.Err() == nil }

func (s slotRoom) free(context.Context) bool {
	s.Release()
	return true
}
