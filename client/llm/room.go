package llm

import (
	"context"
	"errors"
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

// jobQueue is the queue of one account.
type jobQueue struct {
	queue
	account *account
}

// queuesOf returns the queues that limit the jobs of a request's sender, in acquisition order.
func (t *Transport) queuesOf(r *http.Request) (queues []jobQueue) {
	if t.needsFamily() {
		return nil
	}
	for _, a := range t.accounts(r.Context(), "") {
		if q := t.queueOf(r, a); q != nil {
			queues = append(queues, jobQueue{q, a})
		}
	}
	return queues
}

// queueOf returns an account's queue, or nil if its budget does not limit jobs.
func (t *Transport) queueOf(r *http.Request, a *account) queue {
	if !a.has(dialect.QueuedKilotokens) {
		return nil
	}
	if slices.ContainsFunc(a.status.Limits, func(l client.LimitStatus) bool {
		return l.Metric == dialect.QueuedKilotokens && l.Kind == budget.KindSlots
	}) {
		if l, is := a.limiter.(slotter); is {
			return slots{l}
		}
	} else if l, is := a.limiter.(reserver); is {
		return &ledger{transport: t, request: r, log: l.Reservations(), account: a.status}
	}
	return nil
}

// takeAll takes room in every queue or in none. With an error it returns the account that caused
// it. A job holds the earlier queues while it waits for a later one: it is queued work either way.
func takeAll(
	ctx context.Context, queues []jobQueue, maxWait time.Duration, file string, size int64,
) (rooms, *account, error) {
	var taken rooms
	deadline := time.Now().Add(maxWait)
	for _, q := range queues {
		r, err := q.take(ctx, max(time.Until(deadline), decisionTime), file, size)
		for range maxAdjustments { // the size is an estimate, and the provider has the last word
			excess, tooLarge := errors.AsType[*client.TooLargeError](err)
			if !tooLarge {
				break
			}
			r, err = q.take(ctx, max(time.Until(deadline), decisionTime), file, int64(excess.Amount))
		}
		if err != nil {
			letGo(taken)
			return nil, q.account, err
		}
		taken = append(taken, r)
	}
	return taken, nil, nil
}

// rooms is the room of one job in several queues.
type rooms []room

func (rs rooms) keep(ctx context.Context, job string) (kept bool) {
	for _, r := range rs {
		kept = r.keep(ctx, job) || kept
	}
	return kept
}

func (rs rooms) free(ctx context.Context) bool {
	freed := true
	for _, r := range rs {
		freed = r.free(ctx) && freed
	}
	return freed
}

// Lost implements room. If there are several, the others must still be freed when one is lost, and
// keep reports when all are.
func (rs rooms) Lost() <-chan struct{} {
	if len(rs) == 1 {
		return rs[0].Lost()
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
