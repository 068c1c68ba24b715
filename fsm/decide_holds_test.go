package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// holdRun is a client of the keyed budget "b". Every entry is followed by a snapshot and a restore.
type holdRun struct {
	*recoveryRun
	session lease.SessionID
	serial  uint64
}

// newHoldRun returns a run whose trace the checker must accept.
func newHoldRun(t *testing.T, limits ...budget.Limit) *holdRun {
	sink, check := checkedTrace(t)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Errorf("trace: %v", err)
		}
	})
	return openHoldRun(newLedgerRun(t, recoveryDate, sink), limits...)
}

func openHoldRun(r *recoveryRun, limits ...budget.Limit) *holdRun {
	r.must(keyed(put("b", limits...)))
	return &holdRun{recoveryRun: r, session: r.do(parentOn("b")).Session}
}

func slotsOf(n budget.Credits) budget.Limit {
	return budget.Limit{Metric: "slots", Kind: budget.KindSlots, Amount: n, Per: 10 * time.Second}
}

func costM(n budget.Credits) []Cost { return []Cost{{Name: "m", N: n}} }

func holdOf(id byte, cost []Cost) direct.Hold {
	return direct.Hold{ID: direct.ID{id}, Cost: cost, Lifetime: 10 * time.Second}
}

// batch returns the next batch, with one item.
func (r *holdRun) batch(part direct.Part, holds ...direct.Hold) *direct.Batch {
	r.serial++
	return &direct.Batch{Serial: r.serial, TTL: time.Second, Holds: holds,
		Sessions: []direct.Session{{ID: r.session, Revision: r.s.budgets["b"].hierarchy.revision}},
		Items:    direct.AppendItem(nil, part)}
}

func (r *holdRun) want(verdict direct.Verdict, b *direct.Batch) {
	r.Helper()
	res := r.do(Command{Decide: b})
	if answers := answersIn(&res); len(answers) == 0 || answers[len(answers)-1].Verdict != verdict {
		r.Fatalf("at %s: got %s, want the verdict %d", time.Duration(r.now), show(res), verdict)
	}
}

// update applies updates twice, as after a lost response, and returns the renewals' results.
func (r *holdRun) update(u direct.Updates) []time.Duration {
	r.Helper()
	r.must(Command{Decide: &direct.Batch{Updates: &u}})
	res := r.do(Command{Decide: &direct.Batch{Updates: &u}})
	if !res.Holds {
		r.Fatalf("got %s, which acknowledges no update", show(res))
	}
	return res.Renewed
}

func (r *holdRun) settle(id byte, used []Cost, cancel bool) {
	r.Helper()
	r.update(direct.Updates{
		Settlements: []direct.Settlement{{ID: direct.ID{id}, Used: used, Cancel: cancel}}})
}

func (r *holdRun) wantRenewed(id byte, want time.Duration) {
	r.Helper()
	if got := r.update(direct.Updates{Renewals: []direct.ID{{id}}}); got[0] != want {
		r.Fatalf("at %s: renewed for %s, want %s", time.Duration(r.now), got[0], want)
	}
}

// wantAccount checks what key "k" has left of the first limit, and its reported usage.
func (r *holdRun) wantAccount(left, usage budget.Credits) {
	r.Helper()
	var used budget.Credits
	rows, _ := r.s.Usage(UsageQuery{Budget: "b", N: 10})
	for _, row := range rows {
		used += row.Used
	}
	if got := r.available("k")[0]; got != left || used != usage {
		r.Errorf("got %d left and a usage of %d, want %d and %d", got, used, left, usage)
	}
}

