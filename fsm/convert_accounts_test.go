package fsm

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// upgradeAccounts upgrades a state to version 10, which converts its accounts.
func upgradeAccounts(s *State) {
	s.applyAt(s.t, upgradeTo(version10))
}

// TestConvertRandomStates compares random states of version 9 with their conversions.
func TestConvertRandomStates(t *testing.T) { convertRandomStates(t, 100) }

func convertRandomStates(t *testing.T, n uint64) {
	for seed := range testseed.Range(t, n) {
		h := randomV9History(seed)
		if problem := checkConversion(t, h.s, h.directRefund()...); problem != "" {
			t.Errorf("%s=%d: %s", testseed.Env, seed, problem)
		}
	}
}

// TestConvertStoredLogs converts the final states of a sample of the logs that releases wrote.
func TestConvertStoredLogs(t *testing.T) { convertStoredLogs(t, 8) }

// convertStoredLogs checks every nth log, after an upgrade to version 9.
func convertStoredLogs(t *testing.T, nth int) {
	files, err := filepath.Glob("testdata/version[1-9].gz")
	if err != nil || len(files) != int(version9) {
		t.Fatalf("got %v, %v, want the logs of versions 1 to 9", files, err)
	}
	for _, file := range files {
		for i, log := range strings.Split("\n"+gunzipFile(t, file), "\nlog ")[1:] {
			if i%nth != 0 {
				continue
			}
			name, entries, _ := strings.Cut(log, "\n")
			s := applyStoredLog(t, entries)
			s.applyAt(s.t, upgradeTo(version9))
			if s.version != version9 { // the log has opened no epoch
				continue
			}
			if problem := checkConversion(t, s); problem != "" {
				t.Errorf("%s, %s: %s", file, name, problem)
			}
		}
	}
}

