package timeline

import (
	"io"
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// TestTimelineFromACheckpoint: the axis begins at the checkpoint, and events may name leases and
// sessions from before it.
func TestTimelineFromACheckpoint(t *testing.T) {
	const at, clusterTime = 900 * sec, 7000 * sec
	for _, clientClock := range []string{"boot:1", "boot:2"} {
		line := New([]File{
			{Name: "n1", Recorder: "n1", Role: trace.RoleNode, Clock: "boot:1", First: at,
				Last: at + sec},
			{Name: "app", Recorder: "app", Role: trace.RoleFleet, Clock: clientClock, First: sec,
				Last: at + sec}})
		observe := func(file, role string, events ...trace.Event) {
			for _, e := range events {
				e.At += at
				line.Observe(&twin.Located{File: file, Event: e}, &trace.Event{Recorder: file, Role: role})
			}
		}
		observe("n1", trace.RoleNode,
			trace.Event{Kind: trace.KindCheckpoint, Index: 50, Epoch: 3, T: clusterTime},
			trace.Event{Kind: trace.KindLimit, Limit: 1, From: 2, Budget: "b", Per: sec, Amount: 9},
			trace.Event{Kind: trace.KindLimit, Limit: 2, Budget: "b", Per: sec, Amount: 9, Window: 7000},
			trace.Event{Kind: trace.KindSession, Session: 4},
			trace.Event{Kind: trace.KindEntry, At: 500 * ms, OK: true, T: clusterTime + 500*ms},
			trace.Event{Kind: trace.KindReturn, Session: 3, Lease: 8, Amount: 1, OK: true},
			trace.Event{Kind: trace.KindReplay, Session: 3, Lease: 8},
			trace.Event{Kind: trace.KindUnused, Session: 3, Serial: 5, Limit: 2},
			trace.Event{Kind: trace.KindGrant, Session: 3, Lease: 9, Limit: 2, Window: 7000, Amount: 2})
		for _, kind := range []trace.Kind{trace.KindAdmit, trace.KindExpire, trace.KindBatchAdmit,
			trace.KindPartsAdmit, trace.KindPartsAccept} {
			observe("app", trace.RoleFleet, trace.Event{Kind: kind, Session: 3, Lease: 8, Limit: 2, N: 1})
		}
		b := line.build(&twin.Report{})
		if want := [3]int64{7000, 0, 500_000}; b.Axis.End != want[2] || len(b.Limits) != 1 ||
			b.Limits[0].Bands[0] != want || len(b.Led) != 1 {
			t.Errorf("client clock %s: got axis %+v, limits %+v, leaders %v", clientClock, b.Axis,
				b.Limits, b.Led)
		}
		if err := line.WriteHTML(io.Discard, &twin.Report{}); err != nil {
			t.Error(err)
		}
	}
}
