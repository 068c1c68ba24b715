package wallet

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

const (
	// reportInterval is the least time between two reports that have only entries.
	reportInterval = 100 * time.Millisecond
	// pollInterval is how long a denial stands, and so how soon waiting requests find the refunds of
	// other processes.
	pollInterval = 200 * time.Millisecond
	// maxIdle bounds the idle accounts whose balances are remembered.
	maxIdle = 1 << 14
	// maxAsks bounds the asks of one account in a report.
	maxAsks = 64
	// maxBytes is the size at which a report is full: half of what a node accepts.
	maxBytes = 128 << 10
	// itemBytes bounds the size of an entry or ask without its account, and labelBytes
	// that of a label without its texts.
	itemBytes, labelBytes = 128 + spend.MaxNote, 12
)

// batch is a report, and whom its asks are for.
type batch struct {
	spend.Report
	made     lease.Reading
	oldest   time.Time  // when the first entry was queued
	accounts []*account // by ask
	waiters  []*waiter  // by ask; nil for a prefetch
	bytes    int
}

func (b *batch) full() bool {
	return len(b.Entries)+len(b.Asks) >= spend.MaxItems || b.bytes >= maxBytes
}

func (b *batch) grow(a *account) {
	b.bytes += itemBytes + len(a.Budget) + len(a.Key)
	for _, l := range a.Labels {
		b.bytes += labelBytes + len(l.Name) + len(l.Value)
	}
}

// plan returns the report that is due, or how long to wait.
func (r *Reporter) plan() (*batch, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.swept) >= pollInterval {
		r.sweepLocked(now)
	}
	wait, quiet := pollInterval-now.Sub(r.swept), now.Sub(r.reported)
	switch {
	case r.closed, r.sending == nil && len(r.accounts)+len(r.queue)+len(r.holds)+len(r.jobs) == 0:
		r.stop()
		r.stop = nil
		return nil, 0
	case now.Before(r.resume):
		return nil, min(wait, r.resume.Sub(now))
	case r.sending != nil:
		return r.sending, 0
	case len(r.asking) > 0, r.confirmed < r.flush:
	case len(r.queue) > 0 && quiet < reportInterval:
		return nil, min(wait, reportInterval-quiet)
	case len(r.queue) == 0 && (len(r.holds)+len(r.jobs) == 0 || quiet < spend.Heartbeat):
		return nil, wait
	}
	r.sending, r.reported, r.invalidated = r.newBatchLocked(), now, false
	return r.sending, 0
}

// sweepLocked polls for waiters, returns old prefetched holds, and sets idle accounts aside.
func (r *Reporter) sweepLocked(now time.Time) {
	r.swept = now
	reading := r.config.Now()
	for id, a := range r.accounts {
		if h := a.prefetched; h != nil && since(h.admitted.Reading, reading) >= min(h.life, keepFor) {
			r.returnPrefetchedLocked(a)
		}
		if len(a.waiters) > 0 {
			r.askLocked(a)
		} else if a.open == 0 && a.prefetched == nil && !a.asked && !a.asking &&
			since(a.used, reading) >= keepFor {
			if delete(r.accounts, id); r.idle == nil || len(r.idle) >= maxIdle {
				r.idle = map[ID]*account{}
			}
			r.idle[id] = a
		}
	}
}

// newBatchLocked makes the next report. It has asks only if it has all entries, so that no request
// is granted money that this process knows to be spent.
func (r *Reporter) newBatchLocked() *batch {
	r.seq++
	b := r.entriesOf(r.queue, r.seq)
	for i, e := range b.Entries {
		h := r.queue[i]
		h.spent, h.estimated, h.queued = 0, 0, time.Time{}
		delete(r.unreserved, h.period)
		if e.Keep == 0 || h.job != nil {
			delete(r.holds, h.number)
		}
	}
	if b.full() {
		r.flush = r.enqueued
	}
	clear(r.queue[:len(b.Entries)])
	r.queue = r.queue[len(b.Entries):]
	for r.floor <= r.lastHold && r.holds[r.floor] == nil {
		r.floor++
	}
	b.Floor = r.floor
	for ; len(r.asking) > 0 && !b.full(); r.asking = r.asking[1:] {
		r.addAsksLocked(b, r.asking[0])
	}
	return b
}

// entriesOf returns a report with the entries of as many of the first holds as fit.
func (r *Reporter) entriesOf(queue []*hold, seq uint64) *batch {
	b := &batch{Report: spend.Report{Reporter: r.id, Seq: seq, Closing: r.draining},
		made: r.config.Now()}
	for i := 0; i < len(queue) && !b.full(); i++ {
		h := queue[i]
		b.Entries = append(b.Entries, spend.Entry{Account: h.account.Account, Hold: h.number,
			Keep: h.free + h.reserved, Spent: h.spent, Estimated: h.estimated,
			Headroom: h.free + h.reserved - h.typical,
			Age:      time.Duration(max(0, b.made.Mono-h.admitted.Mono)),
			Wall:     budget.CalendarOf(h.admitted.wall), Job: h.job, Note: h.note, EndsJob: h.endsJob})
		b.oldest = queue[0].queued
		b.grow(h.account)
	}
	return b
}