// A hold of 6 credits out of 10 ends in each possible way.
func TestHoldsAreSettled(t *testing.T) {
	for name, test := range map[string]struct {
		end         func(r *holdRun, b *direct.Batch)
		left, usage budget.Credits
	}{
		"refund":      {func(r *holdRun, _ *direct.Batch) { r.settle(1, costM(2), false) }, 8, 2},
		"as reserved": {func(r *holdRun, _ *direct.Batch) { r.settle(1, nil, false) }, 4, 6},
		"overrun":     {func(r *holdRun, _ *direct.Batch) { r.settle(1, costM(9), false) }, 1, 9},
		"cancelled":   {func(r *holdRun, _ *direct.Batch) { r.settle(1, nil, true) }, 10, 0},
		"unused": {func(r *holdRun, b *direct.Batch) {
			r.must(Command{Decide: &direct.Batch{Sessions: b.Sessions,
				Unused: []direct.ItemID{{Serial: b.Serial}}}})
		}, 10, 0},
		"retried after its settlement": {func(r *holdRun, b *direct.Batch) {
			r.settle(1, costM(2), false)
			r.want(direct.Granted, b)
		}, 8, 2},
		"expired": {func(r *holdRun, _ *direct.Batch) {
			r.now += sec(10)
			r.settle(1, nil, true)
		}, 4, 0},
		"late overrun": {func(r *holdRun, _ *direct.Batch) {
			r.now += sec(10)
			r.settle(1, costM(9), false)
		}, 1, 9},
		"after its session": {func(r *holdRun, _ *direct.Batch) {
			r.must(Command{Return: &Return{Session: r.session, Close: true}})
			r.settle(1, costM(2), false)
		}, 8, 2},
	} {
		for _, kind := range spendingKinds {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				r := newHoldRun(t, budget.Limit{Metric: "m", Kind: kind, Amount: 10, Per: time.Hour})
				b := r.batch(keyCost("k", 6), holdOf(1, costM(6)))
				r.want(direct.Granted, b)
				r.want(direct.Granted, b)
				r.want(direct.Denied, r.batch(keyCost("k", 5), holdOf(2, costM(5))))
				test.end(r, b)
				r.wantAccount(test.left, test.usage)
				if n := len(r.s.reservations.byID); n != 0 {
					t.Errorf("the table has %d reservations, want 0", n)
				}
			})
		}
	}
}

// A hold was charged to the key of the batch's last item with labels, or was invalid without one.
func TestHoldIsChargedToItsOwnKey(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	h := holdOf(1, costM(6))
	h.Item = 1
	b := r.batch(keyCost(direct.EncodeLabels(budget.Labels{{Name: "key", Value: "other"}}), 1), h)
	b.Items = direct.AppendItem(b.Items, keyCost("k", 6))
	r.want(direct.Granted, b)
	r.wantAccount(4, 7)
}

// A client repeats a refund until it is acknowledged. That cancelled a later hold with the same ID.
func TestRepeatedRefundSparesTheNextHold(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	h := holdOf(1, costM(6))
	h.Named, h.Nonce = true, 1
	r.want(direct.Granted, r.batch(keyCost("k", 6), h))
	h.Nonce = 2
	again := r.batch(keyCost("k", 6), h)
	again.Unused = []direct.ItemID{{Serial: 1}}
	r.want(direct.Granted, again)
	r.want(direct.Granted, again)
	r.wantAccount(4, 6)
}

// An agent that had lost its caller cancelled the hold of a retry that another had admitted.
func TestAbandonedHoldBelongsToItsRetry(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	abandon := func(nonce uint64) {
		r.update(direct.Updates{
			Settlements: []direct.Settlement{{ID: direct.ID{1}, Cancel: true, Nonce: nonce}}})
	}
	h := holdOf(1, costM(6))
	h.Named, h.Nonce = true, 1
	r.want(direct.Granted, r.batch(keyCost("k", 6), h))
	h.Nonce = 2
	r.want(direct.Repeated, r.batch(keyCost("k", 6), h))
	abandon(1)
	r.wantAccount(4, 6)
	abandon(2)
	r.wantAccount(10, 0)
}

// A retry took over only the first hold of its item, so the refund cancelled the others.
func TestRetryTakesOverAllHoldsOfItsItem(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	attempt := func(nonce uint64) *direct.Batch {
		first, second := holdOf(1, costM(6)), holdOf(2, costM(6))
		first.Named, first.Nonce = true, nonce
		second.Named, second.Nonce, second.Part = true, nonce, 1
		b := r.batch(keyCost("k", 6), first, second)
		b.Items = direct.AppendItem(nil, keyCost("other", 6), keyCost("k", 6))
		return b
	}
	r.want(direct.Granted, attempt(1))
	r.want(direct.Repeated, attempt(2))
	refund := r.batch(keyCost("k", 1))
	refund.Unused = []direct.ItemID{{Serial: 1}}
	r.want(direct.Granted, refund)
	r.wantAccount(3, 13)
}

