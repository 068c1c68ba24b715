package node_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// hosts is a cluster in virtual time whose wall clocks are all off by the same amount.
type hosts struct {
	*testcluster.Cluster
	t       *testing.T
	wallOff atomic.Int64
	zero    time.Time // when cluster time was 0
}

func startHosts(t *testing.T, nodes int, countDowntime bool) *hosts {
	h := &hosts{t: t}
	h.Cluster = testcluster.New(t, testcluster.Config{Nodes: nodes, Configure: func(c *node.Config) {
		c.CountDowntime = countDowntime
		c.Wall = func() time.Time { return time.Now().Add(time.Duration(h.wallOff.Load())) }
	}})
	h.zero = time.Now().Add(-h.clusterTime())
	return h
}

// clusterTime commits an entry, and returns its stamp.
func (h *hosts) clusterTime() time.Duration {
	h.WaitReady()
	c := h.Client()
	defer func() { _ = c.Close(h.t.Context()) }()
	_ = c.Admin().DeleteBudget(h.t.Context(), "none") // a rejected command is an entry too
	return time.Duration(h.Node(h.Leader()).Status().T)
}

// wantLost checks by how much cluster time is behind real time.
func (h *hosts) wantLost(least, most time.Duration) {
	h.t.Helper()
	now := h.clusterTime()
	if lost := time.Since(h.zero) - now; lost < least || lost > most {
		h.t.Errorf("cluster time has lost %s, want %s to %s", lost, least, most)
	}
}

// outage kills all nodes, reboots some hosts after a time, and starts the nodes.
func (h *hosts) outage(d time.Duration, reboot ...string) {
	ids := h.Running()
	h.Close()
	sleep(d)
	for _, id := range ids {
		if slices.Contains(reboot, id) {
			h.Reboot(id)
		}
		h.Start(id)
	}
}

// reboot reboots the host of a running node in no time, so that the leader does not notice.
func (h *hosts) reboot(id string) {
	h.Kill(id)
	h.Reboot(id)
	h.Start(id)
}

func (h *hosts) warnings() string {
	return strings.Join(h.Node(h.Leader()).Status().Warnings, "; ")
}

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // virtual time

const (
	idleTime = 9 * time.Second // less than the time between idle entries
	night    = 9 * time.Hour
	day      = 24 * time.Hour
	exact    = 100 * time.Millisecond
)

func TestEpochCountsProvenTime(t *testing.T) {
	for name, fault := range map[string]func(*hosts){
		"leader crashes":       func(h *hosts) { h.Kill(h.Leader()) },
		"leader stops":         func(h *hosts) { h.Stop(h.Leader()) },
		"all nodes restart":    func(h *hosts) { h.outage(night) },
		"one host stays up":    func(h *hosts) { h.outage(night, "n1", "n2") },
		"wall clocks go ahead": func(h *hosts) { h.wallOff.Store(int64(day)); h.outage(time.Minute) },
		"wall clocks go back":  func(h *hosts) { h.wallOff.Store(int64(-day)); h.outage(time.Minute) },
		"followers reboot, and the leader stops": func(h *hosts) {
			leader := h.Leader()
			for _, id := range h.Running() {
				if id != leader {
					h.reboot(id)
				}
			}
			h.WaitReady()
			h.Stop(h.Leader())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := startHosts(t, 3, false)
				sleep(idleTime)
				fault(h)
				h.wantLost(0, exact)
			})
		})
	}
}

// A follower that has rebooted, or has received the last entry late, cannot prove that entry's age.
// It is the only witness here, because the other follower reboots just as the leader crashes.
func TestFollowerThatCaughtUpProvesTime(t *testing.T) {
	for name, fault := range map[string]func(h *hosts, id string){
		"reboot": func(h *hosts, id string) {
			h.Kill(id)
			sleep(2 * time.Second)
			h.Reboot(id)
			h.Start(id)
		},
		"long reboot": func(h *hosts, id string) { // an idle entry commits during Raft's backoff
			h.Kill(id)
			sleep(45 * time.Second)
			h.Reboot(id)
			h.Start(id)
		},
		"late entry": func(h *hosts, id string) {
			h.Kill(id)
			h.clusterTime()
			sleep(2 * time.Second)
			h.Start(id)
		},
		"reboot during a failover": func(h *hosts, id string) {
			sleep(2 * time.Second)
			leader := h.Leader()
			h.Kill(leader)
			h.reboot(id)
			h.Leader()
			h.Reboot(leader)
			h.Start(leader)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := startHosts(t, 3, false)
				h.WaitConverged()
				witness := h.Follower()
				fault(h, witness)
				h.WaitReady()
				sleep(exact)
				leader := h.Leader()
				if witness == leader {
					witness = h.Follower()
				}
				h.Kill(leader)
				for _, id := range h.Running() {
					if id != witness {
						h.reboot(id)
					}
				}
				h.wantLost(0, 3*exact)
			})
		})
	}
}

