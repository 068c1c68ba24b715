package parts

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

// In every period of real time, a pool on the fastest clock admits no more than the cluster counts:
// the parts that it holds, and those that it has released, for their cooldown or a whole period.
func TestPoolAdmitsWhatTheClusterCounts(t *testing.T) {
	const period, driftPPM = time.Second, 200_000
	type record struct {
		at  time.Duration
		n   budget.Credits
		use Use
	}
	testseed.Check(t, func(t *rapid.T) {
		var p Pool
		var now time.Duration
		var held budget.Credits
		var spent, released []record
		upTo := func(n budget.Credits) budget.Credits {
			return budget.Credits(rapid.Int64Range(0, int64(n)).Draw(t, "n"))
		}
		lastPeriod := func(records []record) (n budget.Credits) {
			for _, r := range records {
				if now-r.at <= period {
					n += r.n
				}
			}
			return n
		}
		for range 200 {
			now += time.Duration(rapid.IntRange(0, 300).Draw(t, "ms")) * time.Millisecond
			mono := int64(now + now/5)
			p.Advance(mono)
			switch rapid.IntRange(0, 6).Draw(t, "step") {
			case 0:
				held += upTo(5)
				p.Accept(Grant{Size: held, Period: period}, driftPPM)
			case 1:
				p.Release(mono, upTo(held))
				for i, n := range p.TakeCooldown() {
					end := now + time.Duration(i)*cooldownStep(period)
					released, held = append(released, record{at: end - period, n: n}), held-n
				}
				released, held = append(released, record{at: now, n: held - p.Size()}), p.Size()
			case 2:
				p.Shrink(upTo(held))
			case 3:
				if len(spent) > 0 {
					r := &spent[len(spent)-1-int(upTo(budget.Credits(len(spent)-1)))]
					n := upTo(r.n)
					r.n -= n
					p.Refund(r.use, n)
				}
			default:
				n := p.Free() - upTo(p.Free())
				spent = append(spent, record{now, n, p.Spend(mono, n)})
			}
			if got, most := lastPeriod(spent), held+lastPeriod(released); got > most {
				t.Fatalf("admitted %d in a period, the cluster counts %d", got, most)
			}
		}
	})
}

func TestPoolKeepsItsRateInBoundedMemory(t *testing.T) {
	var p Pool
	p.Accept(Grant{Size: 5000, Period: time.Second}, 5000)
	admitted := 0
	for now := time.Duration(0); now < time.Minute; now += 100 * time.Microsecond {
		if p.Advance(int64(now)); p.Free() > 0 {
			p.Spend(int64(now), 1)
			admitted++
		}
		if len(p.batches) > 2*batchesPerPeriod {
			t.Fatalf("the pool has %d batches", len(p.batches))
		}
	}
	if least := 5000 * 60 * 98 / 100; admitted < least {
		t.Errorf("admitted %d, want at least %d", admitted, least)
	}
}

// After an edit shortened the period, FreeAt used to return a time at which Advance freed nothing.
// A limiter with a waiter then spun until the old period was over.
func TestPoolAfterAShorterPeriod(t *testing.T) {
	for want, giveUp := range map[time.Duration]func(*Pool, budget.Credits){
		2 * time.Second: func(p *Pool, keep budget.Credits) { p.Release(0, keep) },
		time.Minute:     (*Pool).Shrink,
	} {
		var p Pool
		p.Accept(Grant{Size: 1, Period: time.Minute}, 0)
		p.Spend(0, 1)
		giveUp(&p, 0)
		p.Accept(Grant{Size: 2, Period: time.Second}, 0)
		p.Spend(int64(time.Second), 1)
		at, _ := p.FreeAt(2)
		if p.Advance(at); p.Free() != 2 || at != int64(want)+1 {
			t.Errorf("%d parts are free at %v, want 2 just after %v", p.Free(), time.Duration(at), want)
		}
	}
}

func TestPoolReportsTheCooldownOfReleasedParts(t *testing.T) {
	var p Pool
	p.Accept(Grant{Size: 20, Period: 32 * time.Second}, 5000)
	p.Spend(0, 3)
	p.Spend(int64(10*time.Second), 4)
	p.Spend(int64(20*time.Second), 5) // these count for a whole period
	p.Release(int64(20*time.Second), 1)
	if got, want := p.TakeCooldown(), (Cooldown{0: 8, 13: 2, 23: 4}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
