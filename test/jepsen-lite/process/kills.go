//go:build linux

package process

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

const (
	// perKill bounds one kill, with the cluster whole again after it.
	perKill = 30 * time.Second
	// downFor is how long a killed leader stays away: longer than any election should last.
	downFor = 1500 * time.Millisecond
	// apart is the most that passes between a whole cluster and the next kill.
	apart = time.Second
)

// The ways in which leaders are lost, for Options.Loss.
const (
	LossKill = "kill" // the process dies, as by kill -9
	LossHang = "hang" // it stands still, and its connections live
	LossCut  = "cut"  // nothing reaches its host any more, nor comes from there
	LossStop = "stop" // it is told to stop, as in every restart
	// LossStall: its fsync calls block, while the process and its network work.
	LossStall = "stall"
)

// losses has what each does. It returns the instant and how the leader comes back.
var losses = map[string]func(*stage, *member) (at int64, back func() error){
	LossStall: (*stage).loseToStall,
	LossKill: func(s *stage, m *member) (int64, func() error) {
		return m.proc.kill(), func() error { return m.start(s.o, s.logs()) }
	},
	LossStop: func(s *stage, m *member) (int64, func() error) {
		at := now()
		ended := make(chan error, 1)
		go func() { ended <- m.proc.end(stopBound) }()
		return at, func() error { return errors.Join(<-ended, m.start(s.o, s.logs())) }
	},
	LossHang: func(_ *stage, m *member) (int64, func() error) {
		at := now()
		m.proc.signal(syscall.SIGSTOP)
		return at, func() error {
			m.proc.signal(syscall.SIGCONT)
			return nil
		}
	},
	LossCut: func(s *stage, m *member) (int64, func() error) {
		at, one, others := now(), []netip.Addr{m.host.address}, s.addresses(true)
		change := func(cut bool) {
			set := func(l *link) { l.cut = cut }
			s.wire.change(one, others, set)
			s.wire.change(others, one, set)
		}
		change(true)
		return at, func() error {
			change(false)
			return nil
		}
	},
}

// kills takes one leader after the other away, each from a whole cluster under traffic.
func (s *stage) kills(ctx context.Context) {
	// A gap lies between two grants. A loss before the first one would be measured until the
	// failover of the next.
	if err := s.await(ctx, perKill, "the first admission", func() (bool, string) {
		admits := func(f *fleetProc) bool { return f.admitted() > 0 }
		return slices.ContainsFunc(s.fleets, admits), "there is none"
	}); err != nil {
		s.fail(judgeLiveness, "%v", err)
		return
	}
	for n := 1; n <= s.o.Kills && ctx.Err() == nil; n++ {
		if err := s.await(ctx, perKill, "the cluster to be whole", s.level); err != nil {
			s.fail(judgeLiveness, "before kill %d: %v", n, err)
			return
		}
		pause(ctx, apart/2+time.Duration(s.rng.Int64N(int64(apart/2))))
		m := s.leader()
		if m == nil {
			n--
			continue
		}
		at, back := losses[cmp.Or(s.o.Loss, LossKill)](s, m)
		m.forget()
		s.out.kills = append(s.out.kills, at)
		fault := s.out.fault(killLeader, m.id, at)
		pause(ctx, downFor)
		err := back()
		s.out.over(fault, "")
		if err != nil {
			s.fail(judgeHarness, "%v", err)
			return
		}
		s.bury()
		if n%5 == 0 {
			s.progress()
		}
	}
	s.demand(ctx)
}

// maxBehind is how many entries a node may lack that counts as caught up under traffic.
const maxBehind = 100

// level reports whether the cluster is whole and no node lags.
func (s *stage) level() (bool, string) {
	if ok, why := s.whole(); !ok {
		return false, why
	}
	leads := s.leader()
	if leads == nil {
		return false, "there is no leader any more"
	}
	leader, _ := leads.look()
	for _, m := range s.nodes {
		if status, _ := m.look(); status.AppliedIndex+maxBehind < leader.AppliedIndex {
			return false, m.id + " lags"
		}
	}
	return true, ""
}
