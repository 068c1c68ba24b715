package queuedepth

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// firstReportDelay keeps short waits from causing RPCs.
	firstReportDelay = 100 * time.Millisecond
	// reportInterval applies to a queue that has changed, and refreshInterval to the others.
	reportInterval, refreshInterval = time.Second, TTL / 3
	// maxLag is the time in which a process learns of a call that waits in another one.
	maxLag = 2 * reportInterval
	// rpcTimeout bounds an RPC. closeTimeout bounds the last report, without which entries expire.
	rpcTimeout, closeTimeout = 2 * time.Second, 250 * time.Millisecond
)

// run reports the queues until there are none, or ctx ends.
func (t *Tracker) run(ctx context.Context) {
	timer := time.NewTimer(firstReportDelay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		timer.Reset(reportInterval)
		if t.report(ctx) == nil {
			t.fetch(ctx)
		}
		if t.stopIfIdle() {
			return
		}
	}
}

func (t *Tracker) stopIfIdle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.queues) == 0 {
		t.stop()
		t.stop = nil
	}
	return t.stop == nil
}

// Close stops the reports, and deletes the tracker's queues at the leader.
func (t *Tracker) Close(ctx context.Context) {
	t.mu.Lock()
	if t.closed = true; t.stop != nil {
		t.stop()
	}
	t.mu.Unlock()
	t.running.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	_ = t.report(ctx) // otherwise they expire
}

// filter returns the queues that match. It calls match with the lock held.
func (t *Tracker) filter(match func(q *queue, now time.Time) bool) (found []*queue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, q := range t.queues {
		if match(q, now) {
			found = append(found, q)
		}
	}
	return found
}

// report sends the queues that are due, and drops the empty ones. The next refresh, or the TTL,
// makes up for a report that is lost.
func (t *Tracker) report(ctx context.Context) (err error) {
	due := t.filter(func(q *queue, now time.Time) bool {
		return q.changed || t.closed || now.Sub(q.reported) >= refreshInterval
	})
	for batch := range slices.Chunk(due, MaxBatch) {
		if reports := t.takeReports(batch); err == nil {
			err = t.put(ctx, t.source, 0, reports)
		}
	}
	return err
}

func (t *Tracker) takeReports(queues []*queue) (reports []*leasedv1.QueueReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, q := range queues {
		calls := make(groups, 0, q.waiters.Len())
		for e := q.waiters.Front(); e != nil && !t.closed; e = e.Next() {
			calls = append(calls, group{e.Value.(*Waiter).arrived, 1})
		}
		if len(calls) == 0 {
			delete(t.queues, q.account.id())
		}
		if len(calls) > 0 || !q.reported.IsZero() {
			reports = append(reports, &leasedv1.QueueReport{Account: q.account.encode(),
				Depth: &leasedv1.QueueDepth{Groups: calls.encode(now)}})
		}
		q.changed, q.reported = false, now
	}
	return reports
}

// fetch tells recent arrivals with a ticket how many calls of other processes are ahead of them.
func (t *Tracker) fetch(ctx context.Context) {
	due := t.filter(func(q *queue, now time.Time) bool { return !now.After(q.fetchUntil) })
	for batch := range slices.Chunk(due, MaxBatch) {
		accounts := make([]*leasedv1.QueueAccount, len(batch))
		for i, q := range batch {
			accounts[i] = q.account.encode()
		}
		depths, err := t.get(ctx, accounts, t.source)
		if err != nil {
			return
		}
		t.mu.Lock()
		for i, q := range batch {
			q.setRemote(time.Now(), depths[i])
		}
		t.mu.Unlock()
	}
}

func (q *queue) setRemote(now time.Time, d *leasedv1.QueueDepth) {
	q.remote, q.fetched = decodeGroups(now, d.GetGroups()), now
	for e := q.waiters.Back(); e != nil; e = e.Prev() {
		w := e.Value.(*Waiter)
		if now.Sub(w.arrived) > maxLag+rpcTimeout {
			return
		}
		w.remoteAhead = max(w.remoteAhead, q.remote.arrivedBy(w.arrived))
	}
}

func (t *Tracker) put(
	ctx context.Context, source, tenant uint64, reports []*leasedv1.QueueReport,
) error {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	for batch := range slices.Chunk(reports, MaxBatch) {
		node, err := t.connect()
		if err == nil {
			_, err = node.ReportQueues(ctx,
				&leasedv1.ReportQueuesRequest{Source: source, Tenant: tenant, Queues: batch})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// get returns one depth for each account.
func (t *Tracker) get(
	ctx context.Context, accounts []*leasedv1.QueueAccount, omit ...uint64,
) ([]*leasedv1.QueueDepth, error) {
	node, err := t.connect()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	resp, err := node.GetQueues(ctx, &leasedv1.GetQueuesRequest{Accounts: accounts, OmitSources: omit})
	if n := len(resp.GetDepths()); err == nil && n != len(accounts) {
		err = fmt.Errorf("got %d queue depths for %d accounts", n, len(accounts))
	}
	return resp.GetDepths(), err
}
