package fsm

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/test/testseed"
)

// smallCluster is a state with the least memory for accounts, and clients that decide directly.
type smallCluster struct {
	*State
	t       *testing.T
	newKeys int
}

func newSmallCluster(t *testing.T, budgets ...Command) *smallCluster {
	return newSmallClusterAt(t, LatestVersion, budgets...)
}

func newSmallClusterAt(t *testing.T, v Version, budgets ...Command) *smallCluster {
	c := &smallCluster{State: newState(upgradeTo(v)), t: t}
	c.must(append(budgets, withMemory(MinAccountMemory))...)
	return c
}

func withMemory(n int64) Command { return Command{Capacity: &SetCapacity{AccountMemory: n}} }

func deletion(name string) Command { return Command{DeleteBudget: &DeleteBudget{Name: name}} }

func perKey(name string, kind budget.Kind, per ...time.Duration) Command {
	var limits []budget.Limit
	for _, p := range per {
		limits = append(limits, budget.Limit{Metric: "m", Kind: kind, Amount: 100, Per: p})
	}
	return keyed(put(name, limits...))
}

func (c *smallCluster) must(commands ...Command) (last Result) {
	c.t.Helper()
	for _, last = range c.applyAt(c.T(), commands...) {
		if last.Code != CodeDone {
			c.t.Fatalf("got %s, want done", show(last))
		}
	}
	return last
}

// decide has a client spend n credits of each key, in a session that it closes.
func (c *smallCluster) decide(
	client uint64, name string, n budget.Credits, keys ...string,
) []direct.Answer {
	c.t.Helper()
	opened := c.must(Command{OpenSession: &OpenSession{Budget: name, Parent: true, Client: client}})
	b := &direct.Batch{Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}},
		Serial: 1, TTL: time.Second}
	cost := make([]budget.Credits, len(opened.Limits))
	for i := range cost {
		cost[i] = n
	}
	for _, key := range keys {
		b.Items = direct.AppendItem(b.Items, direct.Part{Key: key, Cost: cost})
	}
	answers := c.decideAt(c.t, c.T(), b)
	c.must(Command{Return: &Return{Session: opened.Session, Close: true}})
	return answers
}

func visitor(i int) string { return fmt.Sprintf("visitor-%0100d", i) }

// flood sends new keys until one is rejected. It returns how many were not, and the reason.
func (c *smallCluster) flood(client uint64, name string) (n int, reason string) {
	c.t.Helper()
	for n < 100_000 {
		keys := make([]string, 50)
		for i := range keys {
			keys[i], c.newKeys = visitor(c.newKeys), c.newKeys+1
		}
		for _, a := range c.decide(client, name, 1, keys...) {
			if a.Verdict != direct.Granted {
				return n, a.Detail
			}
			n++
		}
	}
	c.t.Fatalf("budget %s takes %d bytes, and is not full", name, c.AccountBytes())
	return 0, ""
}

// pass lets time pass, and appends the entries that a leader would.
func (c *smallCluster) pass(d time.Duration) {
	for c.applyAt(c.T().Add(d)); c.Reclaiming(); {
		c.applyAt(c.T())
	}
}

func (c *smallCluster) wantVerdict(name, key string, want direct.Verdict) {
	c.t.Helper()
	if got := c.decide(1, name, 1, key)[0]; got.Verdict != want {
		c.t.Errorf("budget %s, key %.20s: got %s, want %v", name, key, showAnswer(got), want)
	}
}

func (c *smallCluster) wantUsed(lowPercent, highPercent int64) {
	c.t.Helper()
	if got := c.AccountBytes() * 100 / MinAccountMemory; got < lowPercent || got > highPercent {
		c.t.Errorf("accounts take %d %% of the memory, want %d to %d", got, lowPercent, highPercent)
	}
	if err := Check(c.State); err != nil {
		c.t.Error(err)
	}
}

