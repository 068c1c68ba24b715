package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/spend"
)

// spendLedger applies the reports of the spend ledger (package spend) to a state. This file keeps
// the usage history. spend_grant.go grants holds, spend_charge.go corrects the accounts, and
// spend_silence.go charges abandoned holds.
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
		r.Seq, r.Closing = c.Seq, c.Closing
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
	s.holds.SetState(r, len(r.Holds()) > 0 || r.HasJobs(), 0)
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
	case r.Closing && e.ReleasesJob():
		for _, h := range s.holds.OfJob(*e.Job) {
			if s.version.before10() && r.TakeJob(h) {
				s.release(h)
			}
		}
	case h == nil:
		h = s.unreservedHold(e)
		if s.settleHold(h, e, e.Keep); e.Job != nil {
			s.handOver(r, h, e)
		}
	default:
		if s.settleHold(h, e, e.Keep); e.Job != nil {
			s.holds.Remove(h)
			s.handOver(r, h, e)
		} else if e.Keep == 0 {
			s.holds.Remove(h)
			s.endLeases(h)
		}
	}
}

// settleHold records an entry's spend, and reduces a hold to keep. A hold that has lost its
// headroom may have less than that, and is then charged the spend as an overrun.
func (s spendLedger) settleHold(h *holds.Hold, e *spend.Entry, keep budget.Credits) {
	released := max(0, h.Amount-keep)
	h.Amount -= released
	h.Headroom = max(0, h.Amount-max(0, keep-e.Headroom))
	s.record(h, e.Spent, e.Estimated)
	if e.Spent > 0 && s.expectsRestore() {
		s.journal.add(
			spend.Entry{Account: h.Account, Wall: h.Wall, Spent: e.Spent, Estimated: e.Estimated})
	}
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
func (s spendLedger) handOver(r *holds.Reporter, h *holds.Hold, e *spend.Entry) {
	duplicate := func(o *holds.Hold) bool {
		return o.Account.Budget == h.Account.Budget && slices.Equal(o.Targets, h.Targets)
	}
	if slices.ContainsFunc(s.holds.OfJob(*e.Job), duplicate) { // an idempotent submission's retry
		s.settleHold(h, &spend.Entry{}, 0)
		s.endLeases(h)
		return
	}
	h.Reporter, h.Number, h.Job, h.Note = spend.ReporterID{}, 0, new(*e.Job), e.Note
	if h.Headroom > 0 {
		h.Reporter = r.ID
	}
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

// SpendJob returns the note of an unsettled job and the accounts that pay for it, or no accounts.
func (s *State) SpendJob(id [16]byte) (note string, accounts []OpenSession) {
	for _, h := range s.holds.OfJob(id) {
		note, accounts = h.Note, append(accounts, *openSessionOf(&h.Account, h.Client))
	}
	return note, accounts
}

func checkHolds(s *State) error { return s.holds.Check() }