func TestItemWithAFailedHoldIsNotCharged(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	same := holdOf(1, costM(2))
	same.Part = 1
	b := r.batch(keyCost("k", 1), holdOf(1, costM(2)), same)
	b.Items = direct.AppendItem(nil, keyCost("k", 2), keyCost("k", 2), keyCost("k", 1))
	r.want(direct.Invalid, b)
	r.wantAccount(10, 0)
}

// Reserve superseded a hold with its ID, and then removed it from the table a second time.
func TestReserveDoesNotTakeOverAHold(t *testing.T) {
	r := newHoldRun(t, budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 9, Per: time.Hour})
	r.want(direct.Granted, r.batch(keyCost("k", 1), holdOf(1, costM(1))))
	r.now += sec(2)
	c := reserveOf(1, "b", 1)
	c.Reserve.Whom.Key, c.Reserve.Lifetime, c.Reserve.Seq = "k", 10*time.Second, 1
	if res := r.do(c); res.Code != CodeInvalid {
		t.Errorf("got %s, want invalid", show(res))
	}
}

// One slot is held at 0s and renewed at 8s, so it lasts until 18s unless something ends it.
func TestHeldSlots(t *testing.T) {
	const period = 10 * time.Second
	edit := func(limits ...budget.Limit) func(*holdRun) {
		return func(r *holdRun) { r.must(keyed(put("b", limits...))) }
	}
	shorter := slotsOf(1)
	shorter.Per = time.Second
	for name, test := range map[string]struct {
		event   func(*holdRun)
		renewed time.Duration
		next    direct.Verdict
	}{
		"beyond its lifetime": {func(r *holdRun) { r.now = sec(17) }, period, direct.Denied},
		"expired":             {func(r *holdRun) { r.now = sec(18) }, 0, direct.Granted},
		"released":            {func(r *holdRun) { r.settle(1, nil, false) }, 0, direct.Granted},
		"raised":              {edit(slotsOf(2)), period, direct.Granted},
		"shorter period":      {edit(shorter), period, direct.Denied},
		"created again": {func(r *holdRun) {
			r.must(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
			r.wantRenewed(1, 0)
			edit(slotsOf(1))(r)
		}, period, direct.Denied},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHoldRun(t, slotsOf(1))
			r.want(direct.NeedsLease, r.batch(keyCost("k", 1)))
			r.want(direct.Granted, r.batch(keyCost("k", 1), holdOf(1, nil)))
			r.now = sec(8)
			r.wantRenewed(1, period)
			test.event(r)
			r.wantRenewed(1, test.renewed)
			r.want(test.next, r.batch(keyCost("k", 1), holdOf(2, nil)))
		})
	}
}

// A hold without a cost leaves the rate limits to its item.
func TestHoldOfSlotsAndARate(t *testing.T) {
	for left, cost := range map[budget.Credits][]Cost{4: nil, 10: costM(6)} {
		r := newHoldRun(t, hourly(10), slotsOf(1))
		r.want(direct.Granted, r.batch(keyCost("k", 6, 1), holdOf(1, cost)))
		r.want(direct.Denied, r.batch(keyCost("k", 1, 1), holdOf(2, nil)))
		r.wantRenewed(1, 10*time.Second)
		r.settle(1, nil, true)
		r.wantAccount(left, 10-left)
		r.want(direct.Granted, r.batch(keyCost("k", 1, 1), holdOf(2, nil)))
	}
}

func TestHoldOutlivesEditsAndBackups(t *testing.T) {
	daily := budget.Limit{Metric: "m", Amount: 10, Per: 24 * time.Hour}
	for name, event := range map[string]func(r *holdRun){
		"another period": func(r *holdRun) { r.must(keyed(put("b", daily))) },
		"created again": func(r *holdRun) {
			r.must(Command{DeleteBudget: &DeleteBudget{Name: "b"}}, keyed(put("b", hourly(10))))
		},
		"backup": func(r *holdRun) {
			old := r.recoveryRun
			r.recoveryRun = newLedgerRun(r.TB, recoveryDate, nil)
			r.restoreFrom(old)
			r.must(resumeUsage)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHoldRun(t, hourly(10))
			r.want(direct.Granted, r.batch(keyCost("k", 6), holdOf(1, costM(6))))
			event(r)
			r.wantAccount(4, 6)
			r.settle(1, costM(9), false)
			r.wantAccount(1, 9)
		})
	}
}

