package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/internal/inline"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// These are the names that releases have given to the budgets of an hourly inline limit.
const (
	perAmountName = "web/window-5-per-1h:inline"
	sharedName    = "web/window-per-1h:inline"
	startName     = "web/start-1h/sliding-per-59m42.09s:inline"
	countName     = "web/count-1h/sliding-per-1h30m:inline"
)

func inlineBudget(name string, l budget.Limit) Command {
	l.Metric = inline.Metric
	return keyed(put(name, l))
}

func sharedInline(name string, kind budget.Kind, per time.Duration) Command {
	return inlineBudget(name,
		budget.Limit{Kind: kind, Amount: budget.RequestAmountCeiling, Per: per})
}

func hourlyFive() Command { return inlineBudget(perAmountName, hourly(5)) }

func emulationBudgets() []Command {
	return []Command{sharedInline(startName, budget.KindSliding, 3582090*time.Millisecond),
		sharedInline(countName, budget.KindSliding, 90*time.Minute)}
}

// newInlineRun returns a run at version 9, whose trace the checker must accept.
func newInlineRun(t *testing.T) *recoveryRun {
	sink, check := checkedTrace(t)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Errorf("trace: %v", err)
		}
	})
	r := &recoveryRun{TB: t, s: New(sink)}
	r.s.Apply(1, 1, Entry{Open: true})
	r.must(upgradeTo(version9),
		Command{Calendar: &SetCalendar{Leap: time.Duration(budget.CalendarOf(recoveryDate))}})
	return r
}

// charge leases n credits in a new session, whose requests carry an amount unless that is 0.
func (r *recoveryRun) charge(name, key string, n, amount budget.Credits, ttl time.Duration) Code {
	r.Helper()
	open := r.do(Command{OpenSession: &OpenSession{Budget: name, Key: key, Amount: amount}})
	return r.do(Command{Acquire: &lease.Request{Session: open.Session, Seq: 1,
		Revision: open.Revision, Asks: []lease.Ask{{Need: n, Want: n, TTL: ttl}}}}).Code
}

func (r *recoveryRun) statusAt(name, key string, at budget.Instant) LimitStatus {
	if st, found := r.s.BudgetAt(name, key, at); found {
		return st.Limits[0]
	}
	return LimitStatus{}
}

func (r *recoveryRun) wantBudgets(want ...string) {
	r.Helper()
	if got := r.s.BudgetNames(); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		r.Fatalf("got the budgets %q, want %q", got, want)
	}
}

// restoreBudgets restores the budgets and the usage of old, up to the Load that finishes it.
func (r *recoveryRun) restoreBudgets(old *recoveryRun) {
	r.must(beginStagedAt(old.s.WindowTime(old.now)))
	for _, name := range old.s.BudgetNames() {
		r.must(Command{PutBudget: &PutBudget{Budget: old.s.budgets[name].definition()}},
			old.usageOf(name, 0))
	}
}

// The checker must accept the shorter window, and the whole one that follows it.
func TestAnEmulatedWindowKeepsItsCountAndItsEnd(t *testing.T) {
	r := newInlineRun(t)
	r.must(emulationBudgets()...)
	r.charge(countName, "ann#0", 5, 0, time.Second) // of an earlier window
	r.wait(10 * time.Minute)
	r.charge(startName, "ann", 7, 0, time.Second)
	r.charge(countName, "ann#1", 3, 0, time.Second)
	r.wait(40 * time.Minute)
	end := r.statusAt(startName, "ann", r.now).Opens
	r.must(upgradeTo(version10))
	r.wantBudgets(sharedName)
	for _, left := range []budget.Credits{2, 5} {
		if r.charge(sharedName, "ann", left, 5, time.Second) != CodeDone ||
			r.charge(sharedName, "ann", 1, 5, time.Second) != CodeDenied {
			t.Fatalf("got %+v, want %d credits", r.statusAt(sharedName, "ann", r.now), left)
		}
		got := r.statusAt(sharedName, "ann", r.now).Ends
		if late := got.Sub(end); late < 0 || late > 2*time.Millisecond {
			t.Errorf("the window ends at %d, want %d", got, end)
		}
		r.wait(got.Sub(r.now))
		end = r.now.Add(time.Hour)
	}
}