func gunzipFile(t *testing.T, name string) string {
	packed, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// applyStoredLog returns the state after some lines of a log: see TestOldLogsAreReplayed.
func applyStoredLog(t *testing.T, lines string) *State {
	s := New(nil)
	for line := range strings.Lines(lines) {
		var index, term uint64
		var written []byte
		scanf(t, line, "%d %d %x", &index, &term, &written)
		e, err := DecodeEntry(written)
		if err != nil {
			t.Fatal(err)
		}
		dropUnloggable(s.version, e.Commands)
		s.Apply(index, term, e)
	}
	return s
}

// checkConversion converts a state of version 9, and returns the first difference from a copy that
// stays at that version, or "". The refunds are of direct decisions.
func checkConversion(t *testing.T, s *State, refunds ...Command) string {
	snapshot := snapshotOf(t, s)
	copyOfV9 := func() *State {
		c, err := Restore(bytes.NewReader(snapshot), nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	v9, replica := copyOfV9(), copyOfV9()
	v9.applyAt(v9.t) // an entry does background work, like that of the upgrade
	accounts := accountsToCompare(v9, len(refunds) > 0)
	refunds = append(refunds, returnEverything(s)...)
	upgradeAccounts(s)
	upgradeAccounts(replica)
	if err := Check(s); err != nil {
		return err.Error()
	}
	if s.Hash() != replica.Hash() {
		return "the conversion of a restored copy has another hash"
	}
	idle := conversion{v9, s, accounts}
	refunded := conversion{copyOfV9(), restored(t, s, nil), accounts}
	return cmp.Or(idle.compare("at the conversion", sameBalance), refunded.refund(refunds),
		idle.wait(replica))
}

// conversion is a state that stays at version 9, and its converted copy.
type conversion struct {
	v9, v10  *State
	accounts []convertedAccount
}

// convertedAccount identifies an account, and describes it before the conversion.
type convertedAccount struct {
	budget, key string
	limit       int
	before      LimitStatus
	leased      budget.Credits // the returnable credits of the limit
	// edited says that the budget has a retired limit of the metric.
	edited bool
	// losesRefunds says that a retired limit's charges may stay although they are refunded: if an
	// edit involved several limits of the metric, or if they are a fixed window's direct decisions.
	losesRefunds bool
}

func (a convertedAccount) status(s *State, t budget.Instant) LimitStatus {
	st, _ := s.budgetStatus(a.budget, a.key, 0, t)
	return st.Limits[a.limit]
}

// credited reports whether the limit had credits. Version 10 cancels charges for good, whereas
// version 9 takes a credit back when its lease is returned or its fixed window ends.
func (a convertedAccount) credited() bool { return a.before.CreditedAccounts > 0 }

func accountsToCompare(s *State, refundsDirect bool) (accounts []convertedAccount) {
	for _, name := range s.BudgetNames() {
		for i, l := range s.budgets[name].states {
			a := convertedAccount{budget: name, limit: i}
			for _, ls := range s.leases {
				if ls.Limit == l.Serial() {
					a.leased += ls.Amount
				}
			}
			others := 0
			for age := range min(s.last.Limit, 200) { // a restored cluster has large serial numbers
				other := s.ledger.Limit(s.last.Limit - age)
				if other == nil || other == l || other.Budget() != name ||
					other.Spec().Metric != l.Spec().Metric {
					continue
				}
				others++
				a.edited = a.edited || other.Retired()
				a.losesRefunds = a.losesRefunds || a.edited && others > 1 ||
					refundsDirect && other.Retired() && other.Spec().Independent()
			}
			keys := []string{""}
			if s.budgets[name].Keyed {
				keys = slices.Concat(l.UsedKeys(), historyKeys, []string{"unused"})
			}
			for _, a.key = range slices.Compact(slices.Sorted(slices.Values(keys))) {
				a.before = a.status(s, s.t)
				accounts = append(accounts, a)
			}
		}
	}
	return accounts
}

// sameBalance returns how an account differs from that of version 9, or "".
func sameBalance(_ convertedAccount, got, want LimitStatus) string {
	switch {
	case got.Limit.Blocked && !want.Limit.Blocked: // a block for all keys now outranks overrides
	case want.Limit.Refills() && want.Used+want.Debt == 0 && want.Left > 0 &&
		got.Left == want.Limit.Capacity(): // before version 9, a larger burst added no tokens
	case got.Left > want.Left:
		return "more left"
	case got.Left < want.Left:
		return "less left"
	case got.Debt > want.Debt:
		return "more debt"
	case got.Debt < want.Debt && got.Used+got.Debt < want.Used+want.Debt: // it may be usage now
		return "less debt"
	}
	return ""
}

// sameRefund is sameBalance after refunds.
func sameRefund(a convertedAccount, got, want LimitStatus) string {
	switch {
	// A token bucket now gets all unused credits of the limit that it has replaced.
	case (a.credited() || a.edited && want.Limit.Refills()) && got.Debt <= want.Debt &&
		want.Left <= got.Left &&
		got.Left <= max(want.Left, want.Limit.Capacity(), a.before.Left+a.leased):
	case a.losesRefunds && a.before.Left <= got.Left && got.Left <= want.Left &&
		got.Debt <= a.before.Debt:
	default:
		return sameBalance(a, got, want)
	}
	return ""
}

// compare returns the first difference in what keys have left or owe, or in the usage history.
func (c *conversion) compare(
	when string, differs func(a convertedAccount, got, want LimitStatus) string,
) string {
	for _, a := range c.accounts {
		want, got := a.status(c.v9, 0), a.status(c.v10, 0)
		if problem := differs(a, got, want); problem != "" {
			return a.describe(problem+" "+when, got, want)
		}
	}
	for _, name := range c.v9.BudgetNames() {
		want, _ := c.v9.Usage(UsageQuery{Budget: name, Sum: true, N: 100})
		got, _ := c.v10.Usage(UsageQuery{Budget: name, Sum: true, N: 100})
		if !reflect.DeepEqual(got, want) {
			return fmt.Sprintf("another history %s: got %+v, want %+v", when, got, want)
		}
	}
	return ""
}

func (a convertedAccount) describe(problem string, got, want LimitStatus) string {
	return fmt.Sprintf("%s: %s first-hit=%t: limit %d of %s, key %q:\n\tgot  %+v\n\twant %+v",
		problem, want.Limit.Kind, want.Limit.FirstHit, a.limit, a.budget, a.key, got, want)
}

// returnEverything returns commands that return all leases and cancel all open reservations.
func returnEverything(s *State) (commands []Command) {
	for _, id := range slices.Sorted(maps.Keys(s.sessions)) {
		for _, ls := range s.sessions[id].Leases {
			if ls.Amount > 0 {
				commands = append(commands, Command{Return: &Return{Session: id,
					Returns: []lease.Return{{Lease: ls.ID, Window: ls.Window, Amount: ls.Amount}}}})
			}
		}
	}
	for _, r := range s.reservations.open {
		commands = append(commands, Command{Settle: &Settle{ID: r.ID, Cancel: true}})
	}
	return commands
}

// refund applies commands to both states, and returns the first difference.
func (c *conversion) refund(commands []Command) string {
	for _, command := range commands {
		want, got := c.v9.applyAt(c.v9.t, command)[0], c.v10.applyAt(c.v9.t, command)[0]
		if got.Code != want.Code || !slices.Equal(got.Taken, want.Taken) {
			return fmt.Sprintf("another result of a refund: got %+v, want %+v", got, want)
		}
	}
	if err := Check(c.v10); err != nil {
		return "after the refunds: " + err.Error()
	}
	return c.compare("after the refunds", sameRefund)
}

// wait lets time pass in both states, and returns the first difference in what keys have left. It
// changes scratch, which is a copy of the converted state.
func (c *conversion) wait(scratch *State) string {
	start := c.v9.t
	// If open charges exceed a bucket's burst, those that end first now use up all of it.
	beyondBurst := make([]budget.Credits, len(c.accounts))
	for i, a := range c.accounts {
		if l := scratch.budgets[a.budget].states[a.limit]; l.Spec().Refills() {
			refund := l.Credit(a.key, budget.MaxAmount, false, true) // a status shows at most the burst
			beyondBurst[i] = max(0, refund.Credited-refund.Debt-a.before.Limit.Capacity())
		}
	}
	for d := 170 * time.Millisecond; d < 3*time.Hour; d = d * 9 / 4 {
		t := start.Add(d)
		earlier := make([]LimitStatus, len(c.accounts))
		for i, a := range c.accounts {
			earlier[i] = a.status(c.v9, t.Add(-2*time.Millisecond))
		}
		c.v9.applyAt(t)
		c.v10.applyAt(t)
		for i, a := range c.accounts {
			want, got := a.status(c.v9, t), a.status(c.v10, t)
			most := want.Left
			// An idle account now repays its debt, which version 9 postpones or forgives. An unused
			// bucket is full: see sameBalance.
			if a.credited() || a.before.Debt > 0 || want.Limit.Refills() && want.Used == 0 {
				most = max(most, want.Limit.Capacity())
			}
			switch {
			case got.Limit.Blocked && !want.Limit.Blocked:
			case want.Limit.Refills() && want.Limit.Burst != a.before.Limit.Burst:
				// An override has expired, and the versions have different rules for that edit.
			case got.Left > most:
				return a.describe("more left later", got, want) + fmt.Sprint(" after ", d)
			case want.Limit.FirstHit && got.Ends > t && got.Used <= a.before.Used+a.before.Debt:
				// The usage of a replaced limit is rounded up to the end of the key's window.
			case got.Left < min(want.Left, earlier[i].Left)-beyondBurst[i]-a.before.Debt:
				return a.describe("less left later", got, want) + fmt.Sprint(" after ", d)
			}
		}
	}
	if err := Check(c.v10); err != nil {
		return "later: " + err.Error()
	}
	return ""
}

// BenchmarkConvertAccounts measures the pause of an upgrade with a million accounts, each with one
// direct decision.
func BenchmarkConvertAccounts(b *testing.B) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		b.Run(string(kind), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				s := v9StateWithAccounts(b, kind, 1_000_000)
				b.StartTimer()
				upgradeAccounts(s)
			}
		})
	}
}