func TestEpochCountsDowntime(t *testing.T) {
	tier.Long(t)
	const margin = 3 * time.Second
	for name, tt := range map[string]struct {
		count         bool
		wallOff, lost time.Duration
		warning       string
	}{
		"off":              {lost: night},
		"off, clock ahead": {wallOff: day, lost: night},
		"on":               {count: true},
		"on, clock behind": {count: true, wallOff: -3 * day, lost: night,
			warning: "back by 2d 15h"},
		"on, clock ahead": {count: true, wallOff: 3650 * day, lost: night - budget.MaxPer,
			warning: "forward by 3650d"},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := startHosts(t, nodes, tt.count)
					sleep(time.Minute + time.Second)
					h.wallOff.Store(int64(tt.wallOff))
					h.outage(night, h.Running()...)
					h.wantLost(tt.lost, tt.lost+margin)
					if got := h.warnings(); nodes == 1 &&
						(!strings.Contains(got, tt.warning) || tt.warning == "" && got != "") {
						t.Errorf("got warnings %q, want %q", got, tt.warning)
					}
					h.wallOff.Store(0)
					if got := h.warnings(); nodes == 1 && tt.warning != "" && got != "" {
						t.Errorf("got warnings %q after the clock was corrected", got)
					}
				})
			})
		}
	}
}

// With the default settings, one wrong wall clock of three changes the counted downtime neither
// way. The log had the leader's own wall time, so a leader whose clock was behind added that error.
func TestDowntimeFollowsTheMajority(t *testing.T) {
	tier.Long(t)
	for _, off := range []time.Duration{-day, -night, day} {
		for _, when := range []string{"before", "after", "always", "just before", "without a voter"} {
			for _, wrong := range []string{"n1", "n2", "n3"} {
				t.Run(fmt.Sprint(wrong, " ", off, " ", when), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { outageWithWrongClock(t, wrong, off, when) })
				})
			}
		}
	}
}

func outageWithWrongClock(t *testing.T, wrong string, off time.Duration, when string) {
	h := &hosts{t: t}
	h.Cluster = testcluster.New(t, testcluster.Config{Nodes: 3, Configure: func(c *node.Config) {
		if c.ID == wrong {
			c.Wall = func() time.Time { return time.Now().Add(time.Duration(h.wallOff.Load())) }
		}
	}})
	h.zero = time.Now().Add(-h.clusterTime())
	if when == "without a voter" {
		h.Stop(h.Follower())
	}
	if when != "after" {
		h.wallOff.Store(int64(off))
	}
	if when != "just before" || off > 0 { // a step forward stays in the log until the next reading
		sleep(21 * time.Second)
	}
	h.clusterTime()
	h.Close()
	h.wallOff.Store(int64(off))
	if when == "before" {
		h.wallOff.Store(0)
	}
	sleep(night)
	for _, id := range []string{"n1", "n2", "n3"} {
		h.Reboot(id)
		h.Start(id)
	}
	h.wantLost(0, 3*time.Second)
}

// A monotonic clock that proves the downtime takes precedence over wrong wall clocks, also if it is
// a follower's.
func TestRestartIgnoresTheWallClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHosts(t, 1, true)
		h.wallOff.Store(int64(3 * day))
		h.outage(time.Minute)
		h.wantLost(0, exact)
		if got, want := h.warnings(), "forward by 3d"; !strings.Contains(got, want) {
			t.Errorf("got warnings %q, want %q", got, want)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		h := startHosts(t, 3, true)
		for range 3 {
			h.WaitConverged()
			h.Close()
			h.wallOff.Add(int64(day))
			sleep(time.Minute)
			h.Reboot("n1")
			h.Reboot("n2")
			for _, id := range []string{"n1", "n2", "n3"} {
				h.Start(id)
			}
			h.wantLost(0, exact)
		}
	})
}

// Nodes are shut down one after another, so the first ones catch up after the outage.
func TestDowntimeCountsAlthoughAVoterCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHosts(t, 3, true)
		first := h.Follower()
		h.Stop(first)
		sleep(time.Minute)
		h.Reboot(first)
		h.outage(night, h.Running()...)
		h.Start(first)
		h.wantLost(0, 2*time.Second)
	})
}

func TestIdleLeaderWritesOneEntryInTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHosts(t, 1, false)
		h.Put(budget.Budget{Name: "daily",
			Limits: []budget.Limit{{Metric: "requests", Amount: 1, Align: budget.AlignDay}}})
		before := h.Node("n1").Status().Applied
		sleep(10*time.Minute + time.Second)
		if got := h.Node("n1").Status().Applied - before; got != 60 {
			t.Errorf("got %d entries in 10 minutes, want 60", got)
		}
	})
}
