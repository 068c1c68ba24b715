package ledger_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// TestRandomOperations applies each random operation to a ledger and to a copy that was restored
// from its snapshot. Both must keep the invariants, answer alike and stay within the model's count.
func TestRandomOperations(t *testing.T) {
	for seed := range testseed.Range(t, tier.Sample[uint64](100)) {
		runOperations(t, seed)
	}
}

func runOperations(t *testing.T, seed uint64) {
	w := &world{machine: &machine{}, PCG: *rand.NewPCG(seed, 0)}
	w.maxima, w.created = map[account]budget.Limit{}, map[uint64]budget.Instant{}
	defer func() {
		if failure := recover(); failure != nil {
			t.Fatalf("seed %d:\n%s\n%v\n%s", seed, strings.Join(w.log, "\n"), failure, debug.Stack())
		}
	}()
	w.Version = pick(w, 2, 6, 7, 8, 8, 8)
	w.start()
	_, err := w.calendar.Correct(0, 0, time.Duration(budget.MinCalendar), 0)
	must(err)
	w.edit()
	// Each run has a few of the rarer operations, so that they interact often.
	ops := []func(*world){(*world).ask, (*world).ask, (*world).ask, (*world).giveBack}
	for range 4 {
		ops = append(ops, pick(w, (*world).edit, (*world).edit, (*world).credit, (*world).owe,
			(*world).override, (*world).assign, (*world).administer, (*world).giveBack))
	}
	before := w.snapshot(false)()
	for range 60 {
		op, frozen := pick(w, ops...), w.snapshot(true)
		twin := &world{machine: restore(before), model: w.clone(), PCG: w.PCG}
		w.step(op)
		twin.step(op)
		require(bytes.Equal(frozen(), before), "a frozen snapshot has changed")
		require(reflect.DeepEqual(w.outputs, twin.outputs), "got %+v, and %+v after a restore",
			w.outputs, twin.outputs)
		before = w.snapshot(false)()
		require(bytes.Equal(before, twin.snapshot(false)()), "the restored copy differs")
		twin.checkRetry()
	}
}

// world is a machine, its model, and the source of its random choices.
type world struct {
	*machine
	model
	rand.PCG
	log []string
	// limit and key are the account that the current step works on.
	limit *ledger.Limit
	key   string
}

func pick[T any](w *world, from ...T) T { return from[w.Uint64()%uint64(len(from))] }

func (w *world) oneIn(n uint64) bool { return w.Uint64()%n == 0 }

// upTo returns a number in 1..n.
func (w *world) upTo(n budget.Credits) budget.Credits {
	return 1 + budget.Credits(w.Uint64()%uint64(n))
}

func (w *world) logf(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf("v%d %s key %q: ", w.Version, w.Now.Sub(0), w.key)+
		fmt.Sprintf(format, args...))
}

func (w *world) pickAccount() {
	if w.limit, w.key = pick(w, w.limits...), ""; w.Budget.Keyed {
		w.key = pick(w, "a", "a", "b")
	}
}

func (w *world) step(op func(*world)) {
	w.outputs = nil
	w.pickAccount()
	_, end := w.limit.WindowBounds()
	per := w.limit.Spec().Per
	w.advance(pick(w, w.Now, w.Now, w.Now, w.Now+1, w.Now.Add(per/50), w.Now.Add(per/7), end-1, end))
	op(w)
	w.checkInvariants()
	w.recordMaxima(w.limits, w.Now)
	w.pickAccount()
	w.checkReports()
}

