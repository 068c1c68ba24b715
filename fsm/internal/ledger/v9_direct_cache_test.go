package ledger

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// allAccounts returns the text of every account of a limit, by age and key.
func allAccounts(l *Limit) map[string]string {
	all := map[string]string{}
	for age, tbl := range l.tables() {
		for key, a := range tbl.all() {
			all[fmt.Sprint(age, key)] = fmt.Sprintf("%+v", *a)
		}
	}
	return all
}

// TestDirectAgainstLeases makes direct decisions in one ledger through two Directs, and grants
// leases of the same sizes in another one, whose path has no cache. They must agree throughout.
func TestDirectAgainstLeases(t *testing.T) {
	testseed.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0))
		kind := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}[r.IntN(3)]
		f, ref := newFixture(t), newFixture(t)
		l, leased := f.put("b", kind, time.Minute), ref.put("b", kind, time.Minute)
		var directs [2]Direct
		var prefetcher cow.Prefetcher
		for range 20 {
			now := f.now.Add(time.Duration(r.Int64N(int64(20 * time.Second))))
			f.Roll(now)
			ref.Roll(now)
			for i := range directs {
				directs[i].Release()
				l.StartDirect(&directs[i], 3*time.Second, now)
			}
			prefetcher.Reset()
			prefetcher.Add("key-0")
			l.Prefetch(&prefetcher)
			for range r.IntN(12) {
				w := Draw{Key: fmt.Sprint("key-", r.IntN(3)), Cost: budget.Credits(1 + r.IntN(30))}
				w.Need = w.Cost
				if r.IntN(15) == 0 {
					for _, l := range []*Limit{l, leased} {
						l.ledger.debtCount++
						l.setDebt(w.Key, debt{N: 7})
					}
					directs[0].v9.cached.valid, directs[1].v9.cached.valid = false, false
					directs[0].Check(&w)
					directs[1].Check(&w)
				}
				decideBothWays(rt, &directs[r.IntN(2)], leased, w)
			}
			if got, want := allAccounts(l), allAccounts(leased); !reflect.DeepEqual(got, want) ||
				f.accounts != ref.accounts || l.Tally(now).Unaccounted() != 0 {
				rt.Fatalf("got %d accounts %v, want %d: %v", f.accounts, got, ref.accounts, want)
			}
		}
	})
}

// decideBothWays decides a draw directly, and as a lease of another limit.
func decideBothWays(t *rapid.T, d *Direct, leased *Limit, w Draw) {
	d.Repay(&w)
	leased.RepayDebt(w.Key)
	d.Check(&w)
	left, needs := leased.Available(w.Key, d.at), leased.NeedsAccount(w.Key)
	if w.Left != left || w.NeedsAccount != needs {
		t.Fatalf("got %+v, want %d left and NeedsAccount %t", w, left, needs)
	}
	if w.Need <= w.Left {
		d.Charge(&w, 0)
		leased.AddAccount(w.Key, 0)
		leased.CountHolder(w.Key, nil)
		leased.Grant(w.Key, nil, lease.Ask{Need: w.Cost, Want: w.Cost, TTL: 3 * time.Second}, nil, nil)
		if !d.Terms.Timed() {
			leased.accounts.writable(w.Key).Settle(w.Cost, d.at.Add(d.ttl), 0)
		}
	}
	var got, uncached direct.Balance
	d.Balance(&w, true, &got)
	fresh := Direct{}
	leased.StartDirect(&fresh, 3*time.Second, d.at)
	fresh.Balance(&w, true, &uncached)
	if got != uncached || got.Left != leased.Available(w.Key, d.at) {
		t.Fatalf("key %s has the balance %+v, want %+v", w.Key, got, uncached)
	}
}
