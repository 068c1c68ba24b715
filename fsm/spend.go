package fsm

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/cluster/spend"
)

// spendLedger applies the reports of the spend ledger (package spend) to a state. This file keeps
// the usage history. spend_grant.go grants holds, and spend_charge.go corrects the accounts.
type spendLedger struct{ *State }

// maxClockSkew is how far a reporter's wall clock may lag behind the time that follows from
// Entry.Age, which is late by the report's time in transit.
const maxClockSkew = 30 * time.Second

// maxHistoryLag is twice the drift at which a leader corrects the clock of the usage history.
const maxHistoryLag = 2 * time.Second

// report applies a report once (R8). A retry is told of the holds that were granted.
func (s spendLedger) report(c *spend.Report) Result {
	r := s.holds.Touch(c.Reporter, s.t)
	if !r.Active {
		s.bookAll(r, false)
	}
	fresh := c.Seq > r.Seq
	if fresh {
		r.Seq = c.Seq
		s.holds.ExpireClaims(s.t)
		s.holds.RetryPostponed(s.chargePostponed)
		for i := range c.Entries {
			s.applyEntry(r, &c.Entries[i])
		}
		s.writeOffBelow(r, c.Floor)
	}
	answer := &spend.Answer{Decisions: make([]spend.Decision, len(c.Asks))}
	for i := range c.Asks {
		if h := r.Hold(c.Asks[i].Hold); h != nil {
			answer.Decisions[i] = s.granted(h)
		} else if fresh && c.Asks[i].Amount > 0 {
			answer.Decisions[i] = s.decideAsk(c, &c.Asks[i], answer)
		}
	}
	s.holds.SetActive(r, len(r.Holds()) > 0)
	return Result{Code: CodeDone, Spend: answer}
}

func (s spendLedger) applyEntry(r *holds.Reporter, e *spend.Entry) {
	h := r.Hold(e.Hold)
	switch {
	case e.Forbidden && (h == nil || e.EndsJob):
	case e.EndsJob:
		for _, h := range s.holds.OfJob(*e.Job) {
			s.book(h, false)
			s.settleHold(h, e, 0)
			s.holds.Remove(h)
			s.endLeases(h)
		}
	case h == nil:
		h = s.unreservedHold(e)
		if s.settleHold(h, e, e.Keep); e.Job != nil {
			s.handOver(h, e)
		}
	default:
		if s.settleHold(h, e, e.Keep); e.Job != nil {
			s.holds.Remove(h)
			s.handOver(h, e)
		} else if h.Amount == 0 {
			s.holds.Remove(h)
			s.endLeases(h)
		}
	}
}

// settleHold records an entry's spend, and reduces a hold that is not booked to keep.
func (s spendLedger) settleHold(h *holds.Hold, e *spend.Entry, keep budget.Credits) {
	released := max(0, h.Amount-keep)
	h.Amount -= released
	s.record(h, e.Spent, e.Estimated)
	s.chargeEarly(h, e.Spent)
	if h.Session == 0 {
		released = 0 // no account was charged
	}
	if released > e.Spent {
		s.refund(h, released-e.Spent)
	} else if released < e.Spent {
		s.chargeOverrun(h, e.Spent-released)
	}
}

// handOver gives a hold that is not in the table to a job.
func (s spendLedger) handOver(h *holds.Hold, e *spend.Entry) {
	duplicate := func(o *holds.Hold) bool {
		return o.Account.Budget == h.Account.Budget && slices.Equal(o.Targets, h.Targets)
	}
	if slices.ContainsFunc(s.holds.OfJob(*e.Job), duplicate) { // an idempotent submission's retry
		s.settleHold(h, &spend.Entry{}, 0)
		s.endLeases(h)
		return
	}
	h.Reporter, h.Number, h.Job, h.Note = spend.ReporterID{}, 0, new(*e.Job), e.Note
	hasRoom := h.Session != 0 || s.hasRoom(h.Account.Budget)
	s.book(h, true)
	if s.holds.Add(h); !hasRoom {
		s.writeOff(h)
	}
}

