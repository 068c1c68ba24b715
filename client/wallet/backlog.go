package wallet

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
)

// Backlog returns the reports that carry all unconfirmed entries, or nil if the cluster has been
// behind for less than delay. Another process may pass them to Replay once this one has ended.
//
// They have the numbers under which this reporter will send the same entries, because the queue is
// first-in, first-out, and a report takes as much of it as fits. So the cluster ignores exactly
// those that it has received since.
func (r *Reporter) Backlog(delay time.Duration) (reports []spend.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if delay > 0 && !r.behindLocked(delay) {
		return nil
	}
	if b := r.sending; b != nil && len(b.Entries) > 0 {
		reports = append(reports, spend.Report{Reporter: r.id, Seq: b.Seq, Entries: b.Entries,
			Closing: r.draining})
	}
	for seq, queue := r.seq+1, r.queue; len(queue) > 0; seq++ {
		b := r.entriesOf(queue, seq)
		reports, queue = append(reports, b.Report), queue[len(b.Entries):]
	}
	return reports
}

// behindLocked reports whether the oldest unconfirmed entry was queued at least delay ago.
func (r *Reporter) behindLocked(delay time.Duration) bool {
	if b := r.sending; b != nil && len(b.Entries) > 0 {
		return time.Since(b.oldest) >= delay
	}
	return len(r.queue) > 0 && time.Since(r.queue[0].queued) >= delay
}

// Replay sends one report from the Backlog of a process that has ended. It blocks until the cluster
// has it or refuses it, or ctx ends. It may be repeated.
func (r *Reporter) Replay(ctx context.Context, report spend.Report) error {
	report.Entries = slices.Clone(report.Entries)
	for i, e := range report.Entries {
		report.Entries[i].Age = max(e.Age, budget.CalendarOf(time.Now()).Sub(e.Wall))
	}
	_, err := r.config.Send(ctx, &report, r.config.Now())
	return err
}