func v9StateWithAccounts(b *testing.B, kind budget.Kind, n int) *State {
	const batchItems = 250
	s := newState(upgradeTo(version9), Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b",
		Keyed: true, Limits: []budget.Limit{{Metric: "m", Kind: kind, Amount: 100, Per: time.Hour}}}}})
	opened := s.applyAt(0, Command{OpenSession: &OpenSession{Budget: "b", Parent: true}})[0]
	for i := range n / batchItems {
		batch := &direct.Batch{Serial: uint64(i + 1), Floor: uint64(i + 1), TTL: time.Second,
			Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}}}
		for j := range batchItems {
			batch.Items = direct.AppendItem(batch.Items,
				direct.Part{Key: "user-" + strconv.Itoa(i*batchItems+j), Cost: []budget.Credits{1}})
		}
		s.applyAt(s.t.Add(time.Millisecond), Command{Decide: batch})
	}
	if got := s.Counts().Accounts; got != n {
		b.Fatalf("got %d accounts, want %d", got, n)
	}
	return s
}

// v9History applies random commands to the budget "b" of a state of version 9.
type v9History struct {
	*rand.Rand
	s      *State
	budget budget.Budget // the latest definition that was accepted
	log    []Entry
	// batch is the latest batch of direct decisions, or nil.
	batch *direct.Batch
}

