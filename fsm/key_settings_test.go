package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

func setKeysOf(name string, fields budget.KeyFields, keys ...budget.KeySettings) Command {
	return Command{SetKeys: &SetKeys{Budget: name, Fields: fields, Keys: keys}}
}

// assignKeys returns the command that puts keys of budget b on a plan.
func assignKeys(plan string, keys ...string) Command {
	c := setKeysOf("b", budget.KeyPlan)
	for _, key := range keys {
		c.SetKeys.Keys = append(c.SetKeys.Keys, budget.KeySettings{Key: key, Plan: plan})
	}
	return c
}

func blockWholeKey(key string, d time.Duration) Command {
	return setKeysOf("b", budget.KeyBlock, budget.KeySettings{Key: key, Blocked: true, BlockedFor: d})
}

func overrideKey(key string, amount budget.Credits) Command {
	return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: amount,
		Block: amount == 0}}
}

// putWithPro returns the command that puts the keyed budget b, whose plan pro has an amount of m.
func putWithPro(pro budget.Credits, limits ...budget.Limit) Command {
	c := keyed(put("b", limits...))
	c.PutBudget.Budget.Plans = []budget.Plan{
		{Name: "pro", Limits: []budget.LimitAmount{{Metric: "m", Amount: pro}}}}
	return c
}

func numberedKeys(from, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("k%07d", from+i))
	}
	return keys
}

// overrideItems returns the overrides of the limit, by key.
func overrideItems(s *State, l *ledger.Limit) []keys.OverrideItem {
	table := s.budgets[l.Budget()].settings.Snapshot(false)
	return table.AppendOverrides(itemOf(l).Overrides, l.Lineage())
}

// expiringOverrides returns the number of overrides and blocks that expire.
func expiringOverrides(s *State) (n int) {
	for _, p := range s.budgets {
		n += p.settings.Expiring()
		for _, l := range p.states {
			if l.Override().Until() != 0 {
				n++
			}
		}
	}
	return n
}

// mustApply applies commands that must succeed.
func (r *replicas) mustApply(t *testing.T, at budget.Instant, commands ...Command) {
	t.Helper()
	for i, res := range r.at(t, at, commands...) {
		if res.Code != CodeDone {
			t.Fatalf("command %d: got %s, want done", i, show(res))
		}
	}
}

// checkAmounts compares the amounts that keys have of the first limit of b, in the form "k=1 j=2".
func checkAmounts(t *testing.T, s *State, now budget.Instant, want string) {
	t.Helper()
	var got []string
	for pair := range strings.FieldsSeq(want) {
		key, _, _ := strings.Cut(pair, "=")
		limits, _ := s.Use("b", key, now)
		if err := limits[0].Limit.Validate(); err != nil {
			t.Errorf("key %s: %v", key, err)
		}
		got = append(got, fmt.Sprintf("%s=%d", key, limits[0].Limit.InForce()))
	}
	if text := strings.Join(got, " "); text != want {
		t.Errorf("got %s, want %s", text, want)
	}
}

func TestKeyPrecedence(t *testing.T) {
	for _, kind := range append(slices.Clone(spendingKinds), budget.KindSlots) {
		l := budget.Limit{Metric: "m", Kind: kind, Amount: 10, Per: time.Minute}
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(LatestVersion), putWithPro(100, l),
			assignKeys("pro", "plan", "own", "blocked"), overrideKey("own", 7),
			overrideKey("blocked", 8), blockWholeKey("blocked", time.Minute))
		checkAmounts(t, r.a, 0, "none=10 plan=100 own=7 blocked=0")
		checkAmounts(t, r.a, sec(60), "blocked=8")
		if st, _ := r.a.Budget("b", "blocked"); st.Limits[0].Opens < sec(60) || !st.Key.Blocked {
			t.Errorf("%s: got %+v, want a block for 1m", kind, st)
		}
		r.mustApply(t, 0, overrideKey("", 20))
		checkAmounts(t, r.a, 0, "none=20 plan=100 own=7 blocked=0")
		r.mustApply(t, sec(60), overrideKey("", 0))
		checkAmounts(t, r.a, 0, "none=0 plan=0 own=0 blocked=0")
		l.Blocked = true
		r.mustApply(t, sec(60), Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Clear: true}},
			putWithPro(200, l))
		checkAmounts(t, r.a, 0, "none=0 plan=200 own=7")
	}
}

