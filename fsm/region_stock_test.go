package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

const stockAmount = 10_000_000

// eachLongLimit runs a subtest for each kind of limit of which regional holders keep a stock.
func eachLongLimit(t *testing.T, test func(*testing.T, budget.Limit)) {
	for name, l := range map[string]budget.Limit{
		"1d":           {Per: 24 * time.Hour},
		"1h":           {Per: time.Hour},
		"sliding":      {Per: 24 * time.Hour, Kind: budget.KindSliding},
		"bucket":       {Per: time.Hour, Kind: budget.KindBucket},
		"aligned day":  {Align: budget.AlignDay},
		"aligned hour": {Align: budget.AlignHour},
	} {
		l.Metric, l.Amount = "requests", stockAmount
		t.Run(name, func(t *testing.T) { test(t, l) })
	}
}

func TestStockServesACutAtAnyInstant(t *testing.T) {
	tier.Long(t)
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		for _, traffic := range []regionTraffic{
			{name: "poisson", gap: time.Second / 2, poisson: true, burst: 1, use: 1},
			{name: "sparse", gap: 20 * time.Second, burst: 1, use: 1},
			{name: "bursts", gap: 50 * time.Second, burst: 40, use: 3},
			{name: "refunds", gap: time.Second, burst: 1, reserve: 4000, use: 200},
			{name: "overruns", gap: time.Second, burst: 1, reserve: 10, use: 200},
		} {
			t.Run(traffic.name, func(t *testing.T) {
				for _, survive := range []time.Duration{10 * time.Second, budget.MaxSurvive} {
					for at := 15 * time.Second; at < 7*time.Minute; at += 37 * time.Second {
						w := newRegionWorld(t, survive, l)
						w.traffic = traffic
						w.run(at)
						w.wantServed(survive)
						w.run(3 * time.Second)
						w.wantServed(survive)
						w.close()
					}
				}
			})
		}
	})
}

// The step is shorter than a message's transit, so that each request and response is observed.
func TestStockAutonomyNeverDips(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		w, requests := newRegionWorld(t, 2*time.Minute, l), 0
		w.run(15 * time.Second)
		w.do(calendarCommand(SetCalendar{Revision: 1, Leap: 5 * time.Second}))
		for w.now < 10*time.Minute {
			missed := w.run(regionOneWay * 9 / 10)
			requests += w.requests
			if got, _ := w.holder.Autonomy(w.reading()); got < 2*time.Minute || missed > 0 {
				t.Fatalf("at %s: got autonomy %s and %d misses, want 2m and none", w.now, got, missed)
			}
		}
		if requests > 60 {
			t.Errorf("got %d requests in ten minutes, want at most 60", requests)
		}
	})
}

func TestStockAroundTheEndOfAWindow(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		for _, at := range []time.Duration{-200, -123, -60, -10, 1, 30} {
			w := newRegionWorld(t, 2*time.Minute, l)
			w.idle(50 * time.Minute)
			w.run(time.Second)
			if missed := w.run(time.Hour + at*time.Second - w.now); missed > 1 {
				t.Errorf("%d callers were not admitted before %s", missed, w.now)
			}
			if at < 0 {
				w.wantServed(min(2*time.Minute, -at*time.Second*97/100))
			} else {
				w.wantServed(2 * time.Minute)
			}
			w.run(5 * time.Minute)
			w.close()
		}
	})
}

func TestStockOutlastsIdlenessAndDoesNotLeak(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		w := newRegionWorld(t, 2*time.Minute, l)
		w.run(15 * time.Second)
		w.idle(20 * time.Minute)
		w.wantServed(2 * time.Minute)
		w.run(time.Minute)
		w.cut = true
		w.idle(budget.Regional{Survive: 2 * time.Minute}.LeaseTTL() + 2*time.Minute)
		if w.run(time.Second); w.admitted > 0 {
			t.Errorf("got %d admissions after the leases expired, want none", w.admitted)
		}
		w.cut = false
		w.run(time.Minute)
		w.close()
		if got, want := w.take(stockAmount), stockAmount-w.used; got < want {
			t.Errorf("the account has %d credits left, want %d", got, want)
		}
	})
}

