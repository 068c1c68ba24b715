package fsm

import (
	"encoding/binary"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/test/tier"
)

// overrunBy returns the commands by which a key uses all 100 credits of a budget, and 50 more.
func overrunBy(id byte, name, key string) []Command {
	return []Command{withKey(key, reserveOf(id, name, 100)), settleOf(id, 150)}
}

// TestIdleDebtsAreRepaid: a debt becomes usage even if its key never comes back. The other tests of
// this file are about version 9, in which debts expire instead.
func TestIdleDebtsAreRepaid(t *testing.T) {
	for _, kind := range spendingKinds {
		r := replicasAt(t, LatestVersion, keyed(put("a", limitOfKind(kind, 100, time.Minute))))
		r.mustAt(t, 0, overrunBy(1, "a", "k")...)
		before := r.a.ledger.Counts().Owing
		r.at(t, sec(140))
		if after := r.a.ledger.Counts().Owing; before != 1 || after != 0 {
			t.Errorf("%s: got %d debts and then %d, want 1 and 0", kind, before, after)
		}
		r.mustAt(t, 140*time.Second, withKey("k", reserveOf(2, "a", 100)))
	}
}

// TestIdleDebtsExpire: a debt stayed until its key came back, which many keys never do. A key that
// came back a month later paid for it then.
func TestIdleDebtsExpire(t *testing.T) {
	for _, kind := range spendingKinds {
		limit := budget.Limit{Metric: "m", Amount: 100, Per: time.Minute, Kind: kind}
		r := replicasAt(t, version9, keyed(put("a", limit)))
		r.mustAt(t, 0, append(overrunBy(1, "a", "soon"), overrunBy(2, "a", "late")...)...)
		got := r.at(t, sec(110), withKey("soon", reserveOf(3, "a", 51)))[0]
		if got.Code != CodeDenied || got.Denial.Left != 50 || r.a.ledger.Counts().Debts != 1 {
			t.Errorf("%s: in the next period got %s with %d debts, want 50 left and 1 debt",
				kind, show(got), r.a.ledger.Counts().Debts)
		}
		if r.at(t, sec(140), upgradeTo(version9)); r.a.ledger.Counts().Debts != 0 {
			t.Errorf("%s: %d debts are left after an idle period", kind, r.a.ledger.Counts().Debts)
		}
		r.mustAt(t, 140*time.Second, withKey("late", reserveOf(4, "a", 100)))
	}
}

// TestDebtExpiresWithTheNextCalendarWindow: months differ in length.
func TestDebtExpiresWithTheNextCalendarWindow(t *testing.T) {
	const day = 24 * time.Hour
	june := budget.CalendarOf(time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC))
	r := replicasAt(t, version9, calendarCommand(SetCalendar{Leap: time.Duration(june)}),
		put("a", budget.Limit{Metric: "m", Amount: 100, Align: budget.AlignMonth}))
	r.mustAt(t, 0, overrunBy(1, "a", "")...)
	for owing, at := range []time.Duration{61*day - 1, 61 * day} {
		if r.mustAt(t, at, upgradeTo(version9)); r.a.ledger.Counts().Debts != 1-owing {
			t.Errorf("%d debts %s after the first of June, want %d", r.a.ledger.Counts().Debts, at, 1-owing)
		}
	}
}

// TestDebtExpiryIsBoundedPerEntry: an entry drops few debts, and the rest are not charged.
func TestDebtExpiryIsBoundedPerEntry(t *testing.T) {
	r := replicasAt(t, version9, keyed(put("a", hourly(100))))
	r.a.bounds.expired = 2
	for id := range byte(5) {
		r.mustAt(t, 0, overrunBy(id, "a", strconv.Itoa(int(id)))...)
	}
	if r.mustAt(t, 2*time.Hour, withKey("4", reserveOf(9, "a", 100))); r.a.ledger.Counts().Debts != 2 {
		t.Errorf("%d of 5 debts are left, want 2", r.a.ledger.Counts().Debts)
	}
}

// TestOldDebtsExpireAfterTheUpgrade: a debt from version 6 is kept, and expires like a new one.
func TestOldDebtsExpireAfterTheUpgrade(t *testing.T) {
	r := replicasAt(t, version6, put("a", hourly(100)))
	r.mustAt(t, 0, overrunBy(1, "a", "")...)
	for _, step := range []struct {
		at    time.Duration
		owing int
	}{{10 * time.Hour, 1}, {12*time.Hour - 1, 1}, {12 * time.Hour, 0}} {
		if r.mustAt(t, step.at, upgradeTo(version9)); r.a.ledger.Counts().Debts != step.owing {
			t.Errorf("%d debts at %s, want %d", r.a.ledger.Counts().Debts, step.at, step.owing)
		}
	}
}

// TestManyDebtsMakeNoOverrunFree: once 100,000 accounts were in debt, no other overrun was charged,
// in any budget.
func TestManyDebtsMakeNoOverrunFree(t *testing.T) {
	tier.Long(t)
	s := newState(upgradeTo(version9), keyed(put("k", hourly(100))), put("a", hourly(100)))
	for i := range uint64(ledger.MaxLegacyDebts + 1) {
		c := overrunBy(0, "k", strconv.FormatUint(i, 10))
		binary.BigEndian.PutUint64(c[0].Reserve.ID[8:], i)
		c[1].Settle.ID = c[0].Reserve.ID
		s.applyAt(0, c...)
	}
	s.applyAt(0, reserveOf(1, "a", 1), settleOf(1, 100))
	if got := s.applyAt(0, reserveOf(2, "a", 1))[0]; got.Code != CodeDenied {
		t.Errorf("got %s after another budget was used up by an overrun", show(got))
	}
	last := withKey(strconv.Itoa(ledger.MaxLegacyDebts), reserveOf(3, "k", 51))
	if got := s.applyAt(sec(3600), last)[0]; got.Code != CodeDenied {
		t.Errorf("got %s for the last key, which owes 50", show(got))
	}
}

// TestFullDebtTableRefusesOnlyItsFiller: the limit with the debts takes no new reservations, and
// its open ones are still charged. Other limits go on.
func TestFullDebtTableRefusesOnlyItsFiller(t *testing.T) {
	r := replicasAt(t, version9, keyed(put("k", hourly(100))), keyed(put("b", hourly(100))),
		withKey("open", reserveOf(9, "k", 100)))
	r.a.bounds.debts = 6
	for id := range byte(3) {
		r.mustAt(t, 0, overrunBy(id, "k", strconv.Itoa(int(id)))...)
	}
	next := withKey("next", reserveOf(4, "k", 1))
	if got := r.at(t, 0, next)[0]; got.Code != CodeFull {
		t.Errorf("got %s, want it refused as full", show(got))
	}
	r.mustAt(t, 0, append(overrunBy(5, "b", "x"), settleOf(9, 150))...)
	if r.a.ledger.Counts().Debts != 5 {
		t.Errorf("%d debts, want 5", r.a.ledger.Counts().Debts)
	}
	r.mustAt(t, 2*time.Hour, next)
}
