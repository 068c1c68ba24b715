package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// waitingFleet simulates processes whose callers wait for credits, at a distance from the leader.
type waitingFleet struct {
	*leaderTest
	roundTrip time.Duration
	events    []fleetEvent // by time
	requests  int
}

type fleetEvent struct {
	at  budget.Instant
	run func()
}

// waitingProcess asks for exactly the cost of its oldest caller, when it is told to.
type waitingProcess struct {
	fleet   *waitingFleet
	session lease.SessionID
	client  *Listener
	costs   []budget.Credits
	timeout time.Duration // of each caller; 0: it does not wait

	callers         []budget.Instant // their arrival times
	busy, queued    bool
	served, refused int
}

func (f *waitingFleet) after(d time.Duration, run func()) {
	at := f.now.Add(d)
	i, _ := slices.BinarySearchFunc(f.events, at+1,
		func(e fleetEvent, at budget.Instant) int { return cmp.Compare(e.at, at) })
	f.events = slices.Insert(f.events, i, fleetEvent{at, run})
}

// run lets d pass.
func (f *waitingFleet) run(d time.Duration) {
	for end := f.now.Add(d); f.now < end; {
		next := end
		if delay := f.Waitlist().Tell(0); delay > 0 {
			next = min(next, f.now.Add(delay))
		}
		if f.now = next; len(f.events) > 0 && f.events[0].at <= next {
			e := f.events[0]
			f.now, f.events = e.at, f.events[1:]
			e.run()
		}
	}
}

func (f *waitingFleet) process(
	key string, timeout time.Duration, costs ...budget.Credits,
) *waitingProcess {
	p := &waitingProcess{fleet: f, session: f.open(key), costs: costs, timeout: timeout}
	p.client = f.Waitlist().Listen(func(n Notice) {
		if len(n.Again) > 0 {
			f.after(f.roundTrip/2, func() { p.queued = false; p.ask() })
		}
	})
	return p
}

// arrive makes callers arrive at the processes in turn.
func (f *waitingFleet) arrive(every time.Duration, processes []*waitingProcess, i int) {
	processes[i%len(processes)].call()
	f.after(every, func() { f.arrive(every, processes, i+1) })
}

func (p *waitingProcess) call() {
	p.callers = append(p.callers, p.fleet.now)
	p.ask()
}

func (p *waitingProcess) ask() {
	f := p.fleet
	for p.timeout > 0 && !p.busy && len(p.callers) > 0 && f.now.Sub(p.callers[0]) >= p.timeout {
		p.callers, p.refused = p.callers[1:], p.refused+1
	}
	if p.busy || p.queued || len(p.callers) == 0 {
		return
	}
	r := f.next(p.session, 0, p.costs...)
	if p.timeout > 0 {
		r.Wait = p.callers[len(p.callers)-1].Add(p.timeout).Sub(f.now)
		r.Waited = f.now.Sub(p.callers[0])
	}
	for i := range r.Asks {
		r.Asks[i].TTL = f.roundTrip * 5 / 4
	}
	if seq := r.Seq; p.timeout > 0 { // the leader drops the session then
		f.after(r.Wait, func() {
			p.queued = p.queued && f.seq[p.session] != seq
			p.ask()
		})
	}
	p.busy = true
	f.requests++
	f.after(f.roundTrip/2, func() {
		res, _ := f.serve(p.client, r)
		f.after(f.roundTrip/2, func() { p.answered(&res) })
	})
}

func (p *waitingProcess) answered(res *Result) {
	switch p.busy = false; {
	case res.Code == CodeDone:
		p.callers, p.served = p.callers[1:], p.served+1
	case p.timeout == 0:
		p.callers, p.refused = p.callers[1:], p.refused+1
	default:
		p.queued = true
	}
	p.ask()
}

// A large cost is served within a few periods, although small ones take every credit as soon as it
// is there: those of other processes, of sibling keys, and of two limits in turn.
func TestLargeCostsAreNotStarved(t *testing.T) {
	for _, kind := range append(spendingKinds, budget.KindSlots) {
		limit, second := perSecond(kind, 100), perSecond(kind, 100)
		second.Metric = "n"
		for name, c := range map[string]struct {
			budgets      []Command
			keys         [3]string
			small, other []budget.Credits
			large        []budget.Credits
		}{
			"processes": {budgets: []Command{put("b", limit)},
				small: []budget.Credits{3}, other: []budget.Credits{2}, large: []budget.Credits{80}},
			"siblings": {keyedBelow(limit, limit), [3]string{"a", "b", "c"},
				[]budget.Credits{3, 3}, []budget.Credits{2, 2}, []budget.Credits{80, 80}},
			"two limits": {budgets: []Command{put("b", limit, second)},
				small: []budget.Credits{3, 0}, other: []budget.Credits{0, 2},
				large: []budget.Credits{80, 80}},
		} {
			for _, timeout := range []time.Duration{0, 200 * time.Millisecond} {
				t.Run(fmt.Sprint(kind, "/", name, "/", timeout), func(t *testing.T) {
					f := &waitingFleet{leaderTest: newLeaderTest(t, c.budgets...),
						roundTrip: time.Millisecond}
					small := []*waitingProcess{f.process(c.keys[0], timeout, c.small...),
						f.process(c.keys[1], timeout, c.other...)}
					large := f.process(c.keys[2], time.Minute, c.large...)
					f.arrive(5*time.Millisecond, small, 0)
					f.run(1500 * time.Millisecond)
					large.call()
					f.run(2200 * time.Millisecond)
					before := small[0].served + small[1].served
					if f.run(1100 * time.Millisecond); large.served != 1 ||
						small[0].served+small[1].served == before {
						t.Errorf("%d large costs were served, and %d small ones afterwards", large.served,
							small[0].served+small[1].served-before)
					}
				})
			}
		}
	}
}

// Under threefold load, 200 waiting processes use all credits without polling.
func TestWaitersUseAllCreditsWithFewRequests(t *testing.T) {
	const amount, periods = 100, 10
	for _, kind := range spendingKinds {
		limit := budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: time.Minute}
		f := &waitingFleet{leaderTest: newLeaderTest(t, put("b", limit)),
			roundTrip: 30 * time.Millisecond}
		var all []*waitingProcess
		for range 200 {
			all = append(all, f.process("", 30*time.Second, 1))
		}
		f.arrive(time.Minute/(3*amount), all, 0)
		f.run(periods * time.Minute)
		served := 0
		for _, p := range all {
			served += p.served
		}
		calls, possible := 3*amount*periods, amount*periods
		if kind == budget.KindBucket {
			possible += amount
		}
		t.Logf("%s: served %d of %d, %d requests and %d commands for %d calls", kind, served, possible,
			f.requests, f.logged, calls)
		if 100*served < 99*possible || f.requests > 2*calls || f.logged > calls {
			t.Errorf("%s: too few credits were used, or too many requests", kind)
		}
	}
}
