package budgetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/fakenode"
)

// connectToVersion7 connects the commands to a state machine at cluster version 7. A real node
// would upgrade to the latest version.
func connectToVersion7(t *testing.T) {
	t.Helper()
	state := fsm.New(nil)
	state.Apply(1, 1, fsm.Entry{Open: true})
	state.Apply(2, 1, fsm.Entry{Epoch: state.Epoch(), Stamp: state.T(), Commands: []fsm.Command{
		{Upgrade: &fsm.Upgrade{Version: 7, Cluster: strings.Repeat("a", fsm.ClusterIDLen)}},
		{Calendar: &fsm.SetCalendar{Leap: time.Duration(budget.CalendarOf(time.Now()))}},
	}})
	dial, stop, err := fakenode.Serve(state)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	clitest.ConnectTo(t, []string{fakenode.Address}, client.WithDialOptions(dial))
}