func TestConversionKeepsRestrictionsButRaisesNothing(t *testing.T) {
	set := func(name, key string, amount budget.Credits, d time.Duration) Command {
		return Command{SetLimit: &SetLimit{Budget: name, Metric: inline.Metric, Key: key,
			Amount: amount, Block: amount == 0, For: d}}
	}
	r := newInlineRun(t)
	r.must(hourlyFive(), sharedInline(sharedName, budget.KindWindow, time.Hour),
		set(perAmountName, "", 4, time.Hour), set(perAmountName, "zero", 0, 0),
		set(perAmountName, "lowered", 2, 0), set(perAmountName, "raised", 50, 0),
		set(perAmountName, "both", 3, 0), set(sharedName, "both", 1, 0),
		Command{SetKeys: &SetKeys{Budget: perAmountName, Fields: budget.KeyBlock,
			Keys: []budget.KeySettings{{Key: "blocked", Blocked: true, BlockedFor: time.Hour}}}},
		upgradeTo(version10))
	r.wantBudgets(sharedName)
	const all = budget.RequestAmountCeiling
	for key, want := range map[string][2]budget.Credits{"other": {4, all}, "zero": {0, 0},
		"lowered": {2, 2}, "raised": {4, all}, "both": {1, 1}, "blocked": {0, all}} {
		got := [2]budget.Credits{r.statusAt(sharedName, key, r.now).Left,
			r.statusAt(sharedName, key, r.now.Add(time.Hour)).Left}
		if got != want {
			t.Errorf("%s: has %v now and in an hour, want %v", key, got, want)
		}
	}
}

// The conversion compared only the amounts of two overrides, and ignored plans.
func TestConversionLiftsNoRestriction(t *testing.T) {
	set := func(name, key string, amount budget.Credits, d time.Duration) Command {
		return Command{SetLimit: &SetLimit{Budget: name, Metric: inline.Metric, Key: key,
			Amount: amount, Block: amount == 0, For: d}}
	}
	old := hourlyFive()
	for name, amount := range map[string]budget.Credits{"low": 1, "banned": 0} {
		old.PutBudget.Budget.Plans = append(old.PutBudget.Budget.Plans, budget.Plan{Name: name,
			Limits: []budget.LimitAmount{{Metric: inline.Metric, Amount: amount}}})
	}
	r := newInlineRun(t)
	r.must(old, sharedInline(sharedName, budget.KindWindow, time.Hour), set(sharedName, "", 3, 0),
		Command{SetKeys: &SetKeys{Budget: perAmountName, Fields: budget.KeyPlan,
			Keys: []budget.KeySettings{{Key: "low", Plan: "low"}, {Key: "banned", Plan: "banned"},
				{Key: "exempt", Plan: "banned"}}}},
		set(perAmountName, "exempt", 2, 0), set(perAmountName, "above all", 4, 0),
		set(perAmountName, "old lasts", 0, 0), set(sharedName, "old lasts", 0, time.Minute),
		set(perAmountName, "shared lasts", 1, time.Minute), set(sharedName, "shared lasts", 2, 0),
		upgradeTo(version10))
	for key, want := range map[string]budget.Credits{
		"low": 1, "banned": 0, "exempt": 2, "above all": 3, "old lasts": 0, "shared lasts": 1,
	} {
		for _, at := range []budget.Instant{r.now, r.now.Add(time.Hour)} {
			if got := r.statusAt(sharedName, key, at).Left; got != want {
				t.Errorf("%s has %d at %d, want %d", key, got, at, want)
			}
		}
	}
}

// Markers would let a caller who may only lease change another limit at the next restore.
func TestAnAgentCannotCreateAStartBudget(t *testing.T) {
	r, create := newInlineRun(t), emulationBudgets()[0]
	create.PutBudget.Expect = ExpectAbsent
	r.must(upgradeTo(version10))
	if res := r.do(create); res.Code != CodeIncompatible {
		t.Errorf("got %s, want a rejection", show(res))
	}
}

