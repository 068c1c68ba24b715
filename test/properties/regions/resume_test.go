package regions

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/testcluster"
)

var faults = []testcluster.Fault{testcluster.Drop, testcluster.Stall, testcluster.Reset}

// TestServiceResumes ends cuts in every phase of the clients' timeouts and backoffs. The longest
// cuts outlast the session.
func TestServiceResumes(t *testing.T) {
	lengths := map[int][]time.Duration{ // by the number of nodes
		1: sample(10*time.Second, 0, fsm.SessionTTL+2*time.Minute), 3: {30 * time.Second}}
	for _, b := range []struct{ name, fields string }{
		{"leased", sliding1s.fields(0)},
		{"keyed", daily.fields(0) + ", keyed: true"},
		{"regional", sliding1s.fields(time.Second)},
	} {
		for _, nodes := range sample(1, 3) {
			for _, fault := range faults {
				for _, length := range lengths[nodes] {
					t.Run(fmt.Sprint(b.name, ",", nodes, ",", fault, ",", length), func(t *testing.T) {
						simulate(t, nodes, b.fields, func(w *world) { measureResumption(w, fault, length) })
					})
				}
			}
		}
	}
}

// measureResumption cuts several sites off for at least length, and heals them one by one.
func measureResumption(w *world, fault testcluster.Fault, length time.Duration) {
	const sites, step = 8, 1300 * time.Millisecond
	var deciders []decider
	for i := range sites {
		if s := w.newSite(farRTT); w.budget.Keyed {
			deciders = append(deciders, s.openKeyed())
		} else {
			deciders = append(deciders, s.open(methods[i%len(methods)], client.Regional()))
		}
	}
	for i, s := range w.sites {
		s.offer(deciders[i], traffic{rate: 2, until: w.now() + 10*time.Second})
	}
	w.sleep(5 * time.Second)
	for _, s := range w.sites {
		s.Cut(fault)
	}
	w.sleep(length)
	var healed []time.Duration
	for i, s := range w.sites {
		s.offer(deciders[i], traffic{rate: 10, until: w.now() + step + 4*time.Second})
		healed = append(healed, w.sleep(step))
		s.Heal()
	}
	w.sleep(5 * time.Second)
	for i, s := range w.sites {
		resumption.record(w.t, s.timeToAdmission(healed[i]).Seconds())
	}
}

// timeToAdmission returns the time from an instant to the site's next admission, or until now.
func (s *site) timeToAdmission(from time.Duration) time.Duration {
	first := s.w.now()
	for _, c := range s.between(0, first) {
		if c.admitted && c.decided >= from {
			first = min(first, c.decided)
		}
	}
	return first - from
}
