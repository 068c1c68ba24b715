package sim

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// wantViolation fails the test unless the oracle's violations contain want, or both are empty.
func wantViolation(t *testing.T, o *oracle, want string) {
	t.Helper()
	got := strings.Join(o.violations, "; ")
	if !strings.Contains(got, want) || (want == "") != (got == "") {
		t.Errorf("got violations %q, want %q", got, want)
	}
}

// TestOracleJudgesEvents plays short histories of one account with a limit of 10 per millisecond.
// Cluster time equals true time. Each violation has a neighbour that is just allowed.
func TestOracleJudgesEvents(t *testing.T) {
	const per = 1_000_000
	type events = []trace.Event
	limit := func(serial uint64, shape string, amount int64) trace.Event {
		return trace.Event{Kind: trace.KindLimit, Limit: serial, Budget: "b", Metric: "requests",
			Shape: shape, Per: per, Amount: amount}
	}
	grant := func(at int64, serial, lease uint64, n int64) trace.Event {
		return trace.Event{Kind: trace.KindGrant, At: at, Limit: serial, Lease: lease, Amount: n,
			Window: at / per, TTL: per - at%per}
	}
	timed := func(at int64, lease uint64, n, ttl int64) trace.Event {
		e := grant(at, 1, lease, n)
		e.Timed, e.TTL = true, ttl
		return e
	}
	admit := func(at int64, lease uint64, n int64) trace.Event {
		return trace.Event{Kind: trace.KindAdmit, At: at, Lease: lease, N: n}
	}
	window, firstHit := limit(1, "", 10), limit(1, trace.ShapeFirstHit, 10)
	removal, successor := limit(1, "", 0), limit(2, "", 10)
	credit := trace.Event{Kind: trace.KindCredit, Limit: 1, Amount: 2}
	restore := trace.Event{Kind: trace.KindTakeOver}
	for _, tt := range []struct {
		name   string
		events events
		want   string
	}{
		{"a credited window", events{window, credit, grant(1, 1, 1, 12), admit(2, 1, 12)}, ""},
		{"more than the credit", events{window, credit, grant(1, 1, 1, 13)}, "13 charged of 10"},
		{"the window after a credit", events{window, credit, grant(per, 1, 1, 11)}, "11 charged"},

		{"a grant after the closure", events{restore, window, grant(per, 1, 1, 1)}, ""},
		{"a grant in the closure", events{restore, window, grant(per-1, 1, 1, 1)}, "closure after"},

		{"old and new leases fit", events{window, grant(1, 1, 1, 6), removal, successor,
			grant(2, 2, 2, 4), admit(3, 2, 4), admit(4, 1, 6)}, ""},
		{"an old lease is spent last", events{window, grant(1, 1, 1, 6), removal, successor,
			grant(2, 2, 2, 5), admit(3, 2, 5), admit(4, 1, 6)}, "old leases exceed a replacement"},
		{"an old lease is spent first", events{window, grant(1, 1, 1, 6), removal, successor,
			admit(2, 1, 6), grant(3, 2, 2, 5), admit(4, 2, 5)}, "11 admitted of 10"},

		{"first-hit windows in a row", events{firstHit, timed(5, 1, 10, per), admit(6, 1, 10),
			timed(per+5, 2, 10, per), admit(per+6, 2, 10)}, ""},
		{"overlapping windows", events{firstHit, timed(5, 1, 10, per), timed(per+4, 2, 1, per)},
			"outside its first-hit window"},
		{"a short first-hit window", events{firstHit, timed(5, 1, 1, per-1)}, "short first-hit"},
		{"a full first-hit window", events{firstHit, timed(5, 1, 11, per), admit(6, 1, 11)},
			"11 admitted of 10"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var o oracle
			o.reset(0)
			o.first, o.checksReplacements = true, true
			for _, e := range tt.events {
				o.t = max(o.t, e.At)
				o.see(&e)
			}
			wantViolation(t, &o, tt.want)
		})
	}
}

// TestOracleKnowsTheHierarchy: the oracle expects a charge in the parent even of a client that was
// never told of the parent, unless the lease is older than the parent.
func TestOracleKnowsTheHierarchy(t *testing.T) {
	own := accountName{"b", "requests", "t%2F0/k0"}
	parent := accountName{"above0", "requests", "t/0"}
	unescaped := accountName{"b", "requests", "t/0/k0"}
	limits := []budget.Limit{requests(1, 10)}
	for _, tt := range []struct {
		name    string
		granted uint64
		charged map[accountName]int64
		wrong   bool
	}{
		{"both levels", 6, map[accountName]int64{own: 2, parent: 2}, false},
		{"no parent", 6, map[accountName]int64{own: 2}, true},
		{"too little in the parent", 6, map[accountName]int64{own: 2, parent: 1}, true},
		{"another key", 6, map[accountName]int64{unescaped: 2, parent: 2}, true},
		{"a lease from before the parent", 4, map[accountName]int64{own: 2}, false},
	} {
		w := newWorld(Options{Above: limits}, nil)
		w.judge.parentSince = 5
		w.checkDebits(&debits{tt.charged, tt.granted},
			request{key: "k0", team: "t/0", cost: []budget.Credits{2}, limits: limits})
		if got := w.judge.violations; len(got) > 0 != tt.wrong {
			t.Errorf("%s: got violations %q, want any: %t", tt.name, got, tt.wrong)
		}
	}
}