// TestFullBudgetStopsOnlyItsNewKeys: a budget with many keys once filled the table, and every other
// budget of the same agent was rejected.
func TestFullBudgetStopsOnlyItsNewKeys(t *testing.T) {
	for _, kind := range spendingKinds {
		long := strings.Repeat("v", budget.MaxNameLen)
		c := newSmallCluster(t, perKey(long, kind, time.Minute, 30*oneDay),
			perKey("login", kind, time.Minute), put("total", hourly(5)))
		_, reason := c.flood(1, long)
		if !strings.Contains(reason, long+`" has no room for new keys of this client; raise `+
			"--account-memory") || !strings.HasSuffix(reason, "delete the largest budget") {
			t.Errorf("%s: the reason is %q", kind, reason)
		}
		c.wantUsed(71, 73)
		c.flood(2, long)
		if n, reason := c.flood(0, long); n > 100 || strings.Contains(reason, "client") {
			t.Errorf("%s: a third client adds %d keys: %s", kind, n, reason)
		}
		c.wantUsed(79, 81)
		c.wantVerdict("login", "new", direct.Granted)
		opened := c.must(sessionOn("total", ""))
		c.must(askFor(opened.Session, 1, opened.Revision, 1, 1))
		opened = c.must(sessionOn(long, "leased"))
		if res := c.applyAt(c.T(), askFor(opened.Session, 1, opened.Revision, 1, 1))[0]; res.Code !=
			CodeFull || !strings.Contains(res.Detail, long) {
			t.Errorf("%s: a lease for a new key: got %s", kind, show(res))
		}

		c.pass(time.Hour) // the limit per minute has forgotten every key
		c.flood(0, long)
		c.wantVerdict(long, "new", direct.Full)
		c.wantVerdict(long, visitor(0), direct.Granted)
		c.must(perKey(long, kind, 60*oneDay))
		c.wantVerdict(long, visitor(1), direct.Granted)
		renamed := perKey(long, kind, 60*oneDay)
		renamed.PutBudget.Budget.Limits[0].Metric = "n"
		c.must(renamed)
		c.wantVerdict(long, visitor(2), direct.Granted)
		c.must(Command{SetLimit: &SetLimit{Budget: long, Metric: "n", Key: "customer", Amount: 200}})
		c.wantVerdict(long, "customer", direct.Granted)
		c.must(withMemory(2 * MinAccountMemory))
		c.State = restored(t, c.State, nil)
		c.wantVerdict(long, "new", direct.Granted)
	}
}

func TestEveryBudgetHasRoom(t *testing.T) {
	const budgets = 10
	c := newSmallCluster(t)
	for i := range budgets {
		c.must(perKey(fmt.Sprint("b", i), budget.KindSliding, 30*oneDay))
	}
	c.flood(0, "b0")
	for range 40 { // its accounts outgrow the whole memory
		c.pass(time.Hour)
		for i := 0; i < 2000; i += 2 {
			c.wantVerdict("b0", visitor(i), direct.Granted)
		}
	}
	c.wantUsed(101, 200)
	const perPercent = MinAccountMemory / 100.0 / 160 // keys
	for i, percent := range []float64{16, 3.2, 1, 1, 1, 1, 1, 1, 1} {
		if n, _ := c.flood(0, fmt.Sprint("b", i+1)); math.Abs(float64(n)-percent*perPercent) > 2 {
			t.Errorf("budget %d takes %d keys, want %.0f", i+1, n, percent*perPercent)
		}
	}
}

func TestFullBudgetIsEmptyInItsNextWindow(t *testing.T) {
	c := newSmallCluster(t, perKey("b", budget.KindWindow, time.Second/2))
	first, _ := c.flood(0, "b")
	c.pass(time.Second / 2)
	if second, _ := c.flood(0, "b"); second != first {
		t.Errorf("the next window takes %d keys, want %d", second, first)
	}
	c.wantUsed(79, 81)
}

