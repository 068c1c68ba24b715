package fsm

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

const regionOneWay = 100 * time.Millisecond

// regionWorld connects one regional holder to a state machine, in virtual time. Like the client, it
// polls the holder only when the holder says so.
type regionWorld struct {
	t       *testing.T
	state   *State
	index   uint64
	now     time.Duration
	holder  *lease.Holder
	session lease.SessionID
	random  *rand.Rand

	traffic   regionTraffic
	nextOffer time.Duration

	cut      bool
	request  *lease.Request // the outstanding one
	attempt  uint64
	answer   *lease.Answer // in transit
	nextStep time.Duration // of the request, or the next poll if there is none

	offered, admitted, requests int
	used                        budget.Credits
}

// regionTraffic is bursts of callers, at fixed or exponential intervals. They reserve credits if
// reserve is positive.
type regionTraffic struct {
	name         string
	gap          time.Duration
	poisson      bool
	burst        int
	reserve, use budget.Credits
}

var steadyTraffic = regionTraffic{name: "steady", gap: time.Second / 2, burst: 1, use: 1}

func putSurviving(survive time.Duration, limits ...budget.Limit) Command {
	c := put("b", limits...)
	c.PutBudget.Budget.Regional = budget.Regional{Survive: survive}
	return c
}

// newRegionWorld starts at midnight, by both cluster time and the calendar.
func newRegionWorld(t *testing.T, survive time.Duration, l budget.Limit) *regionWorld {
	w := &regionWorld{t: t, state: New(nil), index: 2, traffic: steadyTraffic,
		random: rand.New(rand.NewPCG(1, 1))}
	midnight := budget.CalendarOf(usageStart.Truncate(24 * time.Hour))
	w.state.Apply(1, 1, Entry{Open: true})
	w.do(upgradeTo(LatestVersion))
	w.index++
	w.state.Apply(w.index, 1, Entry{Epoch: 1, Wall: midnight})
	w.do(calendarCommand(SetCalendar{Leap: time.Duration(midnight)}))
	w.do(putSurviving(survive, l))
	res := w.do(sessionOn("b", ""))
	w.session = res.Session
	w.holder = lease.NewHolder(lease.Config{Session: res.Session, Revision: res.Revision,
		Limits: res.Limits, Lives: res.Lives, Rules: *res.Rules, Regional: true,
		DriftPPM: lease.DefaultMaxClockDriftPPM, ReadyFor: time.Minute})
	return w
}

func (w *regionWorld) reading() lease.Reading {
	return lease.Reading{Mono: int64(w.now), Wall: int64(w.now)}
}

var regionOutcomes = map[Code]lease.Outcome{
	CodeDone: lease.Granted, CodeDenied: lease.Denied, CodeChanged: lease.Changed,
}

func (w *regionWorld) do(c Command) Result {
	w.index++
	e := Entry{Epoch: 1, Stamp: budget.Instant(w.now), Commands: []Command{c}}
	res := w.state.Apply(w.index, 1, e)[0]
	if regionOutcomes[res.Code] == 0 {
		w.t.Fatalf("at %s: got %s %q", w.now, res.Code, res.Detail)
	}
	return res
}

// idle lets d pass without callers.
func (w *regionWorld) idle(d time.Duration) {
	w.nextOffer = w.now + d
	w.run(d)
}

// run lets d pass, and returns how many callers were not admitted.
func (w *regionWorld) run(d time.Duration) (missed int) {
	w.offered, w.admitted, w.requests = 0, 0, 0
	end := w.now + d
	for min(w.nextOffer, w.nextStep) < end {
		if w.now = min(w.nextOffer, w.nextStep); w.now == w.nextStep {
			w.step()
			continue
		}
		for range w.traffic.burst {
			w.offer()
		}
		gap := w.traffic.gap
		if w.traffic.poisson {
			gap = time.Duration(w.random.ExpFloat64() * float64(gap))
		}
		w.nextOffer += gap
	}
	w.now = end
	return w.offered - w.admitted
}

