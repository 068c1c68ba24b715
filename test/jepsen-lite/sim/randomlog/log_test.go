package randomlog

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/fsm"
)

// TestAReplayIsCompared: a replica that comes to something else is noticed.
func TestAReplayIsCompared(t *testing.T) {
	l := &log{s: fsm.New(nil), again: fsm.New(nil), index: 1}
	l.s.Apply(1, 1, fsm.Entry{Open: true}) // and the other one opens no epoch
	l.do(0, fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: "b"}})
	if l.broken == nil || !strings.Contains(l.broken.Error(), "a replay answers otherwise") {
		t.Errorf("got %v", l.broken)
	}
}