func TestDeletedBudgetFreesItsMemory(t *testing.T) {
	forBothLedgers(t, testDeletedBudgetFreesItsMemory)
}

func testDeletedBudgetFreesItsMemory(t *testing.T, v Version) {
	for _, kind := range spendingKinds {
		create := perKey("b", kind, 30*oneDay, 40*oneDay)
		c := newSmallClusterAt(t, v, create)
		c.decide(1, "b", 100, "exhausted")
		c.flood(0, "b")
		c.pass(time.Hour)
		c.must(deletion("b"))
		for range 2 {
			c.pass(time.Second)
		}
		c.wantUsed(0, 49)                  // accounts are dropped until half of the memory is free
		if c.must(create); v == version9 { // it drops whole limits, and keeps their heavy keys
			c.wantUsed(0, 41)
			c.wantVerdict("b", "exhausted", direct.Denied)
		}
		for _, key := range []string{visitor(0), "new"} {
			if got := c.decide(1, "b", 1, key)[0]; got.Verdict != direct.Granted ||
				got.Balances[0].Left < 98 {
				t.Errorf("%s, key %.10s: got %s, want 98 left", kind, key, showAnswer(got))
			}
		}
	}
}

func TestDeletedBudgetKeepsItsAccountsIfThereIsRoom(t *testing.T) {
	c := newSmallCluster(t, perKey("b", budget.KindWindow, 30*oneDay))
	c.flood(0, "b")
	c.must(withMemory(2*MinAccountMemory), deletion("b"))
	c.pass(time.Hour)
	c.wantUsed(79, 81)
}

// TestReclaimingChangesNoLiveLimit compares a cluster that reclaims memory with one that has room
// for everything. After an edit, both must admit the same. After the edit is reverted, version 9
// must never admit more than a cluster without the edit, and may admit less than the second only by
// what the keys that it dropped had used. Later versions forget that usage, and never admit less.
func TestReclaimingChangesNoLiveLimit(t *testing.T) {
	forBothLedgers(t, testReclaimingChangesNoLiveLimit)
}

func testReclaimingChangesNoLiveLimit(t *testing.T, v Version) {
	const keys = 3600 // over half of the memory
	for seed := range testseed.Range(t, uint64(sample(48))) {
		r := rand.New(rand.NewPCG(seed, 0))
		original := perKey("b", spendingKinds[seed%3], 30*oneDay)
		edit := []Command{deletion("b"), perKey("b", spendingKinds[r.IntN(3)], time.Hour),
			perKey("b", spendingKinds[r.IntN(3)], 2*oneDay),
			perKey("b", spendingKinds[r.IntN(3)], 90*oneDay)}[seed/3%4]
		small, large := newSmallClusterAt(t, v, original), newSmallClusterAt(t, v, original)
		unedited := newSmallClusterAt(t, v, original)
		small.bounds.expired = 400
		large.must(withMemory(MaxAccountMemory))
		all := func(do func(c *smallCluster)) {
			do(small)
			do(large)
			do(unedited)
		}
		for i := 0; i < keys; i += 20 {
			var some []string
			for j := range 20 {
				some = append(some, visitor(i+j))
			}
			n, heavy, gap := 1+r.Int64N(3), r.IntN(20) == 0, time.Duration(r.Int64N(int64(time.Hour)))
			all(func(c *smallCluster) {
				c.decide(1, "b", budget.Credits(n), some...)
				if heavy {
					c.decide(1, "b", 90, some[0])
				}
				c.pass(gap)
			})
		}
		all(func(c *smallCluster) { // this holder may spend its lease until the window ends
			opened := c.must(sessionOn("b", visitor(0)))
			c.must(askFor(opened.Session, 1, opened.Revision, 2, 2))
		})
		small.must(edit)
		large.must(edit)
		compare := func(upper *smallCluster, tolerance budget.Credits) {
			t.Helper()
			for i := 0; i <= keys && small.budgets["b"] != nil; i++ {
				left := func(c *smallCluster) budget.Credits {
					return c.budgets["b"].states[0].Available(visitor(i), c.T())
				}
				if got, low, high := left(small), left(large)-tolerance, left(upper); got < low || got > high {
					t.Fatalf("seed %d: key %d has %d credits, want %d to %d", seed, i, got, low, high)
				}
			}
		}
		unused, upper := newSmallClusterAt(t, v, original), large
		if v > version9 && spendingKinds[seed%3] == budget.KindBucket {
			upper = unused // it has dropped refilled buckets, whose history the edit would count
		}
		for _, d := range []time.Duration{time.Second, time.Hour, 3 * time.Hour} {
			all(func(c *smallCluster) { c.applyAt(c.T().Add(d)) })
			replica := &smallCluster{State: restored(t, small.State, nil)} // its rows have another order
			small.pass(0)
			if replica.pass(0); replica.Hash() != small.Hash() {
				t.Fatalf("seed %d: the replicas differ", seed)
			}
			compare(upper, 0)
		}
		if seed/3%4 < 2 {
			small.wantUsed(0, 49)
		}
		all(func(c *smallCluster) { c.must(original) })
		upper, tolerance := unedited, budget.Credits(5)
		if v > version9 {
			upper, tolerance = unused, 0
		}
		for range 3 {
			compare(upper, tolerance)
			all(func(c *smallCluster) { c.pass(time.Hour) })
		}
	}
}

