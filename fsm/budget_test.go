package fsm

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

func ruled(name string, rules budget.Rules, limits ...budget.Limit) Command {
	c := put(name, limits...)
	c.PutBudget.Budget.Rules = rules
	return c
}

// TestRulesTravel: limiters learn a budget's rules with its limits, when they open a session and
// when the budget has changed. A change of the rules alone leaves the accounts as they are.
func TestRulesTravel(t *testing.T) {
	r := openReplicas(t)
	strict := budget.Rules{Mode: budget.ModeStrict, Unlimited: []string{"hits"}}
	limit := budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 10, Per: 10e9}
	first := r.at(t, 1e9, put("b", limit), sessionOn("b", ""))
	opened := first[1]
	if opened.Rules != nil {
		t.Errorf("got rules %+v of a budget that has the default", opened.Rules)
	}
	id, revision := opened.Session, opened.Revision
	got := r.at(t, 1e9, ask(id, 1, revision, 6), ruled("b", strict, limit),
		ask(id, 2, revision, 1), ask(id, 3, revision+1, 5), ask(id, 4, revision+1, 4),
		ruled("b", strict, limit), ruled("b", budget.Rules{Mode: "leased"}, limit),
		ask(id, 5, revision+1, 1))
	for i, want := range []Code{CodeDone, CodeDone, CodeChanged, CodeDenied, CodeDone, CodeDone,
		CodeDone, CodeChanged} {
		if got[i].Code != want {
			t.Fatalf("command %d: got %v, want %v", i, got[i].Code, want)
		}
	}
	if !got[1].Changed || got[1].Revision != opened.Revision+1 || got[5].Changed || !got[6].Changed {
		t.Errorf("got %+v, %+v and %+v of changes, no change, and the change back",
			got[1], got[5], got[6])
	}
	if rules := got[2].Rules; rules == nil || !rules.Equal(strict) {
		t.Errorf("a limiter is told %+v, want %+v", rules, strict)
	}
	if got[3].Denial.Left != 4 || got[7].Rules != nil {
		t.Errorf("got %+v left, and then rules %+v", got[3].Denial, got[7].Rules)
	}
}

// An edit records the default metric from version 9 on, and limiters learn it with the rules.
func TestAnEditKeepsTheDefaultMetric(t *testing.T) {
	tokens := budget.Limit{Metric: "tokens", Amount: 10, Per: 10e9}
	requests := budget.Limit{Metric: "requests", Amount: 10, Per: 10e9}
	for v, want := range map[Version]string{version8: "", version9: "tokens"} {
		got := newState(upgradeTo(v)).applyAt(0, put("b", tokens), put("b", requests, tokens),
			put("b", requests, tokens), sessionOn("b", ""), put("b", tokens), sessionOn("b", ""))
		if kept := cmp.Or(got[3].Rules, &budget.Rules{}).DefaultMetric; kept != want {
			t.Errorf("version %d: got the default metric %q, want %q", v, kept, want)
		}
		if got[2].Changed || got[5].Rules != nil {
			t.Errorf("version %d: got %+v when repeated, and %+v after the rollback", v, got[2], got[5])
		}
	}
}

// TestNoLimitsAtAll: a budget of which all metrics are unlimited has sessions, which hold nothing.
// The trace tells it apart from a budget that does not exist.
func TestNoLimitsAtAll(t *testing.T) {
	r := openReplicas(t)
	free := budget.Rules{Unlimited: []string{"requests"}}
	limit := budget.Limit{Metric: "tokens", Kind: budget.KindWindow, Amount: 10, Per: 10e9}
	opened := r.at(t, 1e9, ruled("b", free), sessionOn("b", ""))[1]
	if opened.Code != CodeDone || len(opened.Limits) != 0 || opened.Rules == nil {
		t.Fatalf("got %+v", opened)
	}
	acquire := func(seq uint64, asks ...lease.Ask) Command {
		return Command{Acquire: &lease.Request{Session: opened.Session, Seq: seq,
			Revision: opened.Revision, Asks: asks}}
	}
	got := r.at(t, 2e9, acquire(1), acquire(2, lease.Ask{Need: 1, Want: 1}), ruled("b", free, limit),
		acquire(3), sessionOn("b", ""), put("b"))
	for i, want := range []Code{CodeDone, CodeInvalid, CodeDone, CodeChanged, CodeDone, CodeInvalid} {
		if got[i].Code != want {
			t.Errorf("command %d: got %+v, want %v", i, got[i], want)
		}
	}
}

