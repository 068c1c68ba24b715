//go:build linux

package process

import "testing"

func TestVacantSiteHasNoGuest(t *testing.T) {
	stopped := &proc{done: make(chan struct{})}
	stopped.excused.Store(true)
	close(stopped.done)
	only := &site{}
	s := &stage{sites: []*site{only}, guest: &guest{member: &member{site: only, proc: stopped}}}
	if got := s.vacant(); got != only || s.guest != nil {
		t.Errorf("got site %v and guest %v, want the only site without its guest", got, s.guest)
	}
}
