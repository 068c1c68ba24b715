package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
)

// These tests check that a limit keeps its accounts through every edit, and that an edit changes no
// charge. Their comments say what went wrong before cluster version 10.

func TestEditAndRevertKeepUsage(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
			r := newAccountsRun(t, from.put(100, oneDay))
			spend(r, 30)
			r.wait(2 * time.Second)
			r.must(to.put(200, time.Hour))
			spend(r, 20)
			r.wantLeft(150)
			r.must(from.put(100, oneDay))
			r.wantLeft(50)
		})
	})
}

func TestRetryTimeHoldsAfterAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
			r := newAccountsRun(t, from.put(100, time.Minute))
			spend(r, 100)
			r.wait(3 * time.Second) // the grant has expired, so the retry time is no guess
			r.must(to.put(100, time.Hour))
			granted, retry := spend(r, 10)
			if granted {
				t.Fatal("an exhausted key is served after the edit")
			}
			if left := r.statusAt(r.now.Add(retry - time.Second))[0].Left; left >= 10 {
				t.Errorf("%d are left a second before the retry time of %v", left, retry)
			}
			r.wait(retry)
			if granted, again := spend(r, 10); !granted {
				t.Errorf("denied for %v after the retry time of %v", again, retry)
			}
		})
	})
}

// A short limit denied a key for 1/1024 of the period of the limit that it had replaced.
func TestShortLimitDoesNotWaitForTheOldPeriod(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		for name, spend := range spendFuncs {
			// A window's lease can be spent until the window ends, and a lockout is never shortened.
			if name == "lease" && from != "sliding" && from != "bucket" ||
				from == "first-hit" && to == "first-hit" {
				continue
			}
			t.Run(name, func(t *testing.T) {
				r := newAccountsRun(t, from.put(100, 30*oneDay))
				spend(r, 100)
				r.must(to.put(10, time.Minute))
				r.wait(3 * time.Minute)
				r.wantLeft(10)
			})
		}
	})
}

// A reset did not end that denial either.
func TestResetAfterAnEditFreesTheKey(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, 30*oneDay))
		old := r.acquire(100, time.Minute)
		r.must(to.put(10, time.Minute), r.credit(0))
		r.wantLeft(10)
		r.spend(4)
		r.must(returning(old.Session, old.Grants[0], 100))
		r.wantLeft(6)
	})
}

// A new kind or a shorter period ended a customer's credit.
func TestCreditLastsUntilItsOriginalEnd(t *testing.T) {
	for _, from := range []limitKind{"window", "aligned"} {
		t.Run(string(from), func(t *testing.T) {
			eachLimitKind(t, func(t *testing.T, to limitKind) {
				r := newAccountsRun(t, from.put(100, oneDay))
				end := r.status().Ends
				r.must(r.credit(500), to.put(100, time.Minute))
				r.wait(time.Hour)
				r.wantLeft(600)
				r.spend(100)
				r.spend(100)
				r.wait(time.Hour)
				r.wantLeft(500)
				r.must(to.put(100, time.Hour))
				r.wait(end.Sub(r.now) - time.Second)
				r.wantLeft(500)
				r.wait(time.Second)
				r.wantLeft(100)
			})
		})
	}
}

func TestLongerPeriodDoesNotExtendACredit(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, to limitKind) {
		r := newAccountsRun(t, limitKind("window").put(100, time.Hour))
		r.must(r.credit(500), to.put(100, oneDay))
		r.wait(59 * time.Minute)
		r.wantLeft(600)
		r.wait(time.Minute)
		r.wantLeft(100)
	})
}

func TestRefundIsCappedAtUsageInEveryKind(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		eachSpendFunc(t, func(t *testing.T, spend spendFunc) {
			r := newAccountsRun(t, kind.put(100, oneDay))
			spend(r, 30)
			for _, step := range []struct{ refund, left budget.Credits }{{10, 80}, {500, 100}} {
				c := r.credit(step.refund)
				c.Credit.Refund = true
				r.must(c)
				r.wantLeft(step.left)
			}
		})
	})
}

func TestDebtSurvivesAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, oneDay))
		r.must(settleOf(r.reserve(100), 130))
		r.must(to.put(100, time.Hour))
		if st := r.status(); st.Left != 0 || st.Used+st.Debt != 130 {
			t.Errorf("got %+v, want 130 used or owed", st)
		}
		r.must(to.put(200, time.Hour))
		r.wantLeft(70)
	})
}

func TestReservationIsSettledAfterAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, oneDay))
		small, large := r.reserve(40), r.reserve(40)
		r.must(to.put(200, time.Hour), settleOf(small, 10))
		r.wantLeft(150)
		r.must(settleOf(large, 70))
		r.wantLeft(120)
	})
}

func withTemplate(template string, l budget.Limit) Command {
	c := put("b", l)
	c.PutBudget.Budget.Template = template
	return c
}

// An edit of the key template lost overruns, and lengthened lockouts.
func TestRenamedLabelChangesNoAccount(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, withTemplate("{user}", kind.limit(100, time.Hour)))
		c := reserveOf(r.nextID(), "b", 100)
		c.Reserve.Whom.Labels = budget.Labels{{Name: "user", Value: r.key}}
		r.must(c)
		r.must(settleOf(r.lastID, 130), r.credit(10))
		r.wait(time.Minute)
		before := r.status()
		r.must(withTemplate("{customer}", kind.limit(100, time.Hour)))
		if got := r.status(); got.Used != before.Used || got.Debt != before.Debt ||
			got.Opens != before.Opens || before.Debt == 0 {
			t.Errorf("got %+v, want %+v, with a debt", got, before)
		}
		r.wait(before.Opens.Sub(r.now))
		r.wantLeft(100)
	})
}

// putBucketOf returns the command that puts a token bucket with a rate per hour.
func putBucketOf(rate, burst budget.Credits) Command {
	l := limitKind("bucket").limit(rate, time.Hour)
	l.Burst = burst
	return keyed(put("b", l))
}

// Lowering a burst by over 75 % erased the usage of an idle key.
func TestMuchLowerBurstKeepsUsage(t *testing.T) {
	r := newAccountsRun(t, putBucketOf(60, 1000))
	r.spend(1000)
	r.wait(30*time.Minute + 30*time.Second)
	r.must(putBucketOf(60, 50))
	r.wantLeft(30)
	r.wait(time.Hour)
	r.wantLeft(50)
	r.must(putBucketOf(60, 1000))
	r.wantLeft(90)
}

// A higher rate applied to the time before the edit.
func TestRaisedRateAppliesFromTheEdit(t *testing.T) {
	for burst, left := range map[budget.Credits]budget.Credits{50: 10, 100: 10, 1000: 910} {
		r := newAccountsRun(t, putBucketOf(60, 100))
		r.spend(100)
		r.wait(10*time.Minute + 10*time.Second)
		r.must(putBucketOf(3600, burst))
		r.wantLeft(left)
		r.wait(20*time.Second + 500*time.Millisecond)
		r.wantLeft(left + 20)
	}
}

// A lower burst lost credits, and a second replacement lost refunds.
func TestBurstEditsKeepCreditsAndRefunds(t *testing.T) {
	r := newAccountsRun(t, putBucketOf(1, 100))
	r.spend(50)
	r.wait(time.Second)
	held := r.acquire(30, time.Minute)
	r.must(r.credit(40))
	for i := range budget.Credits(3) {
		r.must(putBucketOf(1, 75-10*i))
	}
	r.must(putBucketOf(1, 100))
	r.wantLeft(60)
	r.must(returning(held.Session, held.Grants[0], 30))
	r.wantLeft(90)
}

// A token bucket was full again after its key had moved to a much larger plan and back.
func TestPlanChangeAndBackRefillsNothing(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, putWithPro(100_000, kind.limit(10, oneDay)))
		r.spend(10)
		r.must(assignKeys("pro", r.key))
		r.wantLeft(99_990)
		r.wait(time.Minute)
		r.must(assignKeys("", r.key))
		r.wantLeft(0)
	})
}

func TestOverrideExpiryKeepsUsage(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, kind.put(100, oneDay))
		r.spend(50)
		lower := overrideKey(r.key, 50)
		lower.SetLimit.For = time.Minute
		r.must(lower)
		r.wantLeft(0)
		if granted, retry := spendByLease(r, 10); granted || retry.Round(time.Second) != time.Minute {
			t.Errorf("got %t and a retry time of %v, want a denial until the expiry", granted, retry)
		}
		r.wait(time.Minute)
		r.wantLeft(50)
	})
}

