package regions

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// home is the region beside the cluster. Unless it is idle, it offers 1.2 times the rate from
// before the remote region starts.
type home string

const (
	idleHome     home = "idle"
	ordinaryHome home = "ordinary"
	regionalHome home = "regional" // competes for parts
)

// cut is a run in which a remote region with steady demand loses its link.
type cut struct {
	limits   limits
	home     home
	method   string
	poisson  bool
	limiters int // in the remote region, which share its demand
	rtt      time.Duration
	survive  time.Duration
	fault    testcluster.Fault
	offset   time.Duration // from the end of the warm-up to the cut
}

func (c cut) run(t *testing.T) {
	name := fmt.Sprintf("%s,home=%s,%s,poisson=%t,limiters=%d,%v,survive=%v,%s,+%v", c.limits.name,
		c.home, c.method, c.poisson, c.limiters, c.rtt, c.survive, c.fault, c.offset)
	t.Run(name, func(t *testing.T) { simulate(t, 1, c.limits.fields(c.survive), c.play) })
}

func (c cut) play(w *world) {
	if c.home != idleHome {
		var opts []client.Option
		if c.home == regionalHome {
			opts = append(opts, client.Regional())
		}
		s := w.newSite(homeRTT)
		s.offer(s.open("Allow", opts...), traffic{rate: 1.2 * c.limits.rate})
		w.sleep(c.limits.period + 5*time.Second)
	}
	s := w.newSite(c.rtt)
	for range c.limiters {
		s.offer(s.open(c.method, client.Regional()),
			traffic{rate: c.limits.demand() / float64(c.limiters), poisson: c.poisson})
	}
	warm, down := w.sleep(c.limits.warmUp()), w.sleep(c.offset)
	s.Cut(c.fault)
	w.sleep(c.survive + waitTimeout)
	s.Heal()
	servedInCut.record(w.t, s.between(down, down+c.survive).share(admitted))
	if c.offset >= time.Minute { // a shorter time has too few calls to measure 1 %
		target := notLocal
		if c.home == regionalHome && c.limiters > 1 && w.budget.Limits[0].Per == time.Second {
			target = fewParts // a queue with 11 parts and a demand of 5 delays 1.5 % (Erlang C)
		}
		target.record(w.t,
			s.between(warm, down).share(func(c call) bool { return waited(c) || !c.admitted }))
	}
}

// TestCut combines each limit with each home region, and with each method. Other settings rotate.
func TestCut(t *testing.T) {
	if !*full {
		const survive = 30 * time.Second
		for _, c := range []cut{
			{sliding1s, regionalHome, "Decide", true, 1, farRTT, survive, testcluster.Drop, 0},
			{bucket1s, ordinaryHome, "Allow", false, 2, nearRTT, survive, testcluster.Reset, 0},
			{sliding1m, idleHome, "Wait", true, 1, nearRTT, survive, testcluster.Stall, time.Minute},
			{aligned, idleHome, "AdmitAll", false, 1, farRTT, 2 * time.Minute, testcluster.Drop, 0},
			{mixed, idleHome, "Reserve", false, 2, farRTT, survive, testcluster.Drop, time.Minute},
		} {
			c.run(t)
		}
		return
	}
	i, runs := 0, map[home]int{idleHome: len(methods), ordinaryHome: 1, regionalHome: 3}
	for _, l := range allLimits {
		for _, h := range []home{idleHome, ordinaryHome, regionalHome} {
			for j := range runs[h] {
				cut{l, h, methods[i%len(methods)], j != 2, 1 + j%2, []time.Duration{nearRTT, farRTT}[i%2],
					2 * time.Minute, faults[i/2%len(faults)],
					time.Minute + time.Duration(i)*523*time.Millisecond}.run(t)
				i++
			}
		}
	}
}

// TestHomeExhaustsALongLimit lets the home region use up a daily limit during the cut.
func TestHomeExhaustsALongLimit(t *testing.T) {
	for _, period := range sample("align: day", "per: 1d", "kind: sliding, per: 1d") {
		l := limits{period, 50, 0, "{metric: requests, amount: 5000, " + period + "}"}
		for _, h := range sample(regionalHome, ordinaryHome) {
			cut{l, h, "Decide", false, 1, farRTT, time.Minute, testcluster.Drop, 15 * time.Second}.run(t)
		}
	}
}

// TestCutAtAnyTime moves the start of the longest cut through the cycles of renewals and refills.
func TestCutAtAnyTime(t *testing.T) {
	const step = 7300 * time.Millisecond
	for _, l := range sample(sliding1s, bucket1s, sliding1m, bucket1m, daily, aligned, mixed) {
		for _, i := range sample(1, 0, 2, 3, 4, 5, 6, 7, 9, 12, 15, 18, 25, 40) {
			cut{l, idleHome, "Decide", i%2 == 0, 1, []time.Duration{nearRTT, farRTT}[i/2%2],
				budget.MaxSurvive, testcluster.Drop, time.Duration(i) * step}.run(t)
		}
	}
}

// TestLongCut checks that a region fails closed, resumes, and is then ready for another cut.
func TestLongCut(t *testing.T) {
	const survive = time.Minute
	for _, l := range sample(allLimits...) {
		t.Run(l.name, func(t *testing.T) {
			simulate(t, 1, l.fields(survive), func(w *world) {
				s := w.newSite(farRTT)
				s.offer(s.open("Decide", client.Regional()), traffic{rate: l.demand()})
				w.sleep(l.warmUp())
				s.Cut(testcluster.Drop)
				expired, up := w.sleep(budget.MaxRegionalLease), w.sleep(10*time.Second)
				servedTooLate.record(w.t, s.between(expired, up).share(admitted))
				s.Heal()
				down := w.sleep(l.warmUp())
				resumption.record(w.t, s.timeToAdmission(up).Seconds())
				s.Cut(testcluster.Drop)
				w.sleep(survive + waitTimeout)
				s.Heal()
				servedInCut.record(w.t, s.between(down, down+survive).share(admitted))
			})
		})
	}
}

// TestUsageEqualsAdmissions includes the admissions during a cut.
func TestUsageEqualsAdmissions(t *testing.T) {
	for _, l := range sample(allLimits...) {
		for _, method := range sample("Reserve", "Allow", "AdmitAll") {
			t.Run(l.name+","+method, func(t *testing.T) {
				simulate(t, 1, l.fields(time.Minute), func(w *world) {
					s := w.newSite(nearRTT)
					s.offer(s.open(method, client.Regional()), traffic{rate: l.demand()})
					w.sleep(30 * time.Second)
					s.Cut(testcluster.Stall)
					w.sleep(30 * time.Second)
					s.Heal()
					w.sleep(10 * time.Second)
					w.checkUsage()
				})
			})
		}
	}
}
