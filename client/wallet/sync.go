package wallet

import "context"

// Sync reports what is queued at once, and waits until the cluster has it, refuses it, or ctx ends.
// Unlike Flush, it keeps prefetched money. What is not confirmed stays queued.
func (w *Wallet) Sync(ctx context.Context) {
	r := w.Reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	target := r.enqueued
	for r.confirmed < target && ctx.Err() == nil && r.refusal == nil && !r.closed {
		r.awaitReportLocked(ctx, target)
	}
}

// awaitReportLocked makes the queue urgent up to its element number target, and releases the lock
// until a report is answered or ctx ends.
func (r *Reporter) awaitReportLocked(ctx context.Context, target uint64) {
	r.flush = max(r.flush, target)
	r.wakeLocked()
	progress := r.progress
	r.mu.Unlock()
	defer r.mu.Lock()
	select {
	case <-ctx.Done():
	case <-progress:
	}
}
