package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/test/tier"
)

// TestDriftIsNoticed: the leader finds by how much the members' clocks run at another rate than its
// own, whoever leads.
func TestDriftIsNoticed(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const fast, off = "n2", 3000.0 // ppm
		began := time.Now()
		c := startVirtual(t, 3, func(cfg *Config) {
			rate := 1.0
			if cfg.ID == fast {
				rate += off / 1e6
			}
			cfg.Clock = func() time.Duration { return time.Duration(rate * float64(time.Since(began))) }
		})
		leader := c.leader("")
		pass(4 * driftSpan)
		rates := leader.drift.rates()
		if len(rates) != 2 {
			t.Fatalf("got %v, want the rates of two members", rates)
		}
		for id, ppm := range rates {
			want := 0.0
			if leader.id == fast {
				want = -off
			} else if id == fast {
				want = off
			}
			if ppm < want-20 || ppm > want+20 {
				t.Errorf("%s runs %.0f ppm faster than %s, want %.0f", id, ppm, leader.id, want)
			}
		}
		for _, n := range c.nodes {
			if n != leader && len(n.drift.rates()) > 0 {
				t.Errorf("%s tells rates and does not lead", n.id)
			}
		}
	})
}

// TestARestartIsNoDrift: a member's clock begins anew when it starts, and the time on the way may
// hide a small difference but never makes one.
func TestARestartIsNoDrift(t *testing.T) {
	var c clockRate
	for i, theirs := range []time.Duration{900, 1000, 10, 110, 210} {
		at := time.Duration(i) * 100 * time.Second
		c.add(clockReading{sent: at, received: at + time.Second, theirs: theirs * time.Second})
		if got := c.ppm(); got != 0 {
			t.Errorf("reading %d: got %.0f ppm", i, got)
		}
	}
}

// TestARestartOfAYoungMemberIsNoDrift: a member that was started twice within moments showed a
// later time than before its last start. Its clock seemed to have stood still meanwhile, and the
// alert for that fired for minutes.
func TestARestartOfAYoungMemberIsNoDrift(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		c := startFounders(t, 3, NewDirectory(), nil)
		leader := c.leader("")
		member := "n1"
		if leader.id == member {
			member = "n2"
		}
		const read = 2 * driftEvery // the leader reads its clock
		for _, at := range []time.Duration{read - time.Second, read + time.Second} {
			pass(time.Until(began.Add(at)))
			c.kill(member)
			c.start(member)
		}
		pass(2 * driftEvery)
		rates := leader.drift.rates()
		if len(rates) != 2 || rates[member] != 0 {
			t.Errorf("got %v, want two members without any difference", rates)
		}
	})
}