var historyKeys = []string{"k", "l"}

func oneOf[T any](h *v9History, values ...T) T { return values[h.IntN(len(values))] }

func newV9State() *State {
	start := time.Date(2026, 5, 31, 23, 58, 7, 0, time.UTC)
	s := newState(upgradeTo(version9))
	s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Wall: budget.CalendarOf(start),
		Commands: []Command{{Calendar: &SetCalendar{Leap: time.Duration(start.UnixNano())}}}})
	return s
}

func randomV9History(seed uint64) *v9History {
	h := &v9History{Rand: rand.New(rand.NewPCG(seed, 0)), s: newV9State()}
	h.budget = budget.Budget{Name: "b", Keyed: h.IntN(3) > 0, Limits: []budget.Limit{h.limit()},
		Weights: []budget.Weight{{Metric: "m", Cost: spend.Cost, Times: 1}},
		History: &budget.History{Hours: 2, Days: 2, Keys: 2}}
	h.apply(Command{PutBudget: &PutBudget{Budget: h.budget}})
	actions := []func(){h.acquire, h.acquire, h.acquire, h.acquire} // each history omits some others
	for _, action := range []func(){h.edit, h.edit, h.giveBack, h.reserve, h.settle, h.decide,
		h.overspend, h.credit, h.override, h.askForParts} {
		if h.IntN(3) > 0 {
			actions = append(actions, action, action)
		}
	}
	for range 3 + h.IntN(30) {
		oneOf(h, actions...)()
		pause := oneOf(h, 0, 0, 1, time.Millisecond, 300*time.Millisecond, time.Second, 4*time.Second,
			oneOf(h, 0, 15*time.Second, 70*time.Second))
		h.log = append(h.log, Entry{Stamp: h.s.t.Add(pause)})
		h.s.applyAt(h.s.t.Add(pause))
	}
	return h
}

func (h *v9History) apply(c Command) Result {
	h.log = append(h.log, Entry{Stamp: h.s.t, Commands: []Command{c}})
	return h.s.applyAt(h.s.t, c)[0]
}

func (h *v9History) amount() budget.Credits { return oneOf[budget.Credits](h, 1, 3, 10, 30, 60) }

func (h *v9History) key() string {
	if !h.budget.Keyed {
		return ""
	}
	return oneOf(h, historyKeys[0], oneOf(h, historyKeys...))
}