// TestEditsKeepKeySettings: a new period used to end all overrides, and so unblocked abusers.
func TestEditsKeepKeySettings(t *testing.T) {
	limit := func(kind budget.Kind, per time.Duration) budget.Limit {
		return budget.Limit{Metric: "m", Kind: kind, Amount: 10, Per: per}
	}
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(version6), keyed(put("b", limit("", time.Minute))),
		overrideKey("large", 500), overrideKey("unpaid", 0), overrideKey("", 30))
	r.mustApply(t, 0, upgradeTo(LatestVersion))
	r.mustApply(t, 0, blockWholeKey("abuser", 0))
	for i, c := range []struct {
		next budget.Limit
		want string
	}{
		{limit("", 2*time.Minute), "large=1000 unpaid=0 abuser=0 other=60"},
		{limit(budget.KindBucket, time.Second), "large=8 unpaid=0 abuser=0 other=1"},
		{limit(budget.KindSliding, time.Minute), "large=500 unpaid=0 abuser=0 other=60"},
		{hourly(11), "large=30000 unpaid=0 abuser=0 other=11"},
		{budget.Limit{Metric: "n", Amount: 5, Per: time.Hour}, "large=5 unpaid=5 abuser=0"},
		{hourly(11), "large=30000 unpaid=0 abuser=0"},
	} {
		r.mustApply(t, sec(int64(i)), keyed(put("b", c.next)))
		checkAmounts(t, r.a, 0, c.want)
	}
	if c := r.a.KeyCounts("b"); c.Keys != 3 || c.Blocked != 1 || c.Room != MaxKeys-3 {
		t.Errorf("got %+v, want three keys, one of them blocked", c)
	}
}

func TestSetKeysIsAtomic(t *testing.T) {
	s := newState(upgradeTo(version9), putWithPro(100, hourly(10)), assignKeys("pro", "a"))
	s.keys.SetMaxKeys(20)
	s.applyAt(0, assignKeys("pro", numberedKeys(0, 18)...))
	bad := assignKeys("pro", "x", "y")
	bad.SetKeys.Keys[1].Plan = "gold"
	for i, c := range []struct {
		command Command
		want    string
		keys    int
	}{
		{bad, `invalid key "y": plan: "gold" is not allowed: one of the budget's plans: pro`, 19},
		{assignKeys("pro", "x", "x"), `invalid key: "x" is not allowed: each key once`, 19},
		{assignKeys("pro", "x", "y"), "full keys: 20 is the most", 19},
		{keyed(put("b", hourly(10))), `misfit plans: "pro" cannot be removed`, 19},
		{assignKeys("pro", "x", "a"), "done", 20},
		{overrideKey("y", 5), "full keys: 20 is the most", 20},
		{overrideKey("y", 0), "done", 21},
		{blockWholeKey("z", 0), "full keys: 21 is the most", 21},
		{blockWholeKey("a", time.Hour), "done", 21},
		{Command{DeleteBudget: &DeleteBudget{Name: "b"}}, "done", 0},
	} {
		res := s.applyAt(0, c.command)[0]
		got, stored := res.Code.String()+" "+res.Detail, 21-s.KeyCounts("b").BlockRoom
		if !strings.HasPrefix(got, c.want) || stored != c.keys {
			t.Errorf("command %d: got %s and %d keys, want %s and %d", i, got, stored, c.want, c.keys)
		}
		if err := Check(s); err != nil {
			t.Fatalf("command %d: %v", i, err)
		}
	}
}

// TestManyKeys crosses the bounds of pages, of the sweep and of BudgetStatus.
func TestManyKeys(t *testing.T) {
	const n = 3 * MaxKeysPerCommand
	s := newState(upgradeTo(version9), putWithPro(100, hourly(10)))
	for _, from := range []int{2000, 0, 1000} {
		c := assignKeys("", numberedKeys(from, MaxKeysPerCommand)...)
		c.SetKeys.Fields = budget.KeyOverrides
		for i := range c.SetKeys.Keys {
			c.SetKeys.Keys[i].Overrides = []budget.KeyOverride{
				{LimitAmount: budget.LimitAmount{Metric: "m", Amount: 5}}}
		}
		s.applyAt(0, c)
	}
	var listed []string
	for cursor := ""; len(listed) == 0 || cursor != ""; {
		var page []budget.KeySettings
		page, cursor = s.ListKeySettings("b", cursor, 700, 0)
		for _, k := range page {
			listed = append(listed, k.Key)
		}
	}
	if !slices.Equal(listed, numberedKeys(0, n)) {
		t.Errorf("listed %d keys, want all %d in order", len(listed), n)
	}
	st, _ := s.Budget("b", listed[n-1])
	if len(st.Overrides) != MaxOverrides+1 || st.OverrideCount != n ||
		st.Overrides[MaxOverrides].Key != listed[n-1] {
		t.Errorf("%d of %d overrides are listed", len(st.Overrides), st.OverrideCount)
	}
	frozen := exposure{s.Freeze(), snapshotOf(t, s)}
	s.applyAt(0, keyed(put("b", budget.Limit{Metric: "n", Amount: 1, Per: time.Hour})))
	left := MaxKeys - s.KeyCounts("b").Room
	if _, has := s.KeySettings("b", listed[n-1], 0); has || left != n-keys.SweepBatch {
		t.Errorf("the last key has settings: %t; %d keys are left to sweep", has, left)
	}
	s.setVersion(version10) // an Upgrade would take an entry, and so finish the sweep
	s = restored(t, s, nil)
	s.applyAt(0)
	if _, queued := s.keys.NextSweep(); queued || s.KeyCounts("b").Room != MaxKeys {
		t.Errorf("got %+v after the sweep, want nothing", s.keys)
	}
	frozen.check(t)
}

