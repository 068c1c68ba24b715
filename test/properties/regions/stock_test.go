package regions

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// quotas are long limits of 10,000 requests, of which a stock can be a large part.
var quotas = []string{
	"per: 30d", "per: 30d, kind: bucket", "per: 30d, kind: sliding", "align: month",
}

// simulateQuotas runs a scenario for each of quotas.
func simulateQuotas(t *testing.T, name string, scenario func(*world)) {
	for _, period := range quotas {
		l := limits{yaml: "{metric: requests, amount: 10000, " + period + "}"}
		t.Run(period+","+name, func(t *testing.T) { simulate(t, 1, l.fields(2*time.Minute), scenario) })
	}
}

// burst is a number of evenly spaced requests of one cost.
type burst struct {
	requests, cost int64
	lasts          time.Duration
}

// play starts a regional process, and has it admit the burst.
func (b burst) play(w *world) *site {
	s := w.newSite(homeRTT)
	decide := s.open("Decide", client.Regional())
	for range b.requests {
		s.call(decide, client.Cost{"requests": b.cost})
		w.sleep(b.lasts / time.Duration(b.requests))
	}
	if served := s.calls.share(admitted); served != 1 {
		w.t.Errorf("served %.2f of the burst, want all", served)
	}
	return s
}

// charged returns how much of the first limit is used.
func (w *world) charged() int64 {
	status, err := w.Admin().GetBudget(w.t.Context(), "api", "")
	check(w.t, err)
	return int64(status.Limits[0].Used)
}

// TestCrashLoop kills processes after a burst. Each used to extrapolate it to all of survive, and
// to lose 14 times its size.
func TestCrashLoop(t *testing.T) {
	const crashes, cheapStock = 3, 10_000 / 256
	for _, c := range sample([]struct {
		burst
		idle time.Duration
	}{
		{burst{100, 1, 10 * time.Second}, 12 * time.Second},
		{burst{100, 1, 15 * time.Second}, 10 * time.Second},
		{burst{220, 1, 11 * time.Second}, 10 * time.Second},
		{burst{100, 1, time.Second}, 12 * time.Second}, {burst{100, 1, 0}, 0},
		{burst{500, 1, time.Second}, time.Second}, {burst{1, 300, 0}, time.Second},
		{burst{5, 1, 0}, time.Second}, {burst{100, 1, 6 * time.Second}, 0},
		{burst{100, 1, 7 * time.Second}, time.Minute}, {burst{100, 1, 0}, 10 * time.Minute},
	}...) {
		simulateQuotas(t, fmt.Sprint(c), func(w *world) {
			for range crashes {
				s := c.play(w)
				w.sleep(c.idle)
				s.Cut(testcluster.Drop)
				ended, cancel := context.WithCancel(w.t.Context())
				cancel()
				_ = s.clients[0].Close(ended) // like a killed process, it returns nothing
			}
			used := c.requests * c.cost
			most := crashes * (used + max(2*used, cheapStock))
			if got := w.charged(); got > most {
				w.t.Errorf("%d credits are charged for %d, want at most %d", got, crashes*used, most)
			}
		})
	}
}

// TestCutAfterSteadyDemand needs a stock that is a large part of the limit, after a short warm-up.
func TestCutAfterSteadyDemand(t *testing.T) {
	for _, load := range sample([]traffic{{rate: 5, poisson: true}, {rate: 1}, {rate: 12}}...) {
		simulateQuotas(t, fmt.Sprint(load), func(w *world) {
			s := w.newSite(nearRTT)
			s.offer(s.open("Decide", client.Regional()), load)
			down := w.sleep(daily.warmUp())
			s.Cut(testcluster.Drop)
			w.sleep(2*time.Minute + waitTimeout)
			s.Heal()
			servedInCut.record(w.t, s.between(down, down+2*time.Minute).share(admitted))
		})
	}
}

// TestCutAfterSparseDemand sends one large request every 3.3 s, which is also steady demand.
func TestCutAfterSparseDemand(t *testing.T) {
	const interval, survive = time.Second * 10 / 3, 2 * time.Minute
	l := limits{yaml: "{metric: requests, amount: 1000000, per: 1d}"}
	simulate(t, 1, l.fields(survive), func(w *world) {
		s := w.newSite(nearRTT)
		decide, down := s.open("Decide", client.Regional()), time.Duration(0)
		for i := range 4 + survive/interval {
			if i == 4 {
				down = w.now()
				s.Cut(testcluster.Drop)
			}
			s.call(decide, client.Cost{"requests": 2000})
			w.sleep(interval)
		}
		s.Heal()
		servedInCut.record(w.t, s.between(down, down+survive).share(admitted))
	})
}

// TestCutAfterAPause resumes established demand when the cut begins.
func TestCutAfterAPause(t *testing.T) {
	simulateQuotas(t, "45s", func(w *world) {
		s := w.newSite(nearRTT)
		decide := s.open("Decide", client.Regional())
		s.offer(decide, traffic{rate: 2, until: w.now() + 45*time.Second})
		down := w.sleep(2 * time.Minute)
		s.Cut(testcluster.Drop)
		s.offer(decide, traffic{rate: 2})
		w.sleep(2*time.Minute + waitTimeout)
		s.Heal()
		servedInCut.record(w.t, s.between(down, down+2*time.Minute).share(admitted))
	})
}

// TestSurvivorReturnsItsStock cuts an idle process off, also for longer than its leases last.
func TestSurvivorReturnsItsStock(t *testing.T) {
	for _, cut := range sample(6*time.Minute, time.Minute, 4*time.Minute, 9*time.Minute) {
		for _, fault := range sample(faults...) {
			simulateQuotas(t, fmt.Sprint(cut, ",", fault), func(w *world) {
				s := burst{100, 1, time.Second}.play(w)
				w.sleep(12 * time.Second)
				s.Cut(fault)
				w.sleep(cut)
				s.Heal()
				if w.sleep(10 * time.Second); w.charged() > 300 {
					w.t.Errorf("%d credits are charged, want 100 and a new stock of 200", w.charged())
				}
				if w.checkUsage(); w.charged() > 100 {
					w.t.Errorf("%d credits are charged after Close, want 100", w.charged())
				}
			})
		}
	}
}

// TestRecallOfAStock asks for all that a limit has left, including another process's stock.
func TestRecallOfAStock(t *testing.T) {
	for _, b := range sample(burst{100, 1, 15 * time.Second}, burst{100, 1, time.Second}) {
		simulateQuotas(t, fmt.Sprint(b), func(w *world) {
			b.play(w)
			w.sleep(5 * time.Second)
			home := w.newSite(homeRTT)
			decide := home.open("Decide")
			if home.call(decide, client.Cost{"requests": 9900}); !home.calls[0].admitted {
				w.t.Errorf("a request that fits was denied, while %d credits are charged", w.charged())
			}
		})
	}
}