func (w *regionWorld) offer() {
	var v lease.Verdict
	var r lease.Reservation
	now, use := w.reading(), lease.Cost{w.traffic.use}
	if w.traffic.reserve == 0 {
		v = w.holder.Admit(now, use)
	} else if v = w.holder.Reserve(now, lease.Cost{w.traffic.reserve}, &r,
		lease.NonBlocking); v == lease.Admitted {
		w.holder.Settle(now, &r, use)
	}
	if w.offered++; v == lease.Admitted {
		w.admitted++
		w.used += w.traffic.use
	}
	if w.request == nil && (v == lease.Pending || w.holder.BelowLowWater(now)) {
		w.poll()
	}
}

// step delivers the message in transit. The holder retries a lost one after a second.
func (w *regionWorld) step() {
	switch {
	case w.request == nil:
		w.poll()
	case w.attempt == 0:
		w.attempt, w.nextStep = w.holder.StartAttempt(w.reading()), w.now+regionOneWay
	case w.cut:
		w.attempt, w.answer, w.nextStep = 0, nil, w.now+time.Second
	case w.answer == nil:
		r := w.do(Command{Acquire: w.request})
		w.answer = &lease.Answer{Outcome: regionOutcomes[r.Code], Grants: r.Grants, Denial: r.Denial,
			Balances: r.Balances, Revision: r.Revision, Limits: r.Limits, Lives: r.Lives}
		if r.Rules != nil {
			w.answer.Rules = *r.Rules
		}
		w.nextStep = w.now + regionOneWay
	default:
		w.holder.Accept(w.reading(), w.attempt, *w.answer)
		w.request, w.attempt, w.answer = nil, 0, nil
	}
}

func (w *regionWorld) poll() {
	if r, ok := w.holder.Poll(w.reading()); ok {
		w.request, w.nextStep = &r, w.now
		w.requests++
	} else if d, ok := w.holder.WakeAfter(w.reading()); ok {
		w.nextStep = w.now + d
	} else if w.request == nil {
		w.nextStep = math.MaxInt64
	}
}

// edit applies a command that changes the budget, and notifies the holder.
func (w *regionWorld) edit(c Command) {
	w.holder.NotifyRevision(w.reading(), w.do(c).Revision)
	w.poll()
}

// take has another session lease up to n credits, and returns how many it got.
func (w *regionWorld) take(n budget.Credits) (got budget.Credits) {
	s := w.do(sessionOn("b", ""))
	for _, g := range w.do(Command{Acquire: &lease.Request{Session: s.Session, Seq: 1,
		Revision: s.Revision, Asks: []lease.Ask{{Want: n, Due: n, TTL: 1}}}}).Grants {
		got += g.Amount
	}
	return got
}

// wantServed cuts the link for d, and checks that 98 % of the callers are admitted.
func (w *regionWorld) wantServed(d time.Duration) {
	w.t.Helper()
	w.cut = true
	if missed := w.run(d); 50*missed > w.offered {
		w.t.Fatalf("a cut of %s at %s: %d of %d callers were not admitted", d, w.now-d, missed, w.offered)
	}
	w.cut = false
}

// close closes the holder, and checks that the usage history has exactly what callers used.
func (w *regionWorld) close() {
	w.t.Helper()
	for w.request != nil {
		w.idle(regionOneWay)
	}
	w.do(Command{Return: &Return{Session: w.session, Close: true,
		Returns: w.holder.Close(w.reading()), Corrections: w.holder.TakeCorrections()}})
	rows, _ := w.state.Usage(UsageQuery{Budget: "b"})
	var got budget.Credits
	for _, r := range rows {
		got += r.Used
	}
	if err := Check(w.state); err != nil || got != w.used {
		w.t.Fatalf("at %s: got usage %d and error %v, want usage %d", w.now, got, err, w.used)
	}
}