// TestRefundOfADroppedAccount: a batch may be given up after a sweep has dropped its accounts.
func TestRefundOfADroppedAccount(t *testing.T) {
	c := newSmallCluster(t, perKey("b", budget.KindWindow, 30*oneDay), parentOn("b"))
	c.decideAt(t, 0, batchOf(1, 1, "late"))
	c.flood(0, "b")
	c.must(perKey("b", budget.KindWindow, time.Second))
	c.pass(10 * time.Second)
	c.wantUsed(0, 0)
	giveUp := batchOf(0, 0)
	giveUp.Floor, giveUp.Unused = 2, []direct.ItemID{{Serial: 1}}
	c.applyAt(c.T(), Command{Decide: giveUp})
	c.wantUsed(0, 0)
}

// TestHeavyKeysAreReclaimedOnlyFromAHugeBudget: when another budget used half of the memory, a
// budget with ten exhausted keys once denied all new keys after it was deleted and created again.
func TestHeavyKeysAreReclaimedOnlyFromAHugeBudget(t *testing.T) {
	quota, once := perKey("quota", budget.KindWindow, 30*oneDay), keyed(put("once", hourly(1)))
	c := newSmallClusterAt(t, version9, quota, once)
	for i := range 100 {
		c.decide(1, "quota", 100, visitor(i))
	}
	c.flood(0, "once")
	c.must(deletion("quota"))
	c.pass(time.Minute)
	c.must(quota, deletion("once"))
	c.wantVerdict("quota", "new", direct.Granted)
	c.wantVerdict("quota", visitor(0), direct.Denied)
	c.pass(time.Second)
	c.wantUsed(1, 2)
}

// TestSessionOutlivesItsDroppedAccount: its lease was once written off although the charge was
// gone, which broke an invariant.
func TestSessionOutlivesItsDroppedAccount(t *testing.T) {
	c := newSmallCluster(t, perKey("b", budget.KindSliding, 10*time.Minute))
	opened := c.must(sessionOn("b", "leased"))
	c.must(askFor(opened.Session, 1, opened.Revision, 1, 1))
	c.flood(0, "b")
	c.must(deletion("b"))
	c.pass(3 * time.Minute)
	c.pass(7*time.Minute + time.Second)
	c.pass(10 * time.Minute) // the pause of the sweep
	c.wantUsed(0, 0)
}

