package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// extendedWorld has a regional budget with one aligned limit, whose hour ends in 30 minutes.
func extendedWorld(t *testing.T, survive time.Duration) *usageWorld {
	return extendedWorldAt(t, LatestVersion, survive)
}

func extendedWorldAt(t *testing.T, v Version, survive time.Duration) *usageWorld {
	w := &usageWorld{replicas: openReplicas(t), t: t}
	w.do(upgradeTo(v))
	w.do(calendarCommand(SetCalendar{Leap: time.Duration(usageStart.UnixNano())}))
	w.do(putSurviving(survive, aligned("hour", "", 10)))
	return w
}

// acquireFor requests n credits of one limit for ttl, in a new session.
func (w *usageWorld) acquireFor(ttl time.Duration, n budget.Credits) Result {
	s := w.do(sessionOn("b", ""))
	return w.at(w.t, w.now, Command{Acquire: &lease.Request{Session: s.Session, Seq: 1,
		Revision: s.Revision, Asks: []lease.Ask{{Need: n, Want: n, TTL: ttl}}}})[0]
}

func TestExtendedLeaseEndsWithinItsWindow(t *testing.T) {
	const m = time.Minute
	for name, c := range map[string]struct{ survive, at, leap, ttl, want time.Duration }{
		"not regional":         {0, 0, 0, 5 * m, m},
		"not requested":        {3 * m, 0, 0, m, m},
		"at most LeaseTTL":     {m, 0, 0, 9 * m, 2 * m},
		"end of the window":    {3 * m, 28 * m, 0, 5 * m, 2 * m},
		"small leap":           {3 * m, 0, m, 5 * m, 5 * m},
		"leap toward the end":  {3 * m, 0, 27 * m, 5 * m, 3 * m},
		"leap beyond the end":  {3 * m, 0, 40 * m, 5 * m, m},
		"leap in a later hour": {3 * m, 30*m - m/2, m, 5 * m, m / 2},
	} {
		w := extendedWorldAt(t, version8, c.survive)
		if w.pass(c.at); c.leap > 0 {
			w.do(correct(w.replicas, SetCalendar{Leap: c.leap}))
		}
		if got := w.acquireFor(c.ttl, 1).Grants[0].TTL; got != c.want {
			t.Errorf("%s: got TTL %s, want %s", name, got, c.want)
		}
	}
}

func TestExtendedLeaseEndsAtTheTrueEndOrARewind(t *testing.T) {
	const m = time.Minute
	for correction, want := range map[SetCalendar]time.Duration{
		{Leap: m}: 5 * m, {Leap: 27 * m}: 3 * m, {Leap: 30*m - m/2}: m / 2, {Rewind: time.Hour}: m,
	} {
		w := extendedWorld(t, 3*m)
		w.acquireFor(m, 1)
		w.do(correct(w.replicas, correction))
		if got := w.acquireFor(5*m, 1).Grants[0].TTL; got != want {
			t.Errorf("%+v: got TTL %s, want %s", correction, got, want)
		}
	}
}

func TestLeapWaitsForExtendedLeases(t *testing.T) {
	w := extendedWorld(t, budget.MaxSurvive)
	w.acquireFor(budget.MaxRegionalLease, 1)
	w.do(put("b", aligned("hour", "", 10))) // the lease outlasts the regional settings
	w.pass(time.Minute)
	for _, want := range []time.Duration{4 * time.Minute, 0} {
		w.do(correct(w.replicas, SetCalendar{Leap: time.Hour}))
		if got := w.a.CalendarAt(w.now).LeapIn; got != want {
			t.Errorf("got a leap in %s, want %s", got, want)
		}
		w.pass(want)
	}
}

// The holder has not heard of the edits, so a limit that was added meanwhile covers nothing.
func TestSuccessorCountsExtendedLeases(t *testing.T) {
	short := budget.Limit{Metric: "requests", Amount: 10, Per: time.Second}
	for _, added := range [][]budget.Limit{nil, {short}} {
		w := extendedWorld(t, budget.MaxSurvive)
		w.acquireFor(budget.MaxRegionalLease, 10)
		w.do(put("b", append(added, aligned("hour", "", 10))...))
		w.pass(2 * time.Minute)
		w.do(put("b", budget.Limit{Metric: "requests", Amount: 10, Per: 2 * time.Second}))
		for _, want := range []Code{CodeDenied, CodeDone} {
			w.pass(170 * time.Second)
			if got := w.acquireFor(1, 1).Code; got != want {
				t.Errorf("added %v: got %s at %d, want %s", added, got, w.now, want)
			}
		}
	}
}
