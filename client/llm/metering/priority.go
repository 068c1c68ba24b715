package metering

import (
	"context"
	"fmt"
	"sync"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// Priority orders the requests that wait for capacity.
type Priority uint8

// The priorities.
const (
	// PriorityInteractive is the default.
	PriorityInteractive Priority = iota
	// PriorityBatch yields to interactive requests in the whole fleet. An Engine puts one batch
	// request at a time into an account's queue, so an interactive request waits for at most one
	// batch request of each Engine, and batch requests do not starve.
	PriorityBatch
)

// PriorityKey is the context key of llm.WithPriority. Both llm.Transport and the gateway copy its
// value to Call.Priority.
type PriorityKey struct{}

// waitAsBatch waits for the earlier batch requests of an account, and then in the account's queue.
func (m *meter) waitAsBatch(ctx context.Context, a *account) error {
	key := accountKey{a.status.Budget, a.name()}
	q := m.engine.batchQueues.join(key)
	defer m.engine.batchQueues.leave(key, q)
	var waiting *queuedepth.Waiter
	if l, ours := a.limiter.(internalapi.Accessor); ours && len(q.turn) > 0 {
		of := queuedepth.AccountOf(a.status.Budget, a.status.Key, budget.LabelsOf(a.status.Labels))
		waiting = l.Internal().Queues().Join(of, nil, nil)
	}
	select {
	case q.turn <- struct{}{}:
		waiting.Leave()
		defer func() { <-q.turn }()
		return m.reserveOne(ctx, a, true)
	case <-ctx.Done():
		waiting.Leave()
		if reason := a.limiter.Status().Reason; reason != nil {
			return fmt.Errorf("%w: %w", reason, ctx.Err())
		}
		return ctx.Err()
	}
}

type accountKey struct{ budget, name string }

// batchQueues has a queue for each account for which batch requests are waiting.
type batchQueues struct {
	mu     sync.Mutex
	queues map[accountKey]*batchQueue
}

type batchQueue struct {
	turn    chan struct{} // size 1; full while a request is in the account's queue; senders block
	members int
}

func (b *batchQueues) join(key accountKey) *batchQueue {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[key]
	if q == nil {
		if b.queues == nil {
			b.queues = make(map[accountKey]*batchQueue)
		}
		q = &batchQueue{turn: make(chan struct{}, 1)}
		b.queues[key] = q
	}
	q.members++
	return q
}

func (b *batchQueues) leave(key accountKey, q *batchQueue) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q.members--; q.members == 0 {
		delete(b.queues, key)
	}
}
