package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// Every valid batch survives the log and a snapshot. The key of a record was a text string, so one
// that was not UTF-8 stopped every replica.
func FuzzBatchText(f *testing.F) {
	labels := func(value string) string {
		return direct.EncodeLabels(budget.Labels{{Name: "key", Value: value}})
	}
	for _, key := range []string{"k", "\xff", labels(strings.Repeat("a", 128)), labels("\xff")} {
		f.Add("b", key, "m")
	}
	f.Add("\xff", "k", "m")
	f.Add("b", "k", "\xff")
	f.Fuzz(func(t *testing.T, name, key, metric string) {
		r := newHoldRun(t, hourly(10))
		cost := []Cost{{Name: metric, N: 1}}
		b := r.batch(keyCost(key, 1), holdOf(1, cost))
		b.Updates = &direct.Updates{Settlements: []direct.Settlement{{ID: direct.ID{2}, Used: cost}},
			Records: []direct.Record{{ID: direct.ID{3}, Budget: name, Key: []byte(key), Used: cost}}}
		if b.Validate() != nil {
			return
		}
		data, err := EncodeEntry(Entry{Epoch: 1, Commands: []Command{{Decide: b}}})
		if err != nil {
			t.Fatal(err)
		}
		e, err := DecodeEntry(data)
		if err != nil {
			t.Fatal(err)
		}
		r.must(e.Commands...)
	})
}

// record reports n credits of key "k" in budget "b".
func (r *holdRun) record(n budget.Credits, c direct.Record) {
	r.Helper()
	r.serial++
	c.ID, c.Budget, c.Key, c.Used = direct.ID{0, byte(r.serial)}, "b", []byte("k"), costM(n)
	r.update(direct.Updates{Records: []direct.Record{c}})
}

// wantHistory compares the history with rows such as "14T22 k 5+3": 5 are used, and 3 uncertain.
func (r *holdRun) wantHistory(by UsagePeriod, want ...string) {
	r.Helper()
	var got []string
	rows, _ := r.s.Usage(UsageQuery{Budget: "b", By: by, N: 100})
	for _, row := range rows {
		got = append(got,
			fmt.Sprint(row.Start.Format("02T15 "), row.Key, " ", row.Used, "+", row.Uncertain))
	}
	if !slices.Equal(got, want) {
		r.Errorf("got the history %q, want %q", got, want)
	}
}

// restoreBackup continues in a new cluster.
func (r *holdRun) restoreBackup() {
	old := r.recoveryRun
	r.recoveryRun = newLedgerRun(r.TB, recoveryDate, nil)
	r.restoreFrom(old)
	r.must(resumeUsage)
}

// Usage from before midnight was billed in the month of its delivery.
func TestRecordCountsAtTheTimeOfItsUse(t *testing.T) {
	r := openHoldRun(newLedgerRun(t, time.Date(2027, 2, 1, 1, 5, 0, 0, time.UTC), nil), hourly(100))
	r.record(90, direct.Record{Age: 55 * time.Minute, Span: 90 * time.Minute})
	r.wantHistory(ByHour, "31T22 k 20+0", "31T23 k 60+0", "01T00 k 10+0")
	r.wantHistory(ByDay, "31T00 k 80+0", "01T00 k 10+0")
	r.record(40, direct.Record{Span: budget.MaxPer})
	r.wantHistory(ByDay, "31T00 k 120+0", "01T00 k 10+0")
}

// A record of 40 credits covers the last 20 minutes, and the account has begun anew 5 minutes ago.
func TestRecordIsChargedSinceTheAccountBegan(t *testing.T) {
	reset := func(r *holdRun) {
		r.must(Command{Credit: &Credit{ID: "a", Budget: "b", Key: "k", Reset: true}})
	}
	for name, test := range map[string]struct {
		firstHit    bool
		begin       func(*holdRun)
		left, usage budget.Credits
	}{
		"first hit":        {true, func(r *holdRun) { r.take("k", 1, time.Second) }, 89, 41},
		"no first hit":     {true, func(*holdRun) {}, 60, 40},
		"reset":            {false, reset, 90, 40},
		"reset and backup": {false, func(r *holdRun) { reset(r); r.restoreBackup() }, 90, 40},
	} {
		t.Run(name, func(t *testing.T) {
			l := hourly(100)
			l.FirstHit = test.firstHit
			r := newHoldRun(t, l)
			r.wait(30 * time.Minute)
			test.begin(r)
			r.wait(5 * time.Minute)
			r.record(40, direct.Record{Span: 20 * time.Minute})
			r.wantAccount(test.left, test.usage)
		})
	}
}

// A record was dropped if its key or amount no longer fitted the budget.
func TestRecordOutlivesAnEdit(t *testing.T) {
	r := newHoldRun(t, budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: time.Hour})
	r.record(40, direct.Record{Amount: 50})
	r.wantAccount(60, 40)
	r.must(put("b", hourly(100)))
	r.record(5, direct.Record{})
	day := recoveryDate.Format("02T00 ")
	r.wantHistory(ByDay, day+"k 40+0", day+" 5+0")
}

// An expired hold was billed as reserved, and its settlement was dropped.
func TestExpiredHoldIsUncertainUntilItIsSettled(t *testing.T) {
	for _, named := range []bool{false, true} {
		r := newHoldRun(t, hourly(100))
		h := holdOf(1, costM(6))
		h.Named = named
		r.want(direct.Granted, r.batch(keyCost("k", 6), h))
		r.wait(time.Hour)
		r.wantRenewed(1, 0)
		r.restoreBackup()
		hour := recoveryDate.Format("02T15 ")
		r.wantHistory(ByHour, hour+"k 0+6")
		r.settle(1, costM(60), false)
		r.wantHistory(ByHour, hour+"k 60+0")
		r.wantAccount(46, 60)
	}
}

// An expired hold is kept for a day, but its ID must not admit requests for that long.
func TestExpiredNamedHoldIsRepeatedBriefly(t *testing.T) {
	r := newHoldRun(t, hourly(100))
	h := holdOf(1, costM(6))
	h.Named = true
	r.want(direct.Granted, r.batch(keyCost("k", 6), h))
	r.wait(h.Lifetime)
	r.want(direct.Repeated, r.batch(keyCost("k", 6), h))
	r.wait(namedHoldMemory)
	r.want(direct.Granted, r.batch(keyCost("k", 6), h))
}

// The retry of a batch from before the upgrade reported holds that did not exist.
func TestRetryAfterTheUpgradeHasNoHolds(t *testing.T) {
	r := openHoldRun(newRecoveryRunAt(t, version9, recoveryDate, nil), hourly(100))
	b := r.batch(keyCost("k", 6), holdOf(1, costM(6)))
	first := *b
	fsmOf(r.s).PrepareProposal(Command{Decide: &first})
	r.want(direct.Granted, &first)
	r.must(upgradeTo(version10))
	if res := r.do(Command{Decide: b}); res.Code != CodeDone || res.Holds {
		t.Errorf("got %s and holds %t, want done without", show(res), res.Holds)
	}
}