// addAsksLocked adds the asks of an account. After a denial, those are for the oldest waiter and
// for the ones that fitted then.
func (r *Reporter) addAsksLocked(b *batch, a *account) {
	add := func(ask spend.Ask, wt *waiter) {
		r.lastHold++
		ask.Account, ask.Hold = a.Account, r.lastHold
		b.Asks, b.accounts, b.waiters = append(b.Asks, ask), append(b.accounts, a), append(b.waiters, wt)
		b.grow(a)
	}
	a.asking = false
	first := len(b.Asks)
	for i, wt := range a.waiters {
		if b.full() || len(b.Asks)-first == maxAsks {
			break
		}
		if i == 0 || a.denial == nil || wt.amount <= a.denial.Left {
			ask := spend.Ask{Amount: wt.amount, Headroom: wt.amount - wt.expected(),
				Shortfall: wt.maximum - wt.amount}
			if wt.asked = b.Seq; wt.waits {
				ask.Waiter, ask.Waited = wt.id, time.Since(wt.since)
			}
			add(ask, wt)
		}
	}
	a.due = a.due && since(a.last, b.made) <= busyGap // an outage may have outlasted the demand
	if a.due && !b.full() {
		size := min(2*a.demand+a.need, budget.MaxAmount)
		add(spend.Ask{Amount: a.need, Prefetch: size, Headroom: size}, nil)
		a.due, a.asked, a.demand = false, true, 0
	}
}

// accept takes the answer to a report.
func (r *Reporter) accept(b *batch, resp Response, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.signalProgressLocked()
	if r.refusal = err; err != nil {
		r.resume = time.Now().Add(refusalPause)
		r.failWaitersLocked(err)
		return
	}
	r.sending, r.confirmed = nil, r.confirmed+uint64(len(b.Entries))
	now := r.moment()
	sent := moment{resp.Sent, now.wall.Add(time.Duration(resp.Sent.Mono - now.Mono))}
	for i, a := range b.accounts {
		d, wt := &resp.Decisions[i], b.waiters[i]
		if i == 0 || b.accounts[i-1] != a {
			a.denial = nil
		}
		var h *hold
		if d.Outcome == spend.Granted {
			h = &hold{account: a, number: b.Asks[i].Hold, free: d.Amount, admitted: sent,
				life: lease.Life(d.TTL, resp.DriftPPM)}
			r.holds[h.number] = h
		}
		r.decideLocked(a, wt, d, h, now)
		if i+1 == len(b.accounts) || b.accounts[i+1] != a {
			r.denyOthersLocked(a)
		}
	}
}

// decideLocked applies the decision on a waiter's ask, or on a prefetch. h is the new hold, or nil.
func (r *Reporter) decideLocked(a *account, wt *waiter, d *spend.Decision, h *hold, now moment) {
	usable := h != nil && since(h.admitted.Reading, now.Reading) < h.life
	switch {
	case usable && wt == nil && !r.invalidated:
		r.returnPrefetchedLocked(a)
		a.prefetched, a.size = h, h.free
	case usable && wt != nil && !wt.finished:
		wt.finish(wt.wallet.takeLocked(h, h.free, wt.expected()), nil)
	case h != nil:
		h.free = 0
		r.enqueueLocked(h)
	case wt != nil && !wt.finished && wt.deny(d):
		r.askLocked(a)
	}
	if wt == nil {
		if a.asked = false; d.Amount < 2*a.need {
			a.notUntil = now.wall.Add(renewAfter)
		}
	} else if d.Outcome == spend.Denied {
		if a.denial, a.recheck = d, now.wall.Add(pollInterval); r.invalidated {
			a.recheck = time.Time{}
		}
	}
	if d.Balances != nil {
		a.balances, a.answered, a.change = d.Balances, now.Reading, 0
		if a.prefetched != nil {
			a.change = a.prefetched.free
		}
	}
}

// denyOthersLocked applies an account's denial to the waiters that it covers, and asks for others.
func (r *Reporter) denyOthersLocked(a *account) {
	for _, wt := range slices.Clone(a.waiters) {
		again := true
		switch d := a.denial; {
		case d == nil:
		case wt.asked == r.seq, wt.amount <= d.Left: // another limit may have denied it
			again = wt.err == nil
		default:
			again = wt.deny(d)
		}
		if again {
			r.askLocked(a)
		}
	}
}
