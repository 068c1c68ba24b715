package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

const (
	// waitTimeout bounds every wait. Only a failing test reaches it.
	waitTimeout = 2 * time.Minute
	// pollInterval is how often a wait checks its condition.
	pollInterval = 10 * time.Millisecond
)

// status is what the waits need to know of a node.
type status struct {
	id                  string
	leader              string   // empty unless the node can forward requests to a leader
	removed             bool     // the node knows that it is no longer a member
	voters              []string // that gossip reports alive
	applied             uint64
	digest              string
	version, maxVersion int // the cluster version, and the highest that the node allows
}

// Eventually polls until ok returns true, in real or virtual time.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	if !poll(ok) {
		t.Fatalf("waited %s for %s", waitTimeout, what)
	}
}

func poll(ok func() bool) bool {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for deadline := time.Now().Add(waitTimeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// Leader waits until the active nodes agree on a leader among them, and returns its ID. A node is
// active if it is running, and neither isolated nor removed.
func (c *Cluster) Leader() string {
	c.t.Helper()
	return c.wait("a leader", agreeOnLeader)[0].leader
}

// Follower waits as Leader does, and returns the ID of another active node.
func (c *Cluster) Follower() string {
	c.t.Helper()
	all := c.wait("a follower", func(all []status) bool { return len(all) > 1 && agreeOnLeader(all) })
	return all[slices.IndexFunc(all, func(s status) bool { return s.id != s.leader })].id
}

// WaitReady waits until the active nodes agree on a leader, see each other as live voters, and have
// caught up with the log as it was at the leader when they first agreed. It works under load.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	var goal uint64
	for _, s := range c.wait("a leader", agreeOnLeader) {
		goal = max(goal, s.applied)
	}
	c.wait("all nodes to vote and catch up", func(all []status) bool {
		for _, s := range all {
			missing := func(other status) bool { return !slices.Contains(s.voters, other.id) }
			if s.applied < goal || slices.ContainsFunc(all, missing) {
				return false
			}
		}
		return agreeOnLeader(all)
	})
}

// WaitConverged waits until the active nodes have the same applied index and digest.
func (c *Cluster) WaitConverged() {
	c.t.Helper()
	c.wait("the same state on all nodes", func(all []status) bool {
		return !slices.ContainsFunc(all, func(s status) bool {
			return s.applied != all[0].applied || s.digest != all[0].digest
		})
	})
}

// waitVersion waits until the cluster has the highest version that all its nodes allow.
func (c *Cluster) waitVersion() {
	c.t.Helper()
	c.wait("the cluster version to be raised", func(all []status) bool {
		allowed := all[0].maxVersion
		for _, s := range all {
			allowed = min(allowed, s.maxVersion)
		}
		return !slices.ContainsFunc(all, func(s status) bool { return s.version < allowed })
	})
}

func agreeOnLeader(all []status) bool {
	leader := all[0].leader
	return slices.ContainsFunc(all, func(s status) bool { return s.id == leader }) &&
		!slices.ContainsFunc(all, func(s status) bool { return s.leader != leader })
}

// errExited is the status of a node that has ended by itself, so that waiting for it is pointless.
var errExited = errors.New("exited")

// wait polls the active nodes until ok accepts their statuses, of which there is at least one.
func (c *Cluster) wait(what string, ok func([]status) bool) (all []status) {
	c.t.Helper()
	var err error
	done := poll(func() bool {
		all, err = c.statuses()
		return errors.Is(err, errExited) || err == nil && len(all) > 0 && ok(all)
	})
	if !done || err != nil {
		c.t.Fatalf("testcluster: gave up waiting for %s: statuses %+v, error %v", what, all, err)
	}
	return all
}

func (c *Cluster) statuses() (all []status, err error) {
	for _, m := range c.members {
		if m.running == nil || c.memory != nil && c.memory.isIsolated(m.id) {
			continue
		}
		s, err := m.running.status()
		if err != nil {
			return all, fmt.Errorf("node %s: %w", m.id, err)
		}
		if s.id = m.id; !s.removed {
			all = append(all, s)
		}
	}
	return all, nil
}