func TestConversionLeavesSimilarBudgetsAlone(t *testing.T) {
	edited := func(edit func(*budget.Budget)) Command {
		c := hourlyFive()
		edit(&c.PutBudget.Budget)
		return c
	}
	for name, commands := range map[string][]Command{
		"no suffix":    {inlineBudget("web/window-5-per-1h", hourly(5))},
		"other amount": {inlineBudget(perAmountName, hourly(6))},
		"other metric": {edited(func(b *budget.Budget) { b.Limits[0].Metric = "tokens" })},
		"no keys":      {edited(func(b *budget.Budget) { b.Keyed = false })},
		"template":     {edited(func(b *budget.Budget) { b.Template = "{user}" })},
		"two limits":   {edited(func(b *budget.Budget) { b.Limits = append(b.Limits, hourly(9)) })},
		"children":     {hourlyFive(), under(perAmountName, inlineBudget("child", hourly(5)))},
		"bucket": {inlineBudget("web/bucket-5-per-1h:inline",
			budget.Limit{Kind: budget.KindBucket, Amount: 5, Per: time.Hour})},
		"own namespace start-": {
			sharedInline("web/start-1h/sliding-per-1h:inline", budget.KindSliding, time.Hour)},
		"own namespace count-": emulationBudgets()[1:],
		"edited shared budget": {hourlyFive(),
			sharedInline(sharedName, budget.KindWindow, time.Minute)},
	} {
		r := newInlineRun(t)
		r.must(commands...)
		b := commands[0].PutBudget.Budget
		key := map[bool]string{true: "ann"}[b.Keyed]
		r.charge(b.Name, key, 1, 0, 0)
		names, before := r.s.BudgetNames(), r.statusAt(b.Name, key, r.now)
		r.must(upgradeTo(version10))
		after := r.statusAt(b.Name, key, r.now)
		if b.Limits[0].Refills() { // version 10 reports when the bucket is full again
			before.Opens = before.Opens.Add(before.Limit.RefillTime(1))
		}
		if after != before || !slices.Equal(r.s.BudgetNames(), names) {
			t.Errorf("%s: got %+v in %q, want %+v in %q",
				name, after, r.s.BudgetNames(), before, names)
		}
	}
}

func TestUnusedInlineBudgetsAreOnlyDeleted(t *testing.T) {
	r := newInlineRun(t)
	r.must(append(emulationBudgets(), hourlyFive(), upgradeTo(version10))...)
	r.wantBudgets()
}

func TestAnAgentCannotReviveAConvertedBudget(t *testing.T) {
	r, create := newInlineRun(t), hourlyFive()
	create.PutBudget.Expect = ExpectAbsent
	r.must(create, upgradeTo(version10))
	res := r.do(create)
	if res.Code != CodeIncompatible || !strings.Contains(res.Detail, sharedName) {
		t.Errorf("got %s, want a rejection that names the shared budget", show(res))
	}
}

// The usage of the other budgets may still be on its way.
func TestAnUpgradeDuringARestoreLeavesTheConversionToIt(t *testing.T) {
	old, r := newInlineRun(t), newInlineRun(t)
	old.must(hourlyFive())
	old.charge(perAmountName, "ann", 3, 0, 0)
	r.restoreBudgets(old)
	r.must(upgradeTo(version10))
	r.wantBudgets(perAmountName)
	r.must(finishStaged, finishStaged)
	r.wantBudgets(sharedName)
	if st := r.statusAt(sharedName, "ann", r.now); st.Used != 3 || st.Left != 0 {
		t.Errorf("got %+v, want a count of 3 in a closed limit", st)
	}
}

// inlineHistory is a random history of one hourly inline limit under several releases.
type inlineHistory struct {
	shared    string
	perAmount []string
	keys      []string
	isSliding bool
}

