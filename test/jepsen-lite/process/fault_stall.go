//go:build linux

package process

import (
	"context"
	"fmt"
	"time"
)

// stallTarget is how soon grants must resume after the leader's disk has stalled.
const stallTarget = 5 * time.Second

// stallLeader is the kind of fault that blocks the leader's disk until another node has taken over.
const stallLeader = "stall-leader"

// stallBound is stallTarget, unless an election may take longer on a busy machine.
func (o Options) stallBound() time.Duration { return max(stallTarget, o.Elect) }

// stallLeaderDisk blocks every fsync of the leader, and requires that another leader commits a
// client's write within the bound. No other fault overlaps, since it could explain a delay. The
// write is not a grant because a workload may have exhausted its budget; LossStall measures grants.
func (s *stage) stallLeaderDisk(time.Duration) (string, *active) {
	m := s.leader()
	if !s.mayHurt(m) || m.host.disk == nil || !s.changeable() {
		return "", nil
	}
	s.healDue(true)
	if s.await(s.ctx, s.o.elect(), "the cluster to be whole", func() (bool, string) {
		s.bury()
		return s.level()
	}) != nil {
		return "", nil // the end of the round reports that
	}
	if m = s.leader(); m == nil || m.host.disk == nil {
		return "", nil
	}
	a := &active{over: true, from: now()}
	m.host.disk.mu.Lock()
	defer m.host.disk.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ctx, s.o.stallBound())
	defer cancel()
	err := s.await(ctx, s.o.stallBound(), "a write", func() (bool, string) {
		err := s.put(ctx, s.w.Amount)
		return err == nil, fmt.Sprint(err)
	})
	if err != nil {
		s.fail(judgeLiveness, "while the disk of leader %s was stalled: %v", m.id, err)
		return m.id, a
	}
	a.outcome = fmt.Sprintf("a write committed after %.1f s", time.Duration(now()-a.from).Seconds())
	return m.id, a
}

// loseToStall blocks every fsync of the leader. The disk recovers only when another node leads and
// has had time to grant, so that a cluster which waits for the disk misses the bound.
func (s *stage) loseToStall(m *member) (int64, func() error) {
	at := now()
	m.host.disk.mu.Lock()
	return at, func() error {
		defer m.host.disk.mu.Unlock()
		err := s.await(s.ctx, s.o.stallBound(), "another leader", func() (bool, string) {
			leader := s.leader()
			return leader != nil && leader != m, "the disk of " + m.id + " is stalled"
		})
		if err != nil {
			s.fail(judgeFailover, "%v", err)
		}
		pause(s.ctx, stallTarget-time.Duration(now()-at))
		return nil
	}
}
