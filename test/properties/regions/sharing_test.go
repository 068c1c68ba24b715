package regions

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// TestOverloadedRegions offers the whole limit in each of three remote regions.
func TestOverloadedRegions(t *testing.T) {
	for _, l := range sample(bucket1s, sliding1s, sliding1m, bucket1m) {
		for _, rtt := range sample(nearRTT, farRTT) {
			for _, method := range sample("Decide", "Allow") {
				t.Run(fmt.Sprint(l.name, ",", rtt, ",", method), func(t *testing.T) {
					simulate(t, 1, l.fields(2*time.Minute), func(w *world) {
						for range 3 {
							s := w.newSite(rtt)
							s.offer(s.open(method, client.Regional()), traffic{rate: l.rate, poisson: true})
						}
						from, to := w.sleep(l.warmUp()), w.sleep(max(2*l.period, 20*time.Second))
						w.stop()
						used := w.admissions().where(func(c call) bool { return from <= c.decided && c.decided < to })
						target := utilisation
						if w.budget.Limits[0].Kind == budget.KindSliding && rtt > l.period/10 {
							target = slowSliding // the ceiling of leases: see docs/internals/performance.md
						}
						target.record(w.t, float64(len(used))/l.rate/(to-from).Seconds())
					})
				})
			}
		}
	}
}

// TestPartsFollowDemand moves a demand of 70 % of the reserved share, so an equal division of the
// parts is not enough. A cut then shows what the new region holds.
func TestPartsFollowDemand(t *testing.T) {
	const survive = 2 * time.Minute
	for _, l := range sample(sliding1s, bucket1s, sliding1m, bucket1m) {
		for _, rtt := range sample(farRTT, nearRTT) {
			for _, oldLoad := range sample(0.35, 1.2) {
				t.Run(fmt.Sprint(l.name, ",", rtt, ",", oldLoad), func(t *testing.T) {
					simulate(t, 1, l.fields(survive), func(w *world) {
						from, to := w.newSite(rtt), w.newSite(rtt)
						old, next := from.open("Decide", client.Regional()), to.open("Decide", client.Regional())
						from.offer(old, traffic{rate: oldLoad * l.rate, until: w.now() + l.period + time.Minute})
						from.offer(old, traffic{rate: l.rate / 100})
						w.sleep(l.period + time.Minute)
						to.offer(next, traffic{rate: 0.35 * l.rate})
						down := w.sleep(l.warmUp())
						to.Cut(testcluster.Drop)
						w.sleep(survive + waitTimeout)
						to.Heal()
						servedOnShift.record(w.t, to.between(down, down+survive).share(admitted))
					})
				})
			}
		}
	}
}
