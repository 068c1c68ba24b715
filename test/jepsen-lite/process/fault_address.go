//go:build linux

package process

import (
	"slices"
	"sync"
	"time"
)

// moveAll stops all nodes at once, and starts them at other addresses in any order, one of them
// late. The others serve without it. A node may be where another one was.
func (s *stage) moveAll(time.Duration) (string, *active) {
	if !s.calm() || !s.changeable() {
		return "", nil
	}
	s.dismiss()
	s.endAll(s.nodes)
	sites := slices.DeleteFunc(slices.Clone(s.sites), func(p *site) bool {
		return slices.ContainsFunc(s.former, func(m *member) bool { return m.site == p })
	})
	by := 1 + s.rng.IntN(len(sites)-1)
	for _, m := range s.nodes {
		s.move(m, sites[(slices.Index(sites, m.site)+by)%len(sites)])
	}
	order := s.rng.Perm(len(s.nodes))
	late := s.nodes[order[0]]
	for _, i := range order[1:] {
		if err := s.nodes[i].start(s.o, s.logs()); err != nil {
			s.fail(judgeHarness, "%v", err)
		}
	}
	began := time.Now()
	a := s.hurt(late, func(*active) error { return late.start(s.o, s.logs()) })
	err := s.await(s.ctx, s.o.elect(), "a leader at new addresses", func() (bool, string) {
		return s.leader() != nil, "nobody leads"
	})
	if err != nil {
		s.fail(judgeLiveness, "without %s, which is late: %v", late.id, err)
	}
	a.outcome = "a leader after " + time.Since(began).Round(time.Millisecond).String()
	return "all nodes, " + late.id + " late", a
}

// move has a node that does not run start at another site.
func (s *stage) move(m *member, to *site) {
	m.unwatch()
	m.forget()
	m.settle(to, s.sites)
	s.watch(m)
	if m.resolves {
		if err := s.writeNames(); err != nil {
			s.fail(judgeHarness, "%v", err)
		}
	}
}

// endAll ends servers in order, all at once.
func (s *stage) endAll(all []*member) {
	var ending sync.WaitGroup
	ended := make([]error, len(all))
	for i, m := range all {
		ending.Go(func() { ended[i] = s.terminate(m) })
	}
	ending.Wait()
	for _, err := range ended {
		if err != nil {
			s.fail(judgeStop, "%v", err)
		}
	}
}