// The records arrive 30 minutes into an hour with 100 credits.
func TestRecordsAreChargedOnce(t *testing.T) {
	const minute = time.Minute
	for name, test := range map[string]struct {
		kind        budget.Kind
		record      direct.Record
		left, usage budget.Credits
	}{
		"now":          {budget.KindWindow, direct.Record{}, 60, 40},
		"overrun":      {budget.KindWindow, direct.Record{Reserved: costM(30)}, 90, 10},
		"covered":      {budget.KindWindow, direct.Record{Reserved: costM(50)}, 100, 0},
		"last window":  {budget.KindWindow, direct.Record{Age: 31 * minute}, 100, 40},
		"both windows": {budget.KindWindow, direct.Record{Span: 120 * minute}, 90, 40},
		"ended earlier": {budget.KindWindow, direct.Record{Age: 20 * minute, Span: 40 * minute},
			90, 40},
		"sliding":           {budget.KindSliding, direct.Record{Age: 31 * minute}, 60, 40},
		"sliding, long ago": {budget.KindSliding, direct.Record{Age: 61 * minute}, 100, 40},
		"bucket":            {budget.KindBucket, direct.Record{Span: 120 * minute}, 80, 40},
		"unknown budget":    {budget.KindWindow, direct.Record{Budget: "other"}, 100, 0},
		"invalid amount":    {budget.KindWindow, direct.Record{Amount: -1}, 100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHoldRun(t, budget.Limit{Metric: "m", Kind: test.kind, Amount: 100, Per: time.Hour})
			r.now = sec(1800)
			c := test.record
			c.ID, c.Key, c.Used = direct.ID{1}, []byte("k"), costM(40)
			if c.Budget == "" {
				c.Budget = "b"
			}
			r.update(direct.Updates{Records: []direct.Record{c}})
			r.wantAccount(test.left, test.usage)
		})
	}
}

// A client had to drop a record after nine minutes without a response, lest it count twice.
func TestRecordsOfAClientAreRememberedForADay(t *testing.T) {
	r := newHoldRun(t, hourly(100))
	send := func(client byte, seqs ...uint64) {
		var u direct.Updates
		for _, seq := range seqs {
			u.Records = append(u.Records, direct.Record{ID: direct.ID{client}, Seq: seq, Budget: "b",
				Key: []byte("k"), Used: costM(10)})
		}
		r.update(u)
	}
	send(1, 1, 2, 3)
	send(1, 1, 2) // an earlier request that was delayed
	r.s.bounds.reservations = recordShare
	send(2, 1)
	r.wantAccount(60, 40)
	for range ReservationMemory/time.Minute + 1 {
		r.wait(time.Minute)
	}
	send(1, 3, 4)
	r.wantAccount(50, 50)
	if n := len(r.s.reservations.byID); n != 1 {
		t.Errorf("the table has %d entries, want only that of the first client", n)
	}
}

// A record that the table had no room to remember was charged again by each retry.
func TestRecordThatCannotBeRememberedIsDropped(t *testing.T) {
	r := newHoldRun(t, hourly(10))
	r.want(direct.Granted, r.batch(keyCost("k", 1), holdOf(1, costM(1))))
	r.s.bounds.reservations = 1
	r.update(direct.Updates{
		Records: []direct.Record{{ID: direct.ID{2}, Budget: "b", Key: []byte("k"), Used: costM(2)}}})
	r.wantAccount(9, 1)
}

func TestVersion9IgnoresHoldsAndUpdates(t *testing.T) {
	for verdict, l := range map[direct.Verdict]budget.Limit{
		direct.Granted: hourly(10), direct.NeedsLease: slotsOf(1)} {
		r := openHoldRun(newRecoveryRunAt(t, version9, recoveryDate, nil), l)
		c := Command{Decide: r.batch(keyCost("k", 1), holdOf(1, nil))}
		c.Decide.Updates = &direct.Updates{Renewals: []direct.ID{{1}}}
		fsmOf(r.s).PrepareProposal(c)
		if res := r.do(c); res.Holds || answersIn(&res)[0].Verdict != verdict {
			t.Errorf("got %s and holds %t, want the verdict %d without", show(res), res.Holds, verdict)
		}
	}
}