func TestStockYieldsOnlyWhenOthersNeedIt(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		l.Amount = 20_000
		w := newRegionWorld(t, 2*time.Minute, l)
		w.run(40 * time.Second) // shorter traffic is not extrapolated once it stops
		taken := w.take(17_000)
		w.holder.NotifyWanted(w.reading())
		w.poll()
		w.idle(time.Minute)
		w.wantServed(2 * time.Minute)
		w.idle(2 * time.Minute)
		taken += w.take(l.Amount)
		w.idle(3 * time.Second)
		if taken += w.take(l.Amount); taken+w.used < l.Amount {
			t.Errorf("%d credits are stranded", l.Amount-taken-w.used)
		}
		l.Amount *= 1000
		w.edit(putSurviving(2*time.Minute, l))
		w.idle(15 * time.Second)
		w.wantServed(2 * time.Minute)
	})
}

func TestStockFollowsEdits(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		lowered := l
		lowered.Amount = 5
		for most, c := range map[int]Command{
			0: {SetLimit: &SetLimit{Budget: "b", Metric: l.Metric, Block: true}},
			5: putSurviving(budget.MaxSurvive, lowered),
		} {
			w := newRegionWorld(t, 10*time.Second, l)
			w.run(time.Minute)
			w.edit(putSurviving(budget.MaxSurvive, l))
			w.run(time.Second)
			w.wantServed(budget.MaxSurvive)
			w.run(time.Minute)
			w.edit(c)
			w.run(time.Second)
			if w.run(time.Minute); w.admitted > most || w.requests > 60 {
				t.Errorf("limit %d: got %d admissions and %d requests", most, w.admitted, w.requests)
			}
			w.close()
		}
	})
}

// A call may outlast the lease that it reserved from, which a regional holder ends early.
func TestStockRefundsALongReservation(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		for _, start := range []time.Duration{0, 58 * time.Minute} { // an hour ends during the call
			w := newRegionWorld(t, budget.MinSurvive, l)
			w.traffic = regionTraffic{gap: time.Second, burst: 1, reserve: 100, use: 50}
			w.idle(start)
			w.run(15 * time.Second)
			var r lease.Reservation
			v := w.holder.Reserve(w.reading(), lease.Cost{100}, &r, lease.NonBlocking)
			if v != lease.Admitted {
				t.Fatalf("got %v, want an admission", v)
			}
			w.run(4 * time.Minute)
			w.holder.Settle(w.reading(), &r, lease.Cost{0})
			w.run(time.Minute)
			w.close()
			if got, want := w.take(stockAmount), stockAmount-w.used; got < want {
				t.Errorf("the account has %d credits left, want %d", got, want)
			}
		}
	})
}

// Large costs call for the largest stock, which a half-used account once could not afford at all.
func TestStockShrinksWithTheAccount(t *testing.T) {
	eachLongLimit(t, func(t *testing.T, l budget.Limit) {
		w := newRegionWorld(t, 2*time.Minute, l)
		w.traffic = regionTraffic{gap: time.Minute, burst: 1, use: stockAmount / 100}
		taken := w.take(stockAmount * 6 / 10)
		w.run(2 * time.Minute)
		w.wantServed(2 * time.Minute)
		w.idle(time.Minute)
		for range 4 {
			taken += w.take(l.Amount)
			w.holder.NotifyWanted(w.reading())
			w.poll()
			w.idle(3 * time.Second)
		}
		if taken+w.used < l.Amount*99/100 { // a credit on standby may remain
			t.Errorf("%d credits are stranded", l.Amount-taken-w.used)
		}
	})
}
