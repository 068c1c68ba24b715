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
	if got := s.vacant(); got != only || s.guest != nil {
		t.Errorf("got site %v and guest %v, want the only site without its guest", got, s.guest)
	}
}

func TestMovesRecorded(t *testing.T) {
	h := &host{address: netip.MustParseAddr("127.0.0.1")}
	moved := &member{id: "n1", site: &site{host: h, raft: 2}}
	s := &stage{sites: []*site{{host: h, raft: 1}, moved.site}, nodes: []*member{moved}}
	for listed, want := range map[admin.Member]bool{
		{ID: "n1", RaftAddress: "127.0.0.1:1"}:                         false,
		{ID: "n1", RaftAddress: "127.0.0.1:2"}:                         true,
		{ID: "n1", RaftAddress: "n1.test:1"}:                           true,
		{ID: "n1", RaftAddress: "127.0.0.1:1", Refused: "a duplicate"}: true,
		{ID: "removed", RaftAddress: "127.0.0.1:1"}:                    true,
	} {
		moved.status.Members = []admin.Member{listed}
		if got, why := s.movesRecorded(); got != want {
			t.Errorf("%+v: got %v (%s), want %v", listed, got, why, want)
		}
	}
}
