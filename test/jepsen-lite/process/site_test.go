//go:build linux

package process

import (
	"net/netip"
	"testing"

	"github.com/leased-io/leased/client/admin"
)

func TestVacantSiteHasNoGuest(t *testing.T) {
	stopped := &proc{done: make(chan struct{})}
	stopped.excused.Store(true)
	close(stopped.done)
	only := &site{}
	s := &stage{sites: []*site{only}, guest: &guest{member: &member{site: only, proc: stopped}}}
	if got := s.vacant(true); got != only || s.guest != nil {
		t.Errorf("got site %v and guest %v, want the only site without its guest", got, s.guest)
	}
}

func TestOnlyVotersTakeAMovedMembersSite(t *testing.T) {
	h := &host{address: netip.MustParseAddr("127.0.0.1")}
	moved := &member{id: "n1", site: &site{host: h, raft: 2}}
	old, spare := &site{host: h, raft: 1}, &site{host: h, raft: 3}
	s := &stage{sites: []*site{old, moved.site, spare}, nodes: []*member{moved}}
	for listed, want := range map[admin.Member]*site{
		{ID: "n1", RaftAddress: "127.0.0.1:1"}:                         spare,
		{ID: "n1", RaftAddress: "127.0.0.1:2"}:                         old,
		{ID: "n1", RaftAddress: "n1.test:1"}:                           old,
		{ID: "n1", RaftAddress: "127.0.0.1:1", Refused: "a duplicate"}: old,
		{ID: "removed", RaftAddress: "127.0.0.1:1"}:                    old,
	} {
		moved.status.Members = []admin.Member{listed}
		if got := s.vacant(false); got != want {
			t.Errorf("%+v: a new server gets %v, want %v", listed, got, want)
		}
		if got := s.vacant(true); got != old {
			t.Errorf("%+v: a voter gets %v, want %v", listed, got, old)
		}
	}
}
