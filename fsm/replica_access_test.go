package fsm

import (
	"bytes"
	"io"
	"testing"

	"github.com/leased-io/leased/budget/access"
)

// TestRightsOutliveARestart: a replica that has just read a snapshot has the rights in force. If
// they came only with their next change, everybody could do everything until then.
func TestRightsOutliveARestart(t *testing.T) {
	f := newFSMTest(t, hourly(1), 0)
	f.commit(0, Command{PutAccess: &PutAccess{Clients: []access.Client{{Name: "ops", Operate: true}}}})
	again := NewFSM(nil)
	if err := again.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, f.state)))); err != nil {
		t.Fatal(err)
	}
	for name, f := range map[string]*FSM{"as applied": f.FSM, "as restored": again} {
		if g, _ := f.Rights().Of(access.Caller{}); g.Operates() {
			t.Errorf("%s: everybody may do everything", name)
		}
	}
}
