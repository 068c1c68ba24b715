package fsm

import (
	"testing"
	"time"
)

// sweptKeys is a number of accounts that the sweep needs several entries for.
const sweptKeys = 2500

// spendOnKeys spends one credit of each key.
func (r *accountsRun) spendOnKeys(n int, name func(int) string) {
	r.Helper()
	const perBatch = 250
	for from := 0; from < n; from += perBatch {
		var keys []string
		for i := from; i < min(n, from+perBatch); i++ {
			keys = append(keys, name(i))
		}
		r.decide(1, keys...)
	}
}

// finishSweep appends entries as the leader does, and returns how many.
func (r *accountsRun) finishSweep() (entries int) {
	r.Helper()
	for ; r.s.Reclaiming(); entries++ {
		if entries == 100 {
			r.Fatal("the sweep does not end")
		}
		r.apply()
	}
	return entries
}

func TestSweepDropsIdleAccounts(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
			r := newAccountsRun(t, kind.put(100, time.Minute))
			spend(r, 100)
			r.wait(40 * time.Second)
			if r.s.AccountBytes() == 0 {
				t.Error("an account that is in use was dropped")
			}
			r.wait(5 * time.Minute)
			if n := r.s.AccountBytes(); n != 0 || r.s.Reclaiming() {
				t.Errorf("idle accounts take %d bytes, and sweeping is %t", n, r.s.Reclaiming())
			}
			r.wantLeft(100)
		})
	})
}

func TestSweepForgetsARemovedLimit(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, kind.put(100, time.Minute))
		r.spend(100)
		r.must(keyed(put("b", perHour("other"))))
		for range 3 {
			r.wait(5 * time.Minute)
		}
		if n, removed := r.s.AccountBytes(), tombstonesOf(r.s); n != 0 || len(removed) > 0 {
			t.Errorf("%d bytes and the limits %+v are kept", n, removed)
		}
		r.must(kind.put(100, time.Minute))
		r.wantLeft(100)
	})
}

// An account that missed the edit to the higher rate would not have refilled.
func TestSweepAppliesAnEditToALargeTable(t *testing.T) {
	r := newAccountsRun(t, putBucketOf(1, 1))
	r.spendOnKeys(sweptKeys, visitor)
	r.wait(time.Minute)
	r.must(putBucketOf(60, 1))
	r.apply()
	if !r.s.Reclaiming() {
		t.Fatal("one entry has swept the whole table")
	}
	r.restoreReplica() // in the middle of the pass
	r.finishSweep()
	r.now = r.now.Add(61 * time.Second)
	r.must(putBucketOf(1, 1))
	for i := range sweptKeys {
		r.key = visitor(i)
		if st := r.status(); st.Left != 1 {
			t.Fatalf("key %d has %+v, want a full bucket", i, st)
		}
	}
	r.wantLeft(1)
}

func TestSweepBacksOffWhileItDropsNothing(t *testing.T) {
	r := newAccountsRun(t, limitKind("window").put(100, oneDay))
	r.spendOnKeys(sweptKeys/2, visitor)
	r.must(limitKind("window").put(100, time.Second)) // the accounts remember a day
	passes := 0
	for range 120 {
		r.now = r.now.Add(time.Second / 2)
		r.s.applyAt(r.now)
		if r.s.Reclaiming() {
			passes++
			r.finishSweep()
		}
	}
	if passes < 3 || passes > 8 {
		t.Errorf("got %d passes in a minute, want pauses that double from a second", passes)
	}
}

func TestSweepFreesMemoryThatOnlyARevertNeeds(t *testing.T) {
	edits := map[string]Command{"shorter": limitKind("sliding").put(100, time.Second),
		"removed": keyed(put("b", perHour("other")))}
	for name, edit := range edits {
		t.Run(name, func(t *testing.T) {
			r := newAccountsRun(t, limitKind("sliding").put(100, oneDay))
			r.spendOnKeys(int(MinAccountMemory/2)/len(visitor(0))*3/4, visitor)
			r.must(edit)
			r.wait(time.Minute)
			r.finishSweep()
			before := r.s.AccountBytes()
			if before < MinAccountMemory/2 {
				t.Fatalf("accounts take only %d bytes while memory is plentiful", before)
			}
			r.must(withMemory(MinAccountMemory))
			r.wait(2 * time.Minute)
			r.finishSweep()
			if got := r.s.AccountBytes(); got > MinAccountMemory/2 {
				t.Errorf("accounts take %d of %d bytes, want at most half", got, MinAccountMemory)
			}
			r.restoreReplica()
		})
	}
}