// TestRequestsProceedDuringImport: the list of changed keys overflows between any two requests of
// a session. The session is still granted with its second request, unless its own key has changed.
func TestRequestsProceedDuringImport(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), putWithPro(100, hourly(10)), sessionOn("b", "x"))
	revision, imported := uint64(1), 0
	for seq, want := range []Code{CodeChanged, CodeDone, CodeChanged, CodeChanged, CodeDone} {
		if seq == 3 {
			s.applyAt(0, assignKeys("pro", "x"))
		}
		for range 3 {
			s.applyAt(0, assignKeys("pro", numberedKeys(imported, 600)...))
			imported += 600
		}
		res := s.applyAt(0, ask(1, uint64(seq+1), revision, 1))[0]
		if revision = res.Revision; res.Code != want {
			t.Fatalf("request %d: got %s, want %s", seq, show(res), want)
		}
	}
}

// TestPlanOfParent: a child's session draws on the plan of its parent's key, and a change of one
// key outdates no other session.
func TestPlanOfParent(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(LatestVersion), putWithPro(100, hourly(10)),
		under("b", keyed(put("child", hourly(1000)))), sessionOn("child", "x"), sessionOn("child", "y"))
	got := r.at(t, 0, assignKeys("pro", "x"), ask(1, 1, 2, 1), ask(2, 1, 2, 1))
	if got[1].Code != CodeChanged || got[1].Limits[1].Amount != 100 || got[2].Code != CodeDone {
		t.Errorf("got %s and %s, want the plan's amount and a grant", show(got[1]), show(got[2]))
	}
}

// TestKeyTableCanBreak plants faults in plans and in the key table.
func TestKeyTableCanBreak(t *testing.T) {
	for name, fault := range map[string]func(*State, *policy){
		"unknown plan": func(s *State, p *policy) {
			s.keys.Put(p.settings, "x", keys.NewSettings("gold", nil, nil))
		},
		"foreign table": func(s *State, _ *policy) {
			s.keys.Put(keys.NewTable("c"), "x", keys.NewSettings("pro", nil, nil))
		},
		"forgetful": func(_ *State, p *policy) {
			*field[time.Duration](p.states[0], "rates", "Fill") = time.Second
		},
	} {
		s := newState(upgradeTo(version9), putWithPro(600, perMinuteBucket(60)),
			assignKeys("pro", "k"), blockWholeKey("k", time.Hour))
		if fault(s, s.budgets["b"]); checkOverrides(s) == nil {
			t.Errorf("%s: not detected", name)
		}
	}
}

// TestExtremePlans: amounts at the edges of their ranges leave a state that can be restored.
func TestExtremePlans(t *testing.T) {
	yearly := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Burst: 50,
		Per: budget.MaxPer}
	blocked := perMinuteBucket(0).ZeroBlocks()
	for _, l := range []budget.Limit{yearly, blocked, perMinuteBucket(budget.MaxAmount)} {
		for _, amount := range []budget.Credits{1, 2, budget.MaxAmount} {
			r := openReplicas(t)
			r.mustApply(t, 0, upgradeTo(LatestVersion), putWithPro(5, hourly(10)),
				assignKeys("pro", "j"), overrideKey("k", amount))
			r.at(t, 0, putWithPro(5, l), putWithPro(amount, l))
			drain(t, r, "j", sec(1), 0)
			drain(t, r, "k", sec(2), 0)
		}
	}
}
