package fsm

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

// TestSessionSources: a holder names its process, also through its parent session and after a
// snapshot. Sessions of one process share one source, which ends with the last of them.
func TestSessionSources(t *testing.T) {
	from := func(c Command, source Source) Command {
		c.OpenSession.Source = &source
		return c
	}
	web := Source{Certificate: "web", Program: "shop", Host: "web-1"}
	s := newState(upgradeTo(LatestVersion))
	s.applyAt(0, keyed(put("b", hourly(10))), from(parentOn("b"), web), opening(1, 1, 1, "alice", 1),
		from(sessionOn("b", "bob"), web), from(sessionOn("b", "eve"), Source{Host: "10.0.0.7"}))
	for _, s := range []*State{s, restored(t, s, nil)} {
		var got []string
		for _, id := range s.RecentSessions(3) {
			h, _ := s.Holder(id, 0)
			got = append(got, strings.Join([]string{h.Labels[0].Value, h.Client, h.Program, h.Host}, "/"))
		}
		want := "eve///10.0.0.7 bob/web/shop/web-1 alice/web/shop/web-1"
		if strings.Join(got, " ") != want || s.sessions[1].Source != s.sessions[3].Source {
			t.Errorf("got %q, want %q and one shared source", got, want)
		}
	}
	long := from(sessionOn("b", "k"), Source{Host: strings.Repeat("h", MaxSourceLen+1)})
	if res := s.applyAt(0, long)[0]; res.Code != CodeInvalid {
		t.Errorf("a long host name: got %s, want invalid", show(res))
	}
	s.applyAt(budget.Instant(SessionTTL), put("other", hourly(1)))
	if err := Check(s); err != nil || len(s.lru.sources) != 0 {
		t.Errorf("after all sessions expired: %v, and %d sources", err, len(s.lru.sources))
	}
}