// The log omits withdrawals, so a batch of nothing else was invalid there, and they were lost.
func TestWithdrawalsBypassTheLog(t *testing.T) {
	for _, v := range []Version{version9, version10} {
		c := Command{Decide: &direct.Batch{Withdrawn: []direct.Ticket{direct.NewTicket(1)}}}
		res, answered := fsmOf(newState(upgradeTo(v))).PrepareProposal(c)
		if !answered || res.Code != CodeDone {
			t.Errorf("version %d: got %s, %t, want done", v, show(res), answered)
		}
	}
}

// The client's trace omits held costs, so the checker must find an excess among the reservations.
func TestCheckerCountsHeldCosts(t *testing.T) {
	for _, test := range []struct {
		limit budget.Limit
		cost  []Cost
	}{{hourly(2), costM(1)}, {slotsOf(2), nil}} {
		sink, check := checkedTrace(t)
		r := openHoldRun(newLedgerRun(t, recoveryDate, func(e trace.Event) {
			if e.Kind == trace.KindGrant && e.Key == "second" {
				e.Key, e.Amount = "k", 2
			}
			sink(e)
		}), test.limit)
		r.want(direct.Granted, r.batch(keyCost("k", 1), holdOf(1, test.cost)))
		for test.cost == nil && r.now < sec(24) { // the excess begins after the traced deadline
			r.now += sec(8)
			r.wantRenewed(1, 10*time.Second)
		}
		r.want(direct.Granted, r.batch(keyCost("second", 1), holdOf(2, test.cost)))
		if check() == nil {
			t.Errorf("%s: the checker accepts 3 held credits of 2", test.limit.Metric)
		}
	}
}

// waitingBatch returns a batch whose only item waits under a ticket.
func (l *leaderTest) waitingBatch(id, ticket lease.SessionID, parts ...direct.Part) *direct.Batch {
	b := l.nextBatch(id)
	b.Items, b.TTL = direct.AppendItem(nil, parts...), time.Millisecond
	b.Waits = []direct.Wait{{Ticket: ticket, Wait: time.Minute, Waited: time.Duration(l.now)}}
	return b
}

// Key k has used its bucket of 10 a second, and a ticket waits for 5 credits in two parts.
func TestTicketKeepsItsPlace(t *testing.T) {
	for _, withdraw := range []bool{false, true} {
		l := newLeaderTest(t, keyedBelow(perSecond(budget.KindBucket, 10), hourly(20))...)
		parent, ticket := l.openParentSession(), direct.NewTicket(1)
		parts := []direct.Part{keyCost("k", 3, 3), keyCost("k", 2, 2)}
		l.wantBatch(l.nextBatch(parent, keyCost("k", 10, 10)), direct.Granted)
		l.wantBatch(l.waitingBatch(parent, ticket, parts...), direct.Denied)
		l.now += sec(1) / 4
		if withdraw {
			l.Waitlist().RecordBatch(&direct.Batch{Withdrawn: []direct.Ticket{ticket}}, &Result{})
			l.wantBatch(l.nextBatch(parent, keyCost("k", 1, 1)), direct.Granted)
			continue
		}
		l.wantBatch(l.nextBatch(parent, keyCost("k", 1, 1)), direct.Denied)
		for l.notices = (Notice{}); !slices.Contains(l.notices.Again, ticket); l.now += sec(1) / 100 {
			if l.Waitlist().Tell(0); l.now > sec(1) {
				t.Fatal("the ticket was not notified")
			}
		}
		l.wantBatch(l.waitingBatch(parent, ticket, parts...), direct.Granted)
		if l.Waitlist().queues.Waiting() {
			t.Error("the ticket still waits after its grant")
		}
	}
}

func TestTicketOfAnExhaustedKeyHoldsUpNoOtherKey(t *testing.T) {
	l := newLeaderTest(t, keyedBelow(hourly(5), hourly(10))...)
	parent := l.openParentSession()
	l.wantBatch(l.nextBatch(parent, keyCost("k", 5, 5)), direct.Granted)
	l.wantBatch(l.waitingBatch(parent, direct.NewTicket(1), keyCost("k", 5, 5)), direct.Denied)
	l.wantBatch(l.nextBatch(parent, keyCost("other", 5, 5)), direct.Granted)
}
