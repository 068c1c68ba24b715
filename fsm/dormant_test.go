package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func perHour(metric string) budget.Limit {
	return budget.Limit{Metric: metric, Kind: budget.KindWindow, Amount: 10, Per: time.Hour}
}

func latestReplicas(t *testing.T) *replicas {
	t.Helper()
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(LatestVersion))
	return r
}

// withCustomers returns replicas whose budget b has a key with each kind of setting.
func withCustomers(t *testing.T) *replicas {
	t.Helper()
	r := latestReplicas(t)
	r.mustApply(t, 1, putWithPro(50, perHour("m")), assignKeys("pro", "paying"),
		overrideKey("raised", 70), blockWholeKey("blocked", 0))
	return r
}

// An edit that dropped the keys or a limit erased settings, and its revert restored nothing.
func TestRevertRestoresKeySettings(t *testing.T) {
	for name, tc := range map[string]struct {
		edit    Command
		dormant []string
	}{
		"no keys":  {put("b", perHour("m")), []string{"blocked", "paying", "raised"}},
		"no plan":  {keyed(put("b", perHour("m"))), []string{"paying"}},
		"no limit": {keyed(put("b", perHour("other"))), []string{"paying", "raised"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := withCustomers(t)
			r.mustApply(t, 2, tc.edit)
			var got []string
			page, _ := r.a.ListDormantSettings("b", "", 10, 2)
			for _, k := range page {
				got = append(got, k.Key)
				if active, ok := r.a.KeySettings("b", k.Key, 2); ok {
					t.Errorf("got the settings %+v, want only dormant ones", active)
				}
			}
			if !slices.Equal(got, tc.dormant) {
				t.Errorf("got dormant settings of %v, want %v", got, tc.dormant)
			}
			r.mustApply(t, 3, putWithPro(50, perHour("m")))
			checkAmounts(t, r.a, 3, "paying=50 raised=70 blocked=0 other=10")
		})
	}
}

func TestUnkeyedBudgetOnlyLosesSettings(t *testing.T) {
	r := withCustomers(t)
	r.mustApply(t, 2, blockWholeKey("brief", time.Second), put("b", perHour("m")),
		setKeysOf("b", budget.KeyAll, budget.KeySettings{Key: "raised"}))
	if res := r.at(t, 3, blockWholeKey("new", 0))[0]; res.Code != CodeKeyNotAllowed {
		t.Errorf("got %s, want key_not_allowed", show(res))
	}
	later := budget.Instant(time.Minute)
	r.mustApply(t, later, putWithPro(50, perHour("m")))
	checkAmounts(t, r.a, later, "paying=50 raised=10 blocked=0 brief=10 new=10")
}

func TestSetKeysKeepsDormantSettings(t *testing.T) {
	r := withCustomers(t)
	other := []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "other", Amount: 5}}}
	r.mustApply(t, 2, keyed(put("b", perHour("other"))),
		setKeysOf("b", budget.KeyOverrides, budget.KeySettings{Key: "raised", Overrides: other}),
		setKeysOf("b", budget.KeyAll, budget.KeySettings{Key: "paying", Plan: "pro", Overrides: other}))
	if res := r.at(t, 3, assignKeys("pro", "new"))[0]; res.Code != CodeInvalid {
		t.Errorf("got %s for a removed plan, want invalid", show(res))
	}
	r.mustApply(t, 4, putWithPro(50, perHour("m")))
	checkAmounts(t, r.a, 4, "paying=50 raised=70")
}

// reserveFor returns the command that charges n credits of m to a key of budget b.
func reserveFor(key string, n budget.Credits) Command {
	return Command{Reserve: &Reserve{ID: ReservationID{1}, Whom: OpenSession{Budget: "b", Key: key},
		Cost: []Cost{{Name: "m", N: n}}, Lifetime: time.Second}}
}

// The twin must learn of revived overrides, and scale them from the amounts that were set.
func TestTraceHasRevivedOverrides(t *testing.T) {
	sink, check := checkedTrace(t)
	s, short := New(sink), perHour("m")
	short.Per = time.Minute
	s.Apply(1, 1, Entry{Open: true})
	for i, c := range []Command{upgradeTo(LatestVersion), keyed(put("b", perHour("m"))),
		overrideKey("k", 100), put("b", short), keyed(put("b", short)), keyed(put("b", perHour("m"))),
		reserveFor("k", 100)} {
		if res := s.applyAt(0, c)[0]; res.Code != CodeDone {
			t.Fatalf("command %d: got %s, want done", i, show(res))
		}
	}
	if err := check(); err != nil {
		t.Error(err)
	}
}

// Removing a plan must not change the rate at which the buckets of its keys have refilled so far.
func TestRemovedPlanKeepsItsRateHistory(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 1000, Per: time.Hour}
	later := budget.Instant(30 * time.Minute)
	var left []budget.Credits
	emptied := putWithPro(100, l)
	emptied.PutBudget.Budget.Plans[0].Limits = nil
	for _, edit := range []Command{emptied, keyed(put("b", l))} {
		r := latestReplicas(t)
		r.mustApply(t, 1, putWithPro(100, l), assignKeys("pro", "k"), reserveFor("k", 100))
		r.mustApply(t, later, edit)
		limits, _ := r.a.Use("b", "k", later)
		left = append(left, limits[0].Left)
	}
	if left[0] != left[1] {
		t.Errorf("got %d tokens without the plan, want %d as without its amount", left[1], left[0])
	}
}

func TestRecordsKeepLineages(t *testing.T) {
	r := latestReplicas(t)
	minutely := perHour("m")
	minutely.Per = time.Minute
	r.mustApply(t, 1, keyed(put("b", perHour("m"))),
		setKeysOf("b", budget.KeyRecord, budget.KeySettings{Key: "k", Record: blockRecord}))
	lineage := r.a.budgets["b"].states[0].Lineage()
	for i, edit := range []Command{keyed(put("b", minutely)), put("b", minutely),
		keyed(put("b", perHour("other"))), keyed(put("b", perHour("m")))} {
		predicted := r.a.lineagesAfter(r.a.budgets["b"], edit.PutBudget.Budget)[0]
		r.mustApply(t, 2, edit)
		p, live := r.a.budgets["b"], i == 0 || i == 3
		if !p.knowsLineage(lineage) || (predicted == lineage) != live ||
			(p.states[0].Lineage() == lineage) != live {
			t.Errorf("edit %d: predicted lineage %d, got %d and %v", i, predicted,
				p.states[0].Lineage(), p.dormant)
		}
	}
}

func TestDormantLimitsAreBounded(t *testing.T) {
	r := latestReplicas(t)
	for i := range maxDormantLimits + 1 {
		override := overrideKey(fmt.Sprint("k", i), 70)
		override.SetLimit.Metric = fmt.Sprint("m", i)
		r.mustApply(t, 1, keyed(put("b", perHour(override.SetLimit.Metric))), override)
	}
	if res := r.at(t, 2, keyed(put("b", perHour("m"))))[0]; res.Code != CodeFull {
		t.Errorf("got %s, want full", show(res))
	}
	r.mustApply(t, 3,
		setKeysOf("b", budget.KeyAll, budget.KeySettings{Key: "k1", Record: blockRecord}),
		keyed(put("b", perHour("m"))), keyed(put("b", perHour("m0"))))
	checkAmounts(t, r.a, 3, "k0=70 k1=10")
}