// TestReadsIgnoreExpiredOverrides: a read finds what the first entry at that instant would find,
// though no entry has come yet.
func TestReadsIgnoreExpiredOverrides(t *testing.T) {
	r := openReplicas(t)
	set := func(key string, amount budget.Credits, d time.Duration) Command {
		return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: amount, For: d}}
	}
	r.at(t, 0, keyed(put("b", budget.Limit{Metric: "m", Amount: 100, Per: time.Minute})),
		set("", 7, 10*time.Second), set("k", 9, 20*time.Second))
	for _, c := range []struct {
		at        time.Duration
		k, j      budget.Credits
		overrides int
	}{
		{10*time.Second - 1, 9, 7, 2}, {10 * time.Second, 9, 100, 1}, {20 * time.Second, 100, 100, 0},
		{time.Hour, 100, 100, 0},
	} {
		for key, want := range map[string]budget.Credits{"k": c.k, "j": c.j} {
			st, _ := r.a.BudgetAt("b", key, budget.Instant(c.at))
			if l := st.Limits[0]; l.Limit.Amount != want || l.Left != want ||
				len(st.Overrides) != c.overrides || st.Budget.Limits[0].Amount != 100 {
				t.Errorf("at %v, key %s: got %+v, want %d and %d overrides", c.at, key, st, want, c.overrides)
			}
		}
		if n := len(r.a.Budgets(budget.Instant(c.at))[0].Overrides); n > 1 {
			t.Errorf("at %v: a list has %d overrides, with those of keys", c.at, n)
		}
	}
	if r.a.T() != 0 || expiringOverrides(r.a) != 2 {
		t.Errorf("a read has changed something: T %d, %d are to expire", r.a.T(), expiringOverrides(r.a))
	}
}

// TestOverridesAreBounded: the bound is on the overrides of all limits of a budget. At the bound,
// an override can still be changed and cleared.
func TestOverridesAreBounded(t *testing.T) {
	per := func(metric string) budget.Limit {
		return budget.Limit{Metric: metric, Amount: 100, Per: time.Minute}
	}
	set := func(i int, amount budget.Credits) Command {
		return Command{SetLimit: &SetLimit{Budget: "b", Metric: []string{"m", "n"}[i%2],
			Key: fmt.Sprint("k", i), Amount: amount, Clear: amount == 0}}
	}
	s := newState(keyed(put("b", per("m"), per("n"))))
	for i := range MaxOverrides {
		if res := s.applyAt(0, set(i, 5))[0]; res.Code != CodeDone || !res.Changed {
			t.Fatalf("override %d: %+v", i, res)
		}
	}
	want := []Code{CodeFull, CodeDone, CodeDone, CodeDone, CodeFull}
	results := s.applyAt(0, set(MaxOverrides, 5), set(0, 6), set(0, 0),
		set(MaxOverrides, 5), set(0, 6))
	for i, res := range results {
		if res.Code != want[i] {
			t.Errorf("command %d: got %+v, want %v", i, res, want[i])
		}
	}
	if err := Check(s); err != nil {
		t.Error(err)
	}
}

// TestClosedLimitsInAFullTombstoneTable: removing a closed limit leaves two records. Versions 3 to
// 6 check for room for one, and their logs and snapshots must stay valid.
func TestClosedLimitsInAFullTombstoneTable(t *testing.T) {
	for v, want := range map[Version]Code{version3: CodeDone, version6: CodeDone, version7: CodeFull,
		LatestVersion: CodeFull} {
		s := newState(upgradeTo(v), Command{TakeOver: &TakeOver{Backup: backupID('a')}},
			put("b", hourly(10)))
		s.bounds.tombstones = 1
		if got := s.applyAt(0, Command{DeleteBudget: &DeleteBudget{Name: "b"}})[0]; got.Code != want {
			t.Errorf("version %d: got %s, want %s", v, got.Code, want)
		}
		s.applyAt(0, upgradeTo(LatestVersion))
		restored(t, s, nil)
	}
}