// edit changes an amount, replaces limits, or deletes the budget and creates it again.
func (w *world) edit() {
	b := budget.Budget{Name: "b", Keyed: w.Budget.Keyed}
	if w.limits == nil || w.oneIn(4) {
		b.Keyed = !w.oneIn(3)
	}
	plan := budget.Plan{Name: "pro"}
	for i, metric := range []string{"m", "n"}[:pick(w, 1, 1, 1, 2)] {
		l := pick(w, budget.Limit{Kind: budget.KindWindow}, budget.Limit{Kind: budget.KindSlots},
			budget.Limit{Kind: budget.KindWindow, FirstHit: w.Version >= 8},
			budget.Limit{Kind: budget.KindSliding, Slots: pick(w, 1, 4)},
			budget.Limit{Kind: budget.KindBucket, Burst: 10 + w.upTo(40)})
		if l.Per = pick(w, 10*time.Second, time.Minute, 5*time.Minute); w.oneIn(6) {
			l = budget.Limit{Align: pick(w, budget.AlignMinute, budget.AlignHour)}
		}
		if i < len(w.limits) && w.oneIn(3) {
			l = w.limits[i].Definition()
		}
		l.Metric, l.Amount, l.Lease = metric, 20+w.upTo(30), 0
		b.Limits = append(b.Limits, l)
		plan.Limits = append(plan.Limits, budget.LimitAmount{Metric: metric, Amount: 10 + w.upTo(60)})
	}
	if b.Keyed && w.Version >= 7 {
		b.Plans = []budget.Plan{plan}
	}
	if w.oneIn(5) && !slices.ContainsFunc(b.Limits,
		func(l budget.Limit) bool { return l.Concurrent() || l.FirstHit }) {
		b.Sharing = &budget.Sharing{By: "team"}
	}
	if w.oneIn(5) {
		w.logf("delete")
		w.output(w.Delete("b"))
		w.store.Clear(w.settings)
		w.Budget = budget.Budget{}
	}
	b = b.Canonical().Adopt(w.Budget)
	w.logf("put %+v", b)
	must(b.Validate())
	replaced := w.RemovedBy(b)
	w.put(b)
	for _, l := range replaced {
		require(!slices.Contains(w.limits, l), "limit %d was not replaced", l.Serial())
	}
	if w.Version < 3 { // a successor is closed instead of counting the grants of a removed limit
		w.grants = slices.DeleteFunc(w.grants, func(g grant) bool { return w.Limit(g.serial) == nil })
	}
	w.recordMaxima(w.limits, w.Now)
	w.keepCredits()
}

// ask requests a lease, or renews a lease of slots.
func (w *world) ask() {
	l, h := w.limit, holder{Key: w.key, Team: pick(w, "x", "y")}
	ask := lease.Ask{Need: min(w.upTo(15), l.ForKey(h.Key).Bound()),
		TTL: pick(w, 0, 0, time.Second, 20*time.Second, time.Hour)}
	ask.Want = ask.Need + pick[budget.Credits](w, 0, 30)
	if w.Version < 7 {
		ask.TTL = 0
	}
	var renewed *ledger.Lease
	if i := slices.IndexFunc(w.Holders, func(old holder) bool {
		return old.Until > w.Now && old.Limit == l.Serial() && old.Key == h.Key
	}); i >= 0 && w.oneIn(2) {
		old := w.Holders[i].Lease
		renewed, ask.Lease, ask.Keep = &old, old.ID, w.upTo(old.Amount)
	}
	available := l.Available(h.Key, w.Now)
	l.AddAccount(h.Key, 0)
	l.CountHolder(h.Key, h)
	l.RepayDebt(h.Key)
	var d *budget.Division
	if l.Sharing() != nil {
		d = l.Divide(h.Key, h, budget.PriorityNormal, ask)
	}
	left := l.Grantable(h.Key, ask, d)
	w.logf("ask limit %d for %+v: %d are left", l.Serial(), ask, left)
	require(left == available || d != nil && left < available, "%d were available", available)
	if left < ask.Need {
		retry, estimated := l.RetryAfter(h.Key, ask, d)
		require(retry > 0, "got a retry after %s", retry)
		w.output(retry, estimated, l.DenialReason(h.Key, left).String())
		l.UncountHolder(h.Key, h)
		return
	}
	g, held := l.Grant(h.Key, h, ask, d, renewed)
	n := g.Amount - ask.Keep
	require(n >= ask.Need && n <= min(ask.Want, left) && g.TTL > 0, "got %+v", g)
	if renewed != nil {
		w.Holders = slices.DeleteFunc(w.Holders, func(old holder) bool { return old.ID == ask.Lease })
		w.grant(ask.Lease).until = w.Now
	}
	h.Lease, h.Charged = held, n
	w.Holders = append(w.Holders, h)
	w.grants = append(w.grants, grant{account{l.Serial(), h.Key}, l.Spec(), g.Lease, g.Window,
		g.Amount, w.Now.Add(g.TTL)})
	w.checkCount(l, h.Key, w.Now)
}