func playInlineHistory(r *recoveryRun, seed uint64) inlineHistory {
	random := rand.New(rand.NewPCG(seed, 0))
	limit := []budget.Limit{{Per: time.Hour}, {Per: time.Hour, FirstHit: true},
		{Kind: budget.KindSliding, Per: time.Hour}, {Align: budget.AlignHour}}[random.IntN(4)]
	limit.Amount = 1
	shared, _ := inline.Shared("web", limit)
	h := inlineHistory{shared: shared.Name, isSliding: limit.Kind == budget.KindSliding,
		keys: []string{"ann", "bob", strings.Repeat("k", budget.MaxKeyLen)}}
	if random.IntN(3) > 0 {
		r.must(Command{PutBudget: &PutBudget{Budget: shared}})
	}
	for _, limit.Amount = range []budget.Credits{5, 200} {
		limit.FirstHit = false
		b := inline.PerAmount("web", limit)
		r.must(Command{PutBudget: &PutBudget{Budget: b}})
		h.perAmount = append(h.perAmount, b.Name)
	}
	emulates := shared.Name == sharedName && random.IntN(2) == 0
	if emulates {
		r.must(emulationBudgets()...)
	}
	for i := range random.IntN(60) {
		r.wait(time.Duration(random.Int64N(int64(5 * time.Minute))))
		key, n := h.keys[random.IntN(len(h.keys))], budget.Credits(1+random.IntN(3))
		name := append(h.perAmount, shared.Name)[random.IntN(3)]
		switch p := random.IntN(20); {
		case p == 0:
			r.do(Command{Credit: &Credit{ID: fmt.Sprint(i), Budget: name, Key: key, Reset: true}})
		case p < 6 && emulates:
			if r.statusAt(startName, key, r.now).Used == 0 {
				r.charge(startName, key, budget.Credits(6+random.IntN(6)), 0, time.Second)
			}
			marker := r.statusAt(startName, key, r.now).Used
			r.charge(countName, inline.CountKey(key, marker), n, 0, 0)
		default:
			r.charge(name, key, n, 0, time.Duration(random.IntN(3))*time.Second)
		}
	}
	return h
}

// setFirstHit edits the shared budget as an agent of 0.5.0 does, if there is an emulated window.
func (h inlineHistory) setFirstHit(r *recoveryRun) {
	isOpen := func(key string) bool { return r.statusAt(startName, key, r.now).Used > 0 }
	if slices.ContainsFunc(h.keys, isOpen) {
		b, _ := inline.Shared("web", budget.Limit{Amount: 1, Per: time.Hour, FirstHit: true})
		r.must(Command{PutBudget: &PutBudget{Budget: b}})
	}
}

// countAt returns a key's count as an agent of 0.5.0 adds it up, in a cluster at version 9. An
// emulated window is taken to end a period after r.now at the latest.
func (h inlineHistory) countAt(r *recoveryRun, key string, at budget.Instant) (n budget.Credits) {
	for _, name := range append(h.perAmount, h.shared) {
		n += r.statusAt(name, key, at).Used
	}
	if marker := r.statusAt(startName, key, at).Used; marker > 0 && at.Sub(r.now) < time.Hour {
		n += r.statusAt(countName, inline.CountKey(key, marker), r.now).Used
	}
	return n
}

// TestRandomInlineConversions compares a converted cluster with one that is held at version 9. No
// count may end earlier than there, or much later.
func TestRandomInlineConversions(t *testing.T) {
	for seed := range testseed.Range(t, uint64(sample(60))) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			held, r := newInlineRun(t), newInlineRun(t)
			h, slack := playInlineHistory(held, seed), 10*time.Second
			if seed%3 == 0 { // sliding windows then have an accuracy of one slot
				old := held
				held, slack = newInlineRun(t), 7*time.Minute
				r.must(upgradeTo(version10))
				for _, run := range []*recoveryRun{held, r} {
					run.restoreBudgets(old)
					run.must(finishStaged, resumeUsage)
				}
			} else {
				playInlineHistory(r, seed)
				if seed%3 == 1 && h.isSliding {
					r.s.compaction = compaction.Bounds{Listed: 2, PackedSize: 27,
						GridSteps: budget.MaxGridSteps}
					slack = time.Hour
				}
				r.must(upgradeTo(version10))
			}
			h.setFirstHit(held)
			if names := r.s.BudgetNames(); len(names) > 0 {
				r.wantBudgets(h.shared)
			}
			for began := r.now; r.now.Sub(began) < 2*time.Hour; r.wait(3 * time.Minute) {
				restored(t, r.s, nil)
				for _, key := range h.keys {
					got := r.statusAt(h.shared, key, r.now).Used
					least := h.countAt(held, key, r.now)
					most := h.countAt(held, key, max(began, r.now.Add(-slack)))
					if got < least || got > most {
						t.Fatalf("%.3s after %s: got %d, want %d..%d",
							key, r.now.Sub(began), got, least, most)
					}
				}
			}
		})
	}
}
