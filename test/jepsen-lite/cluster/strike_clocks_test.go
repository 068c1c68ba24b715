package cluster

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

func TestRebootKeepsTheClockOfARunningNode(t *testing.T) {
	now := int64(3 * maxUptime)
	c := &nodes{clock: trace.Clock{Now: func() int64 { return now }}}
	s := &server{id: "n1", nap: newSleeper(c, "n1", 1)}
	c.servers = append(c.servers, s)
	old, oldID := c.bootClock(s)
	before := old()

	c.reboot(s.id, rand.New(rand.NewPCG(1, 1)))
	next, nextID := c.bootClock(s)
	if uptime := next(); uptime < 0 || uptime >= maxUptime || nextID == oldID {
		t.Errorf("the next boot has uptime %s and ID %q, after %q", uptime, nextID, oldID)
	}
	now += int64(time.Second)
	if elapsed := old() - before; elapsed != time.Second {
		t.Errorf("the old boot's clock advanced by %s in a second", elapsed)
	}
}

// TestClockFaults: the bound holds in true time across restarts and reboots, with clocks that drift
// by 10 %. Wall clocks are hours off, unless the nodes count downtime by them.
func TestClockFaults(t *testing.T) {
	for name, c := range map[string]struct {
		strike        string
		countDowntime bool
	}{
		"restarts":       {strike: "crash all"},
		"stale readings": {strike: "stale reading"},
		"lagging voters": {strike: "lagging voter"},
		"reboots":        {strike: "blackout"},
		"downtime":       {strike: "blackout", countDowntime: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for s := *seed; s < *seed+uint64(cmp.Or(*runs, 1)); s++ {
				o := Options{Seed: s, Nodes: 3, Holders: 2, DriftPPM: 100_000, Latency: time.Millisecond,
					Loads:  []Load{{Budget: requests("b", 40, 5*time.Second), Cost: 1}},
					Length: time.Minute, Silence: time.Second, Every: 3 * time.Second, Majority: true,
					Strikes:       []string{c.strike},
					CountDowntime: c.countDowntime, WrongWalls: !c.countDowntime}
				dir := traceDir(t)
				out, result := Run(t, o, dir)
				r := result.Trace
				if !result.OK() {
					t.Fatalf("seed %d: %s", s, result)
				}
				steps := countEvents(t, dir)[trace.KindDowntime]
				if out.Faults[c.strike] == 0 || r.Epochs < 2 || out.Allowed == 0 ||
					(steps > 0) != c.countDowntime {
					t.Errorf("seed %d: faults %v, %d epochs, %d downtime steps, %d requests allowed", s,
						out.Faults, r.Epochs, steps, out.Allowed)
				}
			}
		})
	}
}