// giveBack returns a part of a recent lease, reports it as spent, settles it, or tries a dry run.
func (w *world) giveBack() {
	i := len(w.Holders) - pick(w, 1, 1, 2, 3)
	if i < 0 || !w.Returnable(w.Holders[i].Lease) || w.Holders[i].Amount == 0 {
		return
	}
	h := &w.Holders[i]
	l, g, n := w.Limit(h.Limit), w.grant(h.ID), w.upTo(h.Amount)
	switch op := pick(w, "return", "return", "spend", "settle", "dry run"); {
	case op == "return" || l.Spec().Concurrent():
		keep := pick(w, 0, h.Amount-n)
		if h.Until > 0 || w.Version < 3 {
			keep = 0
		}
		w.logf("return %d and keep %d of %+v", n, keep, *h)
		l.Return(h.Key, *h, &h.Lease, n, keep)
		h.Charged, g.n = h.Charged-n, g.n-n
	case op == "spend" && w.Version >= 5:
		report := lease.Spent{Lease: h.ID, Window: h.Window, Amount: n, Tick: pick(w, 0, 3, 6)}
		spent := *g
		if spent.until = g.until.Add(-l.Spec().AfterTick(report.Tick)); h.Timed() {
			report.Tick, report.Early = 0, max(1, h.Expires.Sub(w.Now)-1)
			spent.until = h.Expires.Add(-report.Early)
		}
		if until, ok := w.CheckSpent(h.Lease, report); ok {
			w.logf("spend %+v of %+v", report, *h)
			require(!h.Timed() || until >= spent.until, "the charge ends at %s", until.Sub(0))
			l.ApplySpent(h.Key, &h.Lease, report)
			spent.n, g.n = n, g.n-n
			w.grants = append(w.grants, spent)
		}
	case op == "settle" && w.Version >= 3:
		w.logf("settle %+v", *h)
		if h.Timed() {
			l.SettleLease(h.Key, h.Lease)
		} else if h.Window == l.Window() {
			l.Settle(h.Key, h.Charged)
		}
		w.WriteOff(h.Lease)
		h.Amount, h.Unreturned, g.until = 0, 0, min(g.until, w.Now+1)
	case op == "dry run" && w.Version >= 7:
		w.logf("dry run of %+v", *h)
		var dryRun ledger.DryRun
		before := w.limit.Status(w.key, w.Now)
		w.limit.AddAccount(w.key, 0)
		w.limit.CountHolder(w.key, nil)
		dryRun.Return(l, h.Key, *h, h.Lease)
		dryRun.RepayDebt(w.limit, w.key)
		dryRun.Rollback()
		after := w.limit.Status(w.key, w.Now)
		require(after == before, "got %+v, want %+v", after, before)
	}
	if h.Amount == 0 && (h.Unreturned == 0 || h.Expires <= w.Now) {
		w.Holders = slices.Delete(w.Holders, i, i+1)
	}
}

func (w *world) credit() {
	l, n, reset := w.limit, w.upTo(30), w.oneIn(3)
	if w.Version < 7 || l.Spec().Concurrent() {
		return
	}
	if w.oneIn(3) {
		w.owe()
	}
	c := l.Credit(w.key, n, reset, false)
	w.logf("credit %d to limit %d, reset %t: %+v", n, l.Serial(), reset, c)
	require(c.Left >= c.Before && c.Left <= c.Before+c.Credited && (reset || c.Credited <= n),
		"the credit has the wrong effect")
	w.output(c)
	w.recordCredit(l, w.key, c.Credited-c.Debt)
	if w.Version < 8 && w.Counts().Retired > 0 {
		w.legacyCredits += c.Credited - c.Debt
	}
}

func (w *world) owe() {
	l, before := w.limit, w.limit.Available(w.key, w.Now)
	n := min(w.upTo(40), l.Headroom(w.key, 1))
	if w.Version < 4 || l.Spec().Concurrent() || n == 0 {
		return
	}
	w.logf("owe %d to limit %d", n, l.Serial())
	l.AddDebt(w.key, n, w.openSession)
	got := l.Available(w.key, w.Now)
	require(got == max(0, before-n), "%d are available, and %d were before", got, before)
}