// Usage counted twice if separate edits replaced or removed two limits of a metric.
func TestSeparateEditsCountUsageOnce(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, keyed(put("b", from.limit(100, time.Hour), from.limit(100, oneDay))))
		r.spend(30)
		r.must(keyed(put("b", to.limit(100, time.Minute), from.limit(100, oneDay))))
		r.must(keyed(put("b", to.limit(100, time.Minute), to.limit(100, 30*oneDay))))
		r.wantLeft(70, 70)
		r.must(to.put(100, 30*oneDay))
		r.must(from.put(100, oneDay))
		r.wantLeft(70)
	})
}

func TestShorterFirstHitWindowKeepsTheLockout(t *testing.T) {
	const kind = limitKind("first-hit")
	r := newAccountsRun(t, kind.put(5, time.Hour))
	r.spend(5)
	r.must(kind.put(5, time.Minute))
	r.wait(59 * time.Minute)
	r.wantLeft(0)
	r.wait(time.Minute)
	r.wantLeft(5)
}

// Two limits that differed only in their alignment could not have overrides.
func TestSimilarLimitsHaveTheirOwnOverrides(t *testing.T) {
	r := newAccountsRun(t, keyed(put("b",
		limitKind("window").limit(100, 30*oneDay), limitKind("aligned").limit(100, 30*oneDay))))
	r.spend(30)
	for zone, amount := range map[string]budget.Credits{budget.NoZone: 200, "UTC": 300} {
		c := overrideKey(r.key, amount)
		c.SetLimit.Per, c.SetLimit.Zone = 30*oneDay, zone
		r.must(c)
	}
	r.wantLeft(170, 270)
}

// Overspend was carried into the next first-hit window.
func TestOverspendEndsWithItsFirstHitWindow(t *testing.T) {
	r := newAccountsRun(t, putMoney(limitKind("first-hit").limit(5, time.Hour), 5))
	r.must(Command{Spend: &spend.Report{Seq: 1,
		Entries: []spend.Entry{{Account: spender, Spent: 45}}}})
	r.wait(59 * time.Minute)
	r.wantLeft(0)
	r.wait(time.Minute)
	r.wantLeft(5)
}

// An edit of a dollar limit charged whole reservations in flight.
func TestHoldIsSettledAfterAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, putMoney(from.limit(100, oneDay), 100))
		r.must(Command{Spend: &spend.Report{Seq: 1,
			Asks: []spend.Ask{{Account: spender, Hold: 1, Amount: 60}}}})
		r.must(putMoney(to.limit(100, time.Hour), 100))
		r.wantLeft(40)
		r.must(Command{Spend: &spend.Report{Seq: 2,
			Entries: []spend.Entry{{Account: spender, Hold: 1, Spent: 10}}}})
		r.wantLeft(90)
	})
}

// The list of the busiest keys omitted the usage from before an edit.
func TestKeyListingHasUsageFromBeforeAnEdit(t *testing.T) {
	eachKindPair(t, func(t *testing.T, from, to limitKind) {
		r := newAccountsRun(t, from.put(100, oneDay))
		r.decide(10, "a", "b", "b", "b", "c", "c")
		r.must(to.put(30, time.Hour))
		for top, keys := range map[bool]string{false: "abc", true: "bca"} {
			rows, _ := r.s.Accounts(AccountQuery{Budget: "b", Top: top, N: 10}, r.now)
			got := ""
			for _, row := range rows {
				got += row.Key
				want := map[string]budget.Credits{"a": 10, "b": 30, "c": 20}[row.Key]
				if l := row.Limits[0]; l.Spent+l.Leased != want || l.Left != 30-want {
					t.Errorf("key %s has %+v, want %d used", row.Key, l, want)
				}
			}
			if got != keys {
				t.Errorf("top=%t: got the keys %q, want %q", top, got, keys)
			}
		}
		if got := r.s.Throttles("b", "b", r.now); len(got) != 1 || !got[0].Denies {
			t.Errorf("got %+v, want the exhausted key to be throttled", got)
		}
	})
}