// unreservedHold returns a hold without leases for an entry whose hold the cluster does not have.
func (s spendLedger) unreservedHold(e *spend.Entry) *holds.Hold {
	h := &holds.Hold{Account: e.Account, Amount: e.Keep, At: s.t.Add(-e.Age)}
	if now := s.wall(); now != 0 {
		h.Wall = max(budget.Calendar(time.Hour), now.Add(-e.Age))
		if h.Wall.Add(-maxClockSkew) <= e.Wall && e.Wall <= min(now, h.Wall.Add(time.Second)) {
			h.Wall = e.Wall
		}
	}
	ss := sessionOfHold(h)
	if p := s.budgets[ss.Budget]; p != nil && ss.completeLabels(p) {
		h.Account.Key, h.Account.Labels = ss.Key, ss.Labels
	}
	if sc, _ := ss.scope(s.budgets[ss.Budget]); sc.hierarchy != nil {
		h.Targets = targetsOf(&sc, moneyLimits(&sc))
		return h
	}
	// The budget was deleted, or its keys have other labels now. Its total stays right.
	var values []string
	for _, label := range ss.labels() {
		values = append(values, label.Value)
	}
	key := strings.Join(values, "/")
	if len(key) > budget.MaxKeyLen {
		key = values[0]
	}
	account := holds.AccountKey{Budget: ss.Budget, Key: key}
	h.Targets = []holds.Target{{Account: account, Metric: spend.Cost, Weight: 1}}
	return h
}

// wall returns the time by the clock of the usage history, or 0 if that is not set. That clock may
// lag by up to maxHistoryLag, during which a new window's spend would be recorded in the old
// period. So it is raised to calendar time.
func (s spendLedger) wall() budget.Calendar {
	const milli = budget.Calendar(time.Millisecond)
	wall := min(budget.Calendar(s.usage.WallTime(s.t)), budget.MaxCalendar/milli) * milli
	if now := s.calendar.TimeAt(s.t); s.calendar.IsSet() && now.Sub(wall) <= maxHistoryLag {
		return max(wall, now-now%milli)
	}
	return wall
}

// record adds spend to the usage history, in the hour in which its hold was granted.
func (s spendLedger) record(h *holds.Hold, spent, estimated budget.Credits) {
	if h.Wall == 0 && !h.Booked { // it was granted before the history's clock was set
		h.Wall = s.wall()
	}
	if h.Wall == 0 {
		return
	}
	hour := usage.HourOf(backup.UnixMillis(time.Duration(h.Wall).Milliseconds()))
	for _, t := range h.Targets {
		cell := usage.Cell{Budget: t.Account.Budget, Key: t.Account.Key, Metric: t.Metric, Hour: hour}
		s.usage.Record(cell, weigh(spent, t.Weight), weigh(estimated, t.Weight), s.usageConfig)
	}
}

// weigh multiplies an amount by a weight. The magnitude of the result is at most MaxAmount.
func weigh(n, weight budget.Credits) budget.Credits {
	most := budget.MaxAmount / weight
	return min(max(n, -most), most) * weight
}

// book records a hold as estimated spend, or reverses that.
func (s spendLedger) book(h *holds.Hold, booked bool) {
	if booked && !h.Booked {
		s.record(h, h.Amount, h.Amount)
	} else if h.Booked && !booked {
		s.record(h, -h.Amount, -h.Amount)
	}
	h.Booked = booked
}

func (s spendLedger) bookAll(r *holds.Reporter, booked bool) {
	for _, h := range r.Holds() {
		s.book(h, booked)
	}
}

// writeOff removes a hold that nobody will settle. All of it counts as estimated spend.
func (s spendLedger) writeOff(h *holds.Hold) {
	s.book(h, true)
	s.chargeEarly(h, h.Amount)
	if h.Session == 0 && h.Amount > 0 {
		s.chargeOverrun(h, h.Amount)
	}
	s.holds.Remove(h)
	s.endLeases(h)
}

func (s spendLedger) writeOffBelow(r *holds.Reporter, floor uint64) {
	for len(r.Holds()) > 0 && (r.Holds()[0].Number < floor || floor == math.MaxUint64) {
		s.writeOff(r.Holds()[0])
	}
}

// expire books the holds of silent reporters, and removes old holds and reporters. If there are
// very many, it leaves the rest to the next entries.
func (s spendLedger) expire() {
	for range s.bounds.expired {
		if r, at := s.holds.NextSilent(); r != nil && at <= s.t {
			s.bookAll(r, true)
			s.holds.SetActive(r, false)
		} else if h := s.holds.Expired(s.t); h != nil {
			s.writeOff(h)
		} else if r := s.holds.Obsolete(s.t); r != nil {
			s.writeOffBelow(r, math.MaxUint64)
			s.holds.Forget(r)
		} else {
			return
		}
	}
}

// NextSilence returns when the holds of a silent process are due to be recorded as estimated spend,
// or 0 if no process has holds. The first entry at or after that time records them.
func (s *State) NextSilence() budget.Instant {
	_, at := s.holds.NextSilent()
	return at
}

// SpendJob returns the note of an unsettled job and the accounts that pay for it, or no accounts.
func (s *State) SpendJob(id [16]byte) (note string, accounts []OpenSession) {
	for _, h := range s.holds.OfJob(id) {
		note, accounts = h.Note, append(accounts, *openSessionOf(&h.Account, h.Client))
	}
	return note, accounts
}

func checkHolds(s *State) error { return s.holds.Check() }