// override overrides or blocks the limit, for the key or for all keys.
func (w *world) override() {
	l, until := w.limit, pick(w, 0, w.Now.Add(w.limit.Spec().Per/2))
	req := ledger.OverrideRequest{Key: pick(w, "", w.key), Amount: 10 + w.upTo(60)}
	if w.oneIn(6) {
		req.Amount, req.Block, until = 0, true, w.Now.Add(l.Spec().Per/4)
	}
	target, err := l.WithOverride(req)
	if err != nil || w.Version < 7 && (req.Key != "" || req.Block) {
		return
	}
	w.logf("override limit %d until %s: %+v", l.Serial(), until.Sub(0), req)
	got := l.Spec
	if req.Key == "" {
		l.SetOverride(target, until)
	} else {
		old := w.settings.Get(req.Key)
		o := l.NewOverride(old.Override(l.Lineage()), req.Key, req.Amount, target.Burst, until)
		w.changeKey(req.Key, old.With(l.Lineage(), o))
		got = func() budget.Limit { return l.ForKey(req.Key) }
	}
	require(got().InForce() == req.Amount, "the effective limit is %+v", got())
}

// assign assigns the key to the plan or to none, and clears its overrides.
func (w *world) assign() {
	if len(w.Budget.Plans) == 0 {
		return
	}
	plan, want := "", w.limit.Spec().InForce()
	if w.settings.Get(w.key).Plan() == "" {
		plan, want = "pro", w.Budget.Plans[0].Limits[slices.Index(w.limits, w.limit)].Amount
	}
	w.logf("assign plan %q", plan)
	w.changeKey(w.key, keys.NewSettings(plan, nil, nil))
	got := w.limit.ForKey(w.key)
	require(got.InForce() == want || w.limit.Spec().Blocked,
		"the effective limit is %+v, want %d", got, want)
}

// administer upgrades the cluster, corrects its calendar, restores a backup, or resumes after that.
func (w *world) administer() {
	switch {
	case w.Version < 8 && w.oneIn(2):
		w.setVersion(max(w.Version+1, 6))
	case w.oneIn(2):
		leap, revision := pick(w, 0, 20*time.Second), w.calendar.Status(w.Now).Revision
		_, err := w.calendar.Correct(w.Now, revision, leap, 20*time.Second-leap)
		w.logf("correct the calendar, leap %s: %v", leap, err)
	case w.Origin != nil && !w.Origin.Resumed:
		w.logf("resume")
		resumed := *w.Origin
		resumed.Resumed, resumed.Removed = true, nil
		w.Origin, w.grants = &resumed, nil // the bound does not hold across a resume
		w.output(w.Resume(""))
	case w.Version >= 8:
		w.restoreBackup()
	}
}

// restoreBackup moves the budget to a new cluster, as the conversion of an old backup does. The key
// has some usage, credit or debt on each limit.
func (w *world) restoreBackup() {
	w.logf("restore a backup")
	var usage []budget.CarriedUsage
	var credits, debts []backup.Balance
	for i, l := range w.limits {
		st := l.Status(w.key, w.Now)
		b := backup.Balance{Budget: "b", Limit: i, Key: w.key, N: 1 + st.Limit.Amount/2,
			For: st.Limit.Per}
		if st.Limit.Align != "" {
			b.Window = st.Window
		}
		switch pick(w, "usage", "usage", "credit", "debt") {
		case "usage":
			usage = append(usage, budget.CarriedUsage{Limit: i, Key: w.key, Window: b.Window,
				Charges: []budget.CarriedCharge{{N: b.N, For: b.For}}})
		case "credit":
			credits = append(credits, b)
		default:
			debts = append(debts, b)
		}
	}
	b, removed := w.Budget, w.RemovedLimits()
	slices.SortFunc(removed, func(x, y ledger.Removed) int { return cmp.Compare(x.Metric, y.Metric) })
	w.Origin = &ledger.Origin{At: w.Now, Removed: removed, Timed: true, Staged: true, Restoring: true}
	w.Budget, w.Holders = budget.Budget{}, nil
	w.start()
	w.put(b)
	for range 2 { // an import can be repeated
		require(w.ImportUsage("b", usage), "the usage does not fit")
		w.ImportBalances(credits, debts,
			func(*ledger.Limit, string, budget.Labels) lease.SessionID { return w.openSession() })
	}
	w.Origin.Restoring = false
	w.keepCredits()
}