func (h *v9History) caller() OpenSession {
	if h.budget.Sharing == nil {
		return OpenSession{Budget: "b", Key: h.key()}
	}
	labels := budget.Labels{{Name: "key", Value: h.key()},
		{Name: "tenant", Value: oneOf(h, "x", "y")}}
	if !h.budget.Keyed {
		labels = labels[1:]
	}
	return OpenSession{Budget: "b", Labels: labels}
}

func (h *v9History) limit() budget.Limit {
	l := budget.Limit{Metric: "m", Kind: budget.KindWindow,
		Amount: oneOf[budget.Credits](h, 60, 100, 600),
		Per:    oneOf(h, 10*time.Second, time.Minute, 5*time.Minute)}
	switch h.IntN(9) {
	case 0:
		l.Per, l.Align = 0, oneOf(h, budget.AlignMinute, budget.AlignHour, budget.AlignMonth)
	case 1:
		l.FirstHit = true
	case 2, 3:
		l.Kind, l.Slots = budget.KindSliding, oneOf(h, 0, 1, 3)
	case 4, 5:
		l.Kind, l.Burst = budget.KindBucket, oneOf(h, 0, l.Amount/2, 4*l.Amount)
	case 6:
		l.Kind, l.Amount, l.Per, l.Burst = budget.KindBucket, 600, 10*time.Second, 1 // paced
	case 7:
		l.Kind = budget.KindSlots
	}
	return l
}

// edit changes the definition. The cluster rejects some combinations.
func (h *v9History) edit() {
	b := h.budget
	b.Limits, b.Plans = slices.Clone(b.Limits), nil
	i := h.IntN(len(b.Limits))
	switch h.IntN(9) {
	case 0, 1, 2:
		b.Limits[i] = h.limit()
	case 3:
		b.Limits = append(b.Limits[i:i+1], h.limit())
	case 4:
		b.Limits = b.Limits[i : i+1]
	case 5:
		b.Limits[i].Amount = oneOf[budget.Credits](h, 30, 100, 1000)
	case 6:
		b.Sharing = oneOf(h, nil, &budget.Sharing{By: "tenant"})
	case 7:
		h.apply(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
		if h.IntN(2) == 0 {
			return
		}
	}
	if b.Keyed {
		b.Plans = []budget.Plan{{Name: "pro", Limits: []budget.LimitAmount{h.limitAmount(b)}}}
	}
	if h.apply(Command{PutBudget: &PutBudget{Budget: b}}).Code == CodeDone {
		h.budget = b
	}
}

func (h *v9History) limitAmount(b budget.Budget) budget.LimitAmount {
	l := oneOf(h, b.Canonical().Limits...)
	return budget.LimitAmount{Metric: l.Metric, Per: l.Per, Kind: l.Kind,
		Amount: max(1, l.Amount*oneOf[budget.Credits](h, 1, 2, 8)/4)}
}

func (h *v9History) override() {
	a := h.limitAmount(h.budget)
	if h.budget.Keyed && h.IntN(3) == 0 {
		h.apply(Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyAll,
			Keys: []budget.KeySettings{{Key: h.key(), Plan: oneOf(h, "", "pro", "pro")}}}})
		return
	}
	h.apply(Command{SetLimit: &SetLimit{Budget: "b", Key: oneOf(h, "", h.key()), Metric: a.Metric,
		Per: a.Per, Kind: a.Kind, Amount: a.Amount, For: oneOf(h, 0, 2*time.Second, time.Minute)}})
}

// acquire opens a session, and asks for a timed or untimed lease of each limit.
func (h *v9History) acquire() {
	opened := h.apply(Command{OpenSession: new(h.caller())})
	r := &lease.Request{Session: opened.Session, Seq: 1, Revision: opened.Revision}
	want, ttl := h.amount(), oneOf(h, 0, time.Second, 10*time.Second)
	for i := range opened.Limits {
		r.Asks = append(r.Asks, lease.Ask{Limit: i, Need: 1, Want: want, Due: want, TTL: ttl})
	}
	h.apply(Command{Acquire: r})
}