// TestTraceOfAFullBudget checks a trace with denials for lack of room, a sweep, and resets and
// grants of keys that were dropped. Up to version 9, those count a residual charge.
func TestTraceOfAFullBudget(t *testing.T) { forBothLedgers(t, testTraceOfAFullBudget) }

func testTraceOfAFullBudget(t *testing.T, v Version) {
	for _, kind := range spendingKinds {
		sink, check := checkedTrace(t)
		c := &smallCluster{State: New(sink), t: t}
		c.Apply(1, 1, Entry{Open: true})
		create := perKey("b", kind, 30*oneDay)
		create.PutBudget.Budget.Mode = budget.ModeShadow
		c.must(upgradeTo(v))
		c.must(create, withMemory(MinAccountMemory))
		c.decide(1, "b", 10, "heavier")
		c.flood(0, "b")
		lease := func(key string, n budget.Credits, want Code) {
			opened := c.must(sessionOn("b", key))
			ask := askFor(opened.Session, 1, opened.Revision, n, n)
			for range 2 { // the second is a retry
				if res := c.applyAt(c.T(), ask)[0]; res.Code != want {
					t.Errorf("%s, key %.10s: got %s, want %v", kind, key, show(res), want)
				}
			}
		}
		lease("no room", 1, CodeDenied)
		c.must(deletion("b"))
		c.pass(time.Hour)
		c.must(create)
		if v == version9 {
			lease("new", 100, CodeDenied)
			lease("new", 99, CodeDone)
		} else {
			lease("new", 100, CodeDone)
		}
		for i, key := range []string{"new", visitor(1)} {
			c.must(Command{Credit: &Credit{ID: fmt.Sprint(i), Budget: "b", Key: key, Reset: true}})
			lease(key, 100, CodeDone)
		}
		if err := check(); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// TestDeletionFreesEarlierLimits: a sweep found the accounts of a lengthened limit still counted.
// The next one came weeks later, although the budget was deleted meanwhile.
func TestDeletionFreesEarlierLimits(t *testing.T) {
	forBothLedgers(t, testDeletionFreesEarlierLimits)
}

func testDeletionFreesEarlierLimits(t *testing.T, v Version) {
	c := newSmallClusterAt(t, v, perKey("b", budget.KindWindow, 30*oneDay))
	c.flood(0, "b")
	c.must(perKey("b", budget.KindWindow, 60*oneDay))
	c.pass(10 * oneDay)
	c.wantUsed(79, 81)
	c.must(deletion("b"))
	c.pass(time.Second)
	if c.wantUsed(0, 49); v == version9 { // later versions stop when half of the memory is free
		c.wantUsed(0, 0)
	}
}

// A restore ignored the account memory, so a large backup could exhaust the memory of every node.
func TestRestoreStopsAtTheAccountMemory(t *testing.T) {
	r := newRecoveryRun(t, recoveryDate, nil)
	r.must(withMemory(MinAccountMemory), beginStaged, perKey("b", budget.KindWindow, 24*time.Hour))
	page := func(first int) Command {
		load := &Load{Backup: backupID('a'), Budget: "b"}
		for i := range MaxUsagePage {
			load.Usage = append(load.Usage, budget.CarriedUsage{Key: visitor(first + i),
				Charges: []budget.CarriedCharge{{N: 1, For: time.Hour}}})
		}
		return Command{Load: load}
	}
	loaded := 0
	for ; r.s.AccountBytes() <= MinAccountMemory; loaded += MaxUsagePage {
		r.must(page(loaded))
	}
	if res := r.do(page(loaded)); res.Code != CodeFull ||
		!strings.Contains(res.Detail, "raise --account-memory") {
		t.Fatalf("got %s, want full with the remedy", show(res))
	}
	r.must(withMemory(4*MinAccountMemory), page(0), page(loaded), finishStaged)
	if got, want := r.s.Counts().Accounts, loaded+MaxUsagePage; got != want {
		t.Errorf("got %d accounts, want %d", got, want)
	}
}