// checkReports verifies that the reports on an account agree with each other.
func (w *world) checkReports() {
	l, key, now := w.limit, w.key, w.Now
	st, idle := l.Summary(key, now)
	throttle, balance, available := l.Throttle(key, now), l.Balance(key, now), l.Available(key, now)
	closed, _ := l.ClosedStatus(now, nil)
	w.output(st, idle, throttle, balance, closed, w.Counts())
	require(available == st.Left && balance.Left == available &&
		throttle.Denies == (available == 0), "%d are available: %+v", available, w.outputs)
	require(throttle.Debt == 0 || st.Limit.Kind != budget.KindSliding ||
		st.Opens >= now.Add(st.Limit.Per), "a debt must delay the reset: %+v", st)
	if !st.Limit.Concurrent() && available == 0 {
		require(st.Opens > now, "an exhausted account needs a retry time: %+v", st)
		isIdle := st.Used == 0 && st.Debt >= st.Limit.Capacity() && !st.Limit.Blocked
		require(!isIdle || throttle.Reason != ledger.ReasonUsedUp || !st.Limit.Timed() ||
			throttle.Clears >= st.Limit.Per || st.Limit.Refills() && now.Add(throttle.Clears) >= st.Ends,
			"a repayment takes time: %+v of %+v", throttle, st)
	}
	require(st.Limit.Kind == budget.KindWindow || st.Left <= st.Limit.Bound()+w.legacyCredits,
		"got %+v", st)
	for _, use := range l.Usage([]string{key}, func(string) budget.Credits { return 0 }, now) {
		require(use.Spent == st.Used && use.Left == available, "got %+v, want %+v", use, st)
	}
	var visited, ranked budget.Credits
	for _, table := range l.Scanners(now) {
		table.Visit(0, table.Len(), now, func(k string) bool { return k == key },
			func(_ string, used, _ budget.Credits) { visited = used })
		table.Rank(0, table.Len(), now, func(k string, bound budget.Credits) bool {
			return k == key && bound >= st.Used
		}, func(_ string, used budget.Credits) { ranked = max(ranked, used) })
	}
	require(visited == ranked && (visited == st.Used || w.Counts().Retired > 0 && visited == 0),
		"scans find %d and %d used, want %d", visited, ranked, st.Used)
}

// checkRetry waits for the retry time of a denied ask, and verifies that it is then grantable.
func (w *world) checkRetry() {
	l, key, clock := w.limit, w.key, w.calendar.Status(w.Now)
	need := min(l.Available(key, w.Now)+w.upTo(10), l.ForKey(key).Bound())
	if _, hasDebt := l.Debts(key); hasDebt || l.Closed() || l.ForKey(key).Blocked || clock.Owed > 0 ||
		l.Available(key, w.Now) >= need {
		return
	}
	ask := lease.Ask{Need: need, Want: need, TTL: time.Second}
	denial, _ := l.DenialAt(key, nil, ask, w.Now)
	at := w.Now.Add(denial.RetryAfter)
	if l.Spec().Concurrent() { // holders poll for slots
		at = l.ReadyAt(key, need, w.Now)
	}
	if o := w.store.NextExpiring(); o != nil && o.Until() <= at {
		return
	}
	// Logs before version 8 replay without Rules.IdleCredits and Rules.InheritedRetries: a credited
	// or aligned limit that counts the charges of a retired one may report a time that is too early.
	legacy := w.Version < 8 && w.Counts().Retired > 0
	if legacy && w.Counts().Offsets > 0 {
		return
	}
	predicted, from := l.Available(key, at), w.Now
	w.advance(at)
	got := l.Available(key, at)
	require(got == predicted && (got >= need || legacy && l.Spec().Align != ""),
		"key %q needs %d of limit %d at %s, and has %d at the retry time %s; %d were predicted",
		key, need, l.Serial(), from.Sub(0), got, at.Sub(0), predicted)
}
