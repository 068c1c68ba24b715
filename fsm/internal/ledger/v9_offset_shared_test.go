package ledger

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// rekeyedFixture returns a limit of 100 credits per hour with keys, and the limit without keys that
// it has replaced. The only lease is one of 60 credits from the old limit.
func rekeyedFixture(t *testing.T, kind budget.Kind, ttl time.Duration) (f *fixture, old, l *Limit) {
	f = newFixture(t)
	f.key, f.rules.NamedAccounts = "", false
	old = f.put("b", kind, time.Hour)
	f.grant(old, 60, ttl)
	f.key = "k"
	return f, old, f.put("b", kind, time.Hour)
}

// TestCreditFollowsSharedLease returns a lease that every key counts, after one key was credited.
// That key gets back only what its credit did not cancel.
func TestCreditFollowsSharedLease(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, ttl := range []time.Duration{0, time.Hour} {
			for _, c := range []struct{ credit, granted, want budget.Credits }{
				{60, 0, 100}, {60, 100, 0}, {40, 0, 100}, {40, 80, 20}, {5, 0, 95},
			} {
				t.Run(fmt.Sprint(kind, ttl, c), func(t *testing.T) {
					f, old, l := rekeyedFixture(t, kind, ttl)
					if c.credit == 60 || kind != budget.KindWindow {
						l.Credit("k", c.credit, c.credit == 60, false)
					} else { // Credit would add extra credits to a fixed window
						l.cancelCharges("k", c.credit)
					}
					if c.granted > 0 {
						f.grant(l, c.granted, time.Hour)
					}
					old.Return("", f, &f.held[0], 50, 0)
					if kind == budget.KindBucket { // a bucket refills the returned credits over time
						f.wantCapacity(l, c.want)
					} else {
						f.wantAvailable("returned", l, c.want)
					}
				})
			}
		}
	}
}

// wantCapacity checks how many tokens the bucket of the key "k" can hold.
func (f *fixture) wantCapacity(l *Limit, want budget.Credits) {
	f.t.Helper()
	a := l.accountAt("k", f.now)
	if got := l.bucketCapacity(&a, "k", f.now); got != want {
		f.t.Errorf("the bucket holds %d tokens, want %d", got, want)
	}
}

// TestResetFollowsSettledSharedLease settles a lease that every key counts, after one key was
// reset. The offset ends with the shortened charge: neither earlier nor later.
func TestResetFollowsSettledSharedLease(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		f, old, l := rekeyedFixture(t, kind, time.Hour)
		l.Credit("k", 0, true, false)
		old.SettleLease("", f.held[0])
		f.WriteOff(f.held[0])
		f.held = nil
		for at := time.Duration(0); at < 3*time.Hour; at += 20 * time.Minute {
			f.Roll(budget.Instant(at))
			f.Expire(1)
			f.wantAvailable(fmt.Sprint(kind, " at ", at), l, 100)
		}
	}
}

func TestOffsetKeepsPostponedCharge(t *testing.T) {
	var o offset
	o.Cancelled.Add(10, 3)
	o.Cancelled.Add(30, 4)
	o.Shared = o.Cancelled.Clone()
	var merged budget.Charges
	merged.Add(20, 7)
	got := o.correctedFor(merged).Cancelled
	if got.At(10) != 3 || got.At(20) != 4 || got.Sum != 7 {
		t.Errorf("got %+v cancelled, want 3 until 10 and 4 until 20", got)
	}
}