func TestRevertAdoptsTheAccountsOfARemovedLimit(t *testing.T) {
	removals := map[string]Command{"limit": keyed(put("b", perHour("other"))),
		"budget": deletion("b")}
	for name, removal := range removals {
		t.Run(name, func(t *testing.T) {
			eachKindPair(t, func(t *testing.T, from, to limitKind) {
				r := newAccountsRun(t, from.put(100, oneDay))
				r.spend(30)
				r.must(removal)
				r.wait(time.Minute)
				r.must(to.put(100, oneDay))
				r.wantLeft(70)
			})
		})
	}
}

// A lower burst lost credits after 16 further edits, and refunds after two.
func TestManyBurstEditsKeepCreditsAndRefunds(t *testing.T) {
	r := newAccountsRun(t, putBucketOf(1, 100))
	r.spend(50)
	r.wait(time.Second)
	held := r.acquire(30, time.Minute)
	r.must(r.credit(40))
	for i := range budget.Credits(20) {
		r.must(putBucketOf(1, 95-i))
	}
	r.must(putBucketOf(1, 100))
	r.wantLeft(60)
	r.must(returning(held.Session, held.Grants[0], 30))
	r.wantLeft(90)
}

func TestCreditDoesNotAbsorbALaterReturn(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, kind.put(100, oneDay))
		r.acquire(50, time.Second)
		held := r.acquire(30, time.Minute)
		r.must(r.credit(40), returning(held.Session, held.Grants[0], 30))
		r.wantLeft(90)
	})
}

// A closed session's lease from before a reset once settled the lease of another holder.
func TestSettlementAfterAResetLeavesOtherLeases(t *testing.T) {
	r := newAccountsRun(t, limitKind("window").put(100, oneDay))
	old := r.acquire(100, 0)
	r.must(Command{Credit: &Credit{ID: "reset", Budget: "b", Key: r.key, Reset: true}})
	held := r.acquire(100, 0)
	r.must(Command{Return: &Return{Session: old.Session, Close: true}})
	r.must(returning(held.Session, held.Grants[0], 100))
	r.wantLeft(100)
}

func TestLateOverrunReachesTheNewLimit(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, kind limitKind) {
		r := newAccountsRun(t, kind.put(100, time.Minute))
		reserve := withKey("k", reserveOf(1, "b", 10))
		reserve.Reserve.Lifetime = 10 * time.Minute
		r.must(reserve, kind.put(100, oneDay))
		r.wait(5 * time.Minute)
		r.must(settleOf(1, 60))
		r.wantLeft(40)
	})
}

func TestFirstHitWindowCountsTheLeasesOfTheOldLimit(t *testing.T) {
	eachLimitKind(t, func(t *testing.T, from limitKind) {
		for _, pause := range []time.Duration{0, 10 * time.Second} {
			r := newAccountsRun(t, from.put(100, time.Hour))
			r.acquire(100, 2*time.Second)
			r.wait(pause)
			r.must(limitKind("first-hit").put(100, 2*time.Hour))
			r.wait(30 * time.Minute)
			r.wantLeft(0)
		}
	})
}

func TestWindowKeepsItsUsageWhenABurstIsAdded(t *testing.T) {
	window, bucket := limitKind("window"), limitKind("bucket").limit(100, 2*time.Hour)
	r := newAccountsRun(t, window.put(100, time.Hour))
	r.spend(80)
	bucket.Burst = 10
	r.must(keyed(put("b", bucket, window.limit(100, 2*time.Hour))))
	for _, st := range r.statusAt(r.now) {
		if !st.Limit.Refills() && st.Left != 20 {
			t.Errorf("got %+v, want 20 left", st)
		}
	}
}

func TestConversionKeepsTheLeasesOfADeletedBudget(t *testing.T) {
	const window = limitKind("window")
	r := &accountsRun{T: t, s: newV9State(), now: sec(1), key: "k"}
	r.must(window.put(100, oneDay))
	r.acquire(80, 0)
	r.must(window.put(100, time.Hour))
	r.acquire(10, 0)
	r.must(Command{DeleteBudget: &DeleteBudget{Name: "b"}}, upgradeTo(version10),
		window.put(100, time.Hour))
	r.wantLeft(10)
}
