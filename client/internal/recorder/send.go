package recorder

import (
	"context"
	"time"

	"github.com/leased-io/leased/internal/shadow"
)

// interval is the pause between two flushes.
const interval = time.Second

// Send delivers a report, and retries until the cluster has decided or ctx is done. It calls report
// for each attempt.
type Send func(ctx context.Context, report func() *shadow.Report) error

func (r *Recorder) startLocked() {
	if r.cancel == nil {
		ctx, cancel := context.WithCancel(context.Background())
		r.cancel = cancel
		r.sender.Go(func() { r.run(ctx) })
	}
}

// run sends the queue until it is empty.
func (r *Recorder) run(ctx context.Context) {
	for !r.stopIfIdle() {
		select {
		case <-time.After(interval):
		case <-r.closing:
		}
		r.flush(ctx)
	}
}

func (r *Recorder) stopIfIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) > 0 {
		return false
	}
	r.cancel()
	r.queue, r.cancel = nil, nil
	return true
}

// flush sends reports until one is not full. After a failure, it drops the rest of the queue.
func (r *Recorder) flush(ctx context.Context) {
	var err error
	for more := true; more; {
		var entries []*entry
		if entries, more = r.take(); err == nil {
			err = r.deliver(ctx, entries)
		}
		if err != nil {
			r.mu.Lock()
			for _, e := range entries {
				r.dropped[e.Account.Budget] += e.Requests + e.Dropped
			}
			r.mu.Unlock()
		}
	}
}

// take removes the entries of one report from the queue.
func (r *Recorder) take() (entries []*entry, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for size := 0; len(r.queue) > 0 && size+r.queue[0].Size() <= shadow.MaxSize; {
		e := r.queue[0]
		r.queue[0], r.queue = nil, r.queue[1:]
		if r.open[e.key] == e {
			delete(r.open, e.key)
		}
		e.Dropped = r.dropped[e.Account.Budget]
		delete(r.dropped, e.Account.Budget)
		entries, size, r.size = append(entries, e), size+e.Size(), r.size-e.Size()
	}
	return entries, len(r.queue) > 0
}

func (r *Recorder) deliver(ctx context.Context, entries []*entry) error {
	ctx, cancel := context.WithTimeout(ctx, shadow.RetryPeriod)
	defer cancel()
	r.seq++
	report := shadow.Report{Reporter: r.id, Seq: r.seq}
	for _, e := range entries {
		layout := e.key.layout
		for i := range e.Draws {
			e.Draws[i].Limit = shadow.IDOf(layout.Owner(i, e.Account.Budget), &layout.Limits()[i])
		}
		report.Entries = append(report.Entries, e.Entry)
	}
	return r.send(ctx, func() *shadow.Report {
		attempt := report
		attempt.Sent = r.now()
		return &attempt
	})
}

// Close sends what is queued, until ctx is done. It returns the number of requests that the cluster
// may lack and was not told of. It must be called at most once.
func (r *Recorder) Close(ctx context.Context) (lost int64) {
	r.mu.Lock()
	r.closed = true
	cancel := r.cancel
	r.mu.Unlock()
	if close(r.closing); cancel != nil {
		defer context.AfterFunc(ctx, cancel)()
	}
	r.sender.Wait()
	for _, n := range r.dropped {
		lost += n
	}
	return lost
}
