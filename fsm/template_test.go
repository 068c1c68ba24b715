package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// putKeyedBy puts budget b with a limit of 10 a day, and a key template unless that is empty.
func putKeyedBy(template string, kind budget.Kind) Command {
	c := put("b", daily(kind, 10))
	c.PutBudget.Budget.Template = template
	return c
}

// spendAs has a new session with one label, or none, spend n credits.
func spendAs(t *testing.T, r *replicas, label, value string, n budget.Credits) {
	t.Helper()
	open := sessionOn("b", "")
	if label != "" {
		open.OpenSession.Labels = budget.Labels{{Name: label, Value: value}}
	}
	s := r.at(t, r.a.T(), open)[0]
	r.mustApply(t, r.a.T(), ask(s.Session, 1, s.Revision, n),
		Command{Return: &Return{Session: s.Session, Close: true}})
}

func checkLeft(t *testing.T, r *replicas, when string, want map[string]budget.Credits) {
	t.Helper()
	for key, left := range want {
		if limits, _ := r.a.Use("b", key, r.a.T()); limits[0].Left != left {
			t.Errorf("%s of a %s: key %q has %d left, want %d",
				when, limits[0].Limit.Kind, key, limits[0].Left, left)
		}
	}
}

// TestAKeyKeepsItsAccountByName: after any edit of the template, every key counted the usage of all
// keys, and overrides and credits ended.
func TestAKeyKeepsItsAccountByName(t *testing.T) {
	for _, kind := range spendingKinds {
		r, check := tracedReplicas(t, LatestVersion)
		r.mustApply(t, 0, putKeyedBy("{user}", kind), overrideKey("large", 50), overrideKey("no", 0))
		for _, key := range []string{"a", "large", "reset"} {
			spendAs(t, r, "user", key, 6)
		}
		r.mustApply(t, 0, Command{Credit: &Credit{ID: "1", Budget: "b", Key: "reset", Reset: true}})
		want := map[string]budget.Credits{"a": 4, "large": 44, "no": 0, "reset": 10, "u:a": 10}
		for i, template := range []string{"{id}", "u:{id}", "{id}/{model}", "{user}"} {
			r.mustApply(t, sec(int64(i+1)), putKeyedBy(template, kind))
			checkLeft(t, r, template, want)
			switch template {
			case "{id}":
				spendAs(t, r, "id", "a", 1)
				want["a"] = 3
			case "u:{id}":
				spendAs(t, r, "id", "a", 10)
				want["u:a"] = 0
			}
		}
		r.mustApply(t, sec(5), putKeyedBy("", kind))
		spendAs(t, r, "", "", 10)
		r.mustApply(t, sec(6), putKeyedBy("{user}", kind))
		checkLeft(t, r, "adding keys", map[string]budget.Credits{"a": 3, "new": 10})
		spendAs(t, r, "user", "new", 10)
		r.mustApply(t, sec(7), putKeyedBy("", kind))
		checkLeft(t, r, "removing keys", map[string]budget.Credits{"": 0})
		if err := check(); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestAnUpgradeEndsInheritedUsage(t *testing.T) {
	for _, kind := range spendingKinds {
		r, check := tracedReplicas(t, version8)
		r.mustApply(t, 0, putKeyedBy("{user}", kind))
		spendAs(t, r, "user", "a", 6)
		spendAs(t, r, "user", "b", 4)
		r.mustApply(t, sec(1), putKeyedBy("{id}", kind), overrideKey("large", 50))
		checkLeft(t, r, "the old rule", map[string]budget.Credits{"a": 0, "new": 0})
		r.mustApply(t, sec(2), upgradeTo(LatestVersion))
		checkLeft(t, r, "the upgrade", map[string]budget.Credits{"a": 4, "b": 6, "new": 10, "large": 50})
		spendAs(t, r, "id", "new", 10)
		if err := check(); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// TestARegionalBudgetGetsKeys: the parts of the old account counted against every key, and their
// holder's session ended before it could report its usage.
func TestARegionalBudgetGetsKeys(t *testing.T) {
	forShortLimits(t, func(t *testing.T, w partsWorld) {
		w.ask(1, 0, 50, 50)
		old := stateView{w.a}.Revision("b")
		w.do(keyed(put("b", w.a.budgets["b"].Limits...)))
		checkLeft(t, w.replicas, "adding keys", map[string]budget.Credits{"k": 100})
		res := w.at(t, w.now, Command{Acquire: &lease.Request{Session: 1, Seq: 2, Revision: old,
			Corrections: []lease.Correction{{Life: 1, Amount: 3}},
			Parts:       []lease.PartsAsk{{Limit: 1, Keep: 50, Want: 50}}}})[0]
		if res.Code != CodeChanged || res.Parts[0].TTL != time.Duration(0) {
			t.Errorf("got %s with %+v, want a change that ends the parts", show(res), res.Parts)
		}
		res = w.send(1, &lease.Request{Corrections: []lease.Correction{{Life: 1, Amount: 2}}})
		if res.Code != CodeUnknownSession {
			t.Errorf("got %s, want the session to end", show(res))
		}
		w.want(UsageQuery{}, "14T00  5")
	})
}

// TestAHoldIsChargedAfterALabelRename: spend beyond the hold was charged to no account.
func TestAHoldIsChargedAfterALabelRename(t *testing.T) {
	for name, limit := range moneyKinds {
		for template, want := range map[string]budget.Credits{"{id}": 50, "{id}/{model}": 99} {
			t.Run(name+template, func(t *testing.T) {
				org := putMoney(limit, 1000)
				org.PutBudget.Budget.Name, org.PutBudget.Budget.Keyed = "org", false
				child := func(template string) Command {
					c := under("org", putMoney(limit, 100))
					c.PutBudget.Budget.Template = template
					return c
				}
				r := newSpendRun(t, org, child("{user}"))
				account := spend.Account{Budget: "b", Labels: budget.Labels{{Name: "user", Value: "k"}}}
				r.must(Command{Spend: &spend.Report{Seq: 1,
					Asks: []spend.Ask{{Account: account, Hold: 1, Amount: 1}}}})
				r.must(child(template), Command{Spend: &spend.Report{Seq: 2,
					Entries: []spend.Entry{{Account: account, Hold: 1, Spent: 50}}}})
				if got := r.left("k"); got != want {
					t.Errorf("the key has %d left, want %d", got, want)
				}
				if limits, _ := r.s.Use("org", "", r.s.T()); limits[0].Left != 950 {
					t.Errorf("the parent has %d left, want 950", limits[0].Left)
				}
			})
		}
	}
}

// TestALabelRenameKeepsDebts: the edit forgave debts, and the overruns of open reservations.
func TestALabelRenameKeepsDebts(t *testing.T) {
	for _, kind := range spendingKinds {
		r, check := tracedReplicas(t, LatestVersion)
		reserve := func(id byte, key string, n budget.Credits) Command {
			c := reserveOf(id, "b", n)
			c.Reserve.Whom.Labels = budget.Labels{{Name: "user", Value: key}}
			return c
		}
		r.mustApply(t, 0, putKeyedBy("{user}", kind), reserve(1, "settled", 10), settleOf(1, 14),
			reserve(2, "open", 2), reserve(3, "zero", 0))
		r.mustApply(t, sec(1), putKeyedBy("{id}", kind))
		r.mustApply(t, sec(2), settleOf(2, 12), settleOf(3, 7))
		checkLeft(t, r, "a rename", map[string]budget.Credits{"settled": 0, "open": 0, "zero": 3})
		for key, want := range map[string]budget.Credits{"settled": 4, "open": 2} {
			if got := r.a.Debt("b", 0, key); got != want {
				t.Errorf("%s: key %q owes %d, want %d", kind, key, got, want)
			}
		}
		if err := check(); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