// giveBack returns a part of each lease of a session, or reports it as spent.
func (h *v9History) giveBack() {
	if len(h.s.sessions) == 0 {
		return
	}
	c := &Return{Session: oneOf(h, slices.Sorted(maps.Keys(h.s.sessions))...), Close: h.IntN(4) == 0}
	for _, ls := range h.s.sessions[c.Session].Leases {
		n := (ls.Amount + 1) / 2
		report := lease.Spent{Lease: ls.ID, Window: ls.Window, Amount: n}
		if ls.Timed() {
			report.Early = max(1, ls.Expires.Sub(h.s.t))
		}
		if h.IntN(2) == 0 {
			c.Spent = append(c.Spent, report)
		} else {
			c.Returns = append(c.Returns, lease.Return{Lease: ls.ID, Window: ls.Window, Amount: n,
				Keep: oneOf(h, 0, ls.Amount-n)})
		}
	}
	h.apply(Command{Return: c})
}

func (h *v9History) reserve() {
	h.apply(Command{Reserve: &Reserve{ID: ReservationID{1, byte(len(h.log))}, Whom: h.caller(),
		Cost: []Cost{{Name: spend.Cost, N: h.amount()}}, Lifetime: oneOf(h, time.Minute, time.Hour),
		TTL: oneOf(h, 0, time.Second, 30*time.Second)}})
}

// settle settles a reservation, often with an overrun.
func (h *v9History) settle() {
	if len(h.s.reservations.open) == 0 {
		h.reserve()
	}
	if open := h.s.reservations.open; len(open) > 0 {
		h.apply(Command{Settle: &Settle{ID: oneOf(h, open...).ID,
			Used: []Cost{{Name: spend.Cost, N: h.amount() * oneOf[budget.Credits](h, 1, 10)}}}})
	}
}

func (h *v9History) decide() {
	opened := h.apply(Command{OpenSession: new(h.caller())})
	h.batch = &direct.Batch{Serial: 1, Floor: 1, TTL: oneOf(h, 250*time.Millisecond, 5*time.Second),
		Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}},
		Items: direct.AppendItem(nil,
			direct.Part{Cost: slices.Repeat([]budget.Credits{h.amount()}, len(opened.Limits))})}
	h.apply(Command{Decide: h.batch})
	if h.IntN(2) == 0 { // the client confirms the batch
		h.apply(Command{Decide: &direct.Batch{Sessions: h.batch.Sessions, Floor: 2}})
	}
}

// directRefund returns the command that refunds the latest direct decision, if there is one.
func (h *v9History) directRefund() []Command {
	if h.batch == nil {
		return nil
	}
	return []Command{{Decide: &direct.Batch{Sessions: h.batch.Sessions, Floor: 1,
		Unused: []direct.ItemID{{Serial: 1}}}}}
}

func (h *v9History) overspend() {
	c := h.caller()
	h.apply(Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: uint64(len(h.log)),
		Entries: []spend.Entry{{Account: spend.Account{Budget: c.Budget, Key: c.Key, Labels: c.Labels},
			Spent: h.amount() * oneOf[budget.Credits](h, 1, 10)}}}})
}

func (h *v9History) credit() {
	c := &Credit{ID: strconv.Itoa(len(h.log)), Budget: "b", Key: h.key(), Reset: h.IntN(3) == 0}
	if !c.Reset {
		c.Metric, c.Amount = "m", h.amount()
	}
	h.apply(Command{Credit: c})
}

// askForParts makes the budget regional if its limits allow that, and leases parts to a region.
func (h *v9History) askForParts() {
	b := h.budget
	b.Regional = budget.Regional{Survive: budget.MinSurvive, Percent: 50}
	if h.apply(Command{PutBudget: &PutBudget{Budget: b}}).Code != CodeDone {
		return
	}
	opened := h.apply(Command{OpenSession: new(h.caller())})
	r := &lease.Request{Session: opened.Session, Seq: 1, Revision: opened.Revision}
	for _, serial := range opened.Lives {
		r.Parts = append(r.Parts, lease.PartsAsk{Limit: serial, Need: 1, Want: h.amount()})
	}
	h.apply(Command{Acquire: r})
}
