package parts

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestNeedServesPoissonArrivals(t *testing.T) {
	for _, rate := range []float64{0.1, 0.5, 2, 10, 100} {
		const arrivals = 20_000
		var d Demand
		var p Pool
		d.SetPeriod(time.Second)
		rng, now, missed := rand.New(rand.NewPCG(1, 2)), int64(0), 0
		for range 1000 { // the size is that for evenly spaced arrivals, without a peak
			now += int64(1e9 / rate)
			d.Record(now, 1)
		}
		p.Accept(Grant{Size: d.Estimate(now, time.Minute).Need, Period: time.Second}, 5000)
		for range arrivals {
			now += int64(rng.ExpFloat64() * 1e9 / rate)
			if p.Advance(now); p.Free() == 0 {
				missed++
			} else {
				p.Spend(now, 1)
			}
		}
		if missed > arrivals/200 {
			t.Errorf("%v/s: %d parts missed %d of %d arrivals", rate, p.Size(), missed, arrivals)
		}
	}
}

// The pool follows Minimum until a partition begins, at a random time after the warm-up.
func TestMinimumServesPoissonArrivals(t *testing.T) {
	for _, period := range []time.Duration{time.Second, 15 * time.Second, time.Minute} {
		for _, rate := range []float64{0.5, 3, 20} {
			rng, arrivals, missed := rand.New(rand.NewPCG(1, 2)), 0, 0
			for range 100 {
				var d Demand
				var p Pool
				d.SetPeriod(period)
				cut := int64(15*time.Second) + rng.Int64N(int64(period))
				for now := int64(0); now < cut+int64(2*time.Minute); {
					if p.Advance(now); now < cut {
						d.Record(now, 1)
						p.Accept(Grant{Size: d.Estimate(now, time.Minute).Minimum, Period: period}, 5000)
					} else if arrivals++; p.Free() == 0 {
						missed++
					}
					p.Spend(now, min(1, p.Free()))
					now += int64(rng.ExpFloat64() * 1e9 / rate)
				}
			}
			if missed > arrivals/50 {
				t.Errorf("%v/s, period %v: missed %d of %d arrivals", rate, period, missed, arrivals)
			}
		}
	}
}

// A process that was younger than its period once forgot its peak in a short pause.
func TestMinimumOutlastsAPauseInTheFirstPeriod(t *testing.T) {
	var d Demand
	d.SetPeriod(5 * time.Minute)
	for now := time.Duration(0); now < 30*time.Second; now += 100 * time.Millisecond {
		d.Record(int64(now), 1)
		d.Estimate(int64(now), time.Minute)
	}
	if got := d.Estimate(int64(40*time.Second), time.Minute).Minimum; got < 3000 || got > 3300 {
		t.Errorf("got a minimum of %d after the pause, want 3000 to 3300", got)
	}
}

func TestWantOutlastsNeed(t *testing.T) {
	var d Demand
	d.SetPeriod(time.Second)
	for range 20 {
		d.Record(0, 1)
	}
	at := func(now time.Duration) Estimate { return d.Estimate(int64(now), time.Minute) }
	if e := at(0); e.Need < 20 {
		t.Errorf("after a burst of 20: %+v", e)
	}
	for _, now := range []time.Duration{5 * time.Second, time.Minute} {
		if e := at(now); e.Need != 0 || e.Want < 20 {
			t.Errorf("%v later: %+v, want no need and the peak", now, e)
		}
	}
	if e := at(2 * time.Minute); e.Want != minCallers || !e.Idle {
		t.Errorf("when idle: %+v", e)
	}
}

func TestRefundsAreNoDemand(t *testing.T) {
	var d Demand
	d.SetPeriod(time.Minute)
	now := int64(0)
	for ; now < int64(2*time.Minute); now += int64(time.Second) {
		d.Record(now, 1000)
		d.Refund(now, 900)
	}
	if mean := d.Estimate(now, time.Minute).Mean; mean < 5900 || mean > 6100 {
		t.Errorf("mean is %v, want 6000", mean)
	}
}

func TestRiseOnALongPeriodIsSeenInTenSeconds(t *testing.T) {
	for _, start := range []time.Duration{0, time.Hour} {
		var d Demand
		d.SetPeriod(5 * time.Minute)
		d.Record(0, 1)
		now := start
		for ; now < start+10*time.Second; now += 500 * time.Millisecond {
			d.Record(int64(now), 1)
		}
		// At 2 per second, 20 parts are spent, and a partition of 2 minutes takes 240 more.
		if e := d.Estimate(int64(now), 2*time.Minute); e.Need < 260 || e.Mean < 500 {
			t.Errorf("after %v without traffic: %+v", start, e)
		}
	}
}
