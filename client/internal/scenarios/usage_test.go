package scenarios

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// usageOracle counts what a process has spent, and compares the usage report with it.
type usageOracle struct {
	t      *testing.T
	admin  *admin.Client
	random *rand.Rand
	spent  budget.Credits
}

// spend makes n calls: with Allow, Wait or a reservation that is settled for less.
func (o *usageOracle) spend(l *client.Limiter, way, n int) {
	for range n {
		cost := 1 + o.random.Int64N(3)
		switch way {
		case 0:
			if cost = 1; !l.Allow().Allowed() {
				cost = 0
			}
		case 1:
			if cost = 1; l.Wait(within(o.t, time.Second), 1) != nil {
				cost = 0
			}
		default:
			settle(o.t, reserve(o.t, l, cost+5), cost)
		}
		o.spent += budget.Credits(cost)
		pass(time.Duration(o.random.IntN(10)) * time.Millisecond)
	}
}

// check fails the test unless the spent credits are within the reported range, and returns it.
func (o *usageOracle) check(when string) (least, most budget.Credits) {
	o.t.Helper()
	page, err := o.admin.Usage(within(o.t, time.Minute), "llm", admin.UsageQuery{})
	var used, uncertain budget.Credits
	for _, row := range page.Rows {
		used, uncertain = used+row.Used, uncertain+row.Uncertain
	}
	if err != nil || o.spent < used || o.spent > used+uncertain {
		o.t.Errorf("%s: got %d used, %d uncertain, %v; want a range with %d",
			when, used, uncertain, err, o.spent)
	}
	o.t.Logf("%s: %d spent, %d used, %d uncertain", when, o.spent, used, uncertain)
	return used, used + uncertain
}

func (o *usageOracle) isExact(when string) bool {
	least, most := o.check(when)
	return least == most
}

// TestRandomUncertainUsage has a process that closes, and one that crashes.
func TestRandomUncertainUsage(t *testing.T) {
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}
	for seed := range testseed.Range(t, tier.Sample[uint64](3)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, way := startNodes(t, t.TempDir()), int((seed+seed/3)%3)
				o := usageOracle{t: t, admin: start(t, w).Admin(), random: rand.New(rand.NewPCG(seed, 0))}
				per := []time.Duration{time.Second, time.Minute, time.Hour}[o.random.IntN(3)]
				// The burst reserve of this amount is a small part of what the second process spends.
				w.Put(t, "llm", budget.Limit{Metric: "tokens", Kind: kinds[seed%3], Amount: 5e4, Per: per})

				l := start(t, w).limiter(t)
				o.spend(l, way, 100)
				o.check("while it runs")
				if err := l.Close(within(t, time.Minute)); err != nil || !o.isExact("after Close") {
					t.Errorf("got error %v, or an inexact report after Close", err)
				}

				p, before := start(t, w), o.spent
				// This takes a minute, of which the last lease of the reservations can cover 25 s.
				o.spend(p.limiter(t), way, 13_000+o.random.IntN(500))
				p.loseNetwork(true)
				pass(time.Second)
				if least, _ := o.check("after the crash"); least-before < (o.spent-before)/2 {
					t.Errorf("only %d of %d spent credits are certain", least-before, o.spent-before)
				}
				w.Put(t, "llm", budget.Limit{Metric: "tokens", Amount: 1e6, Per: 2 * time.Second})
				pass(5 * time.Second)
				w.Put(t, "other", perMinute(1)) // a log entry deletes the replaced limit, if it is short
				o.check("after an edit")
			})
		})
	}
}

// TestUsageIsExactAcrossEdits: after an edit had removed the limit that the history counted, it
// lacked what the limiter had leased of the metric's other limit.
func TestUsageIsExactAcrossEdits(t *testing.T) {
	limit := func(per time.Duration) budget.Limit {
		return budget.Limit{Metric: "tokens", Amount: 1e6, Per: per}
	}
	day, hour, minute := limit(24*time.Hour), limit(time.Hour), limit(time.Minute)
	var w World
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w = startNodes(t, dir)
		o := usageOracle{t: t, admin: start(t, w).Admin(), random: rand.New(rand.NewPCG(1, 0))}
		w.Put(t, "llm", day, hour)
		l := start(t, w).limiter(t)
		for _, limits := range [][]budget.Limit{{hour}, {day}, {day, minute}, {minute}} {
			o.spend(l, 1, 250)
			w.Put(t, "llm", limits...)
		}
		o.spend(l, 1, 250)
		pass(lease.KeepAlive + 30*time.Second)
		if least, _ := o.check("while it is idle"); least != o.spent { // it keeps a burst reserve
			t.Errorf("%d credits are certain, want %d", least, o.spent)
		}
	})
	w.Judge(t)
}

// TestIdleProcessConfirmsItsUsage: what a limiter had served from its burst reserve was uncertain
// until the end of the window.
func TestIdleProcessConfirmsItsUsage(t *testing.T) {
	const day = 24 * time.Hour
	for i, limit := range []budget.Limit{
		{Per: time.Minute}, {Per: day}, {Align: budget.AlignMonth}, {Kind: budget.KindSliding, Per: day},
		{Kind: budget.KindBucket, Per: day},
	} {
		for way := range 3 {
			t.Run(fmt.Sprint("limit ", i, " way ", way), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := startNodes(t, t.TempDir())
					o := usageOracle{t: t, admin: start(t, w).Admin(), random: rand.New(rand.NewPCG(1, 0))}
					limit.Metric, limit.Amount = "tokens", 1e5
					w.Put(t, "llm", limit)
					l := start(t, w).limiter(t)
					bursts := []int{200, 7}
					if limit.Per == day && way == 0 {
						bursts = append(bursts, 1)
					}
					for _, n := range bursts {
						o.spend(l, way, n)
						pass(10 * time.Second)
						if n == 1 { // a lone call does not wake the limiter
							pass(lease.KeepAlive)
						}
						if least, _ := o.check("while it is idle"); least != o.spent {
							t.Errorf("%d credits are certain after %d calls, want %d", least, n, o.spent)
						}
					}
				})
			})
		}
	}
}
