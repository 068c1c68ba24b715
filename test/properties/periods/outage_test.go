package periods

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// periodWithinAnOutage: the log pauses for an hour, and the selected period lies within that hour.
// The report must not say that the files end. It reports the pause, unless something confirms the
// date of the next entry.
func periodWithinAnOutage(t *testing.T, rec recording) {
	const hour = int64(time.Hour)
	from, client := rec.began.Add(30*time.Minute), rec.client[0]
	rec.client = nil
	want := func(name string, pause bool, node ...file) {
		t.Helper()
		rec := rec
		rec.node = node
		r := rec.want(t, twin.Unknown, twin.Options{From: from, To: from.Add(time.Minute)})
		if mentions(r.Reasons, "files end") || mentions(r.Reasons, "no log entry") != pause ||
			pause && !mentions(r.Reasons, "pause at "+r.From.Format(time.DateOnly)) {
			t.Errorf("%s: got the reasons %q, want a pause: %v", name, r.Reasons, pause)
		}
		if r.To.Before(r.From) {
			t.Errorf("%s: the report is from %v to %v", name, r.From, r.To)
		}
	}
	// pausing returns a copy of f that pauses before the first entry from i on, and its index.
	pausing := func(f file, i int) (file, int) {
		f = slices.Clone(f)
		i += slices.IndexFunc(f[i:], func(e trace.Event) bool { return e.Kind == trace.KindEntry })
		for j := i; j < len(f); j++ {
			f[j].At += hour
		}
		return f, i
	}

	later := slices.Clone(rec.node[1])
	later[0].Wall += hour
	want("between files", true, rec.node[0], later)

	f, _ := pausing(rec.node[1], 0)
	want("after a checkpoint", true, f)

	f, next := pausing(rec.node[0], len(rec.node[0])/2)
	want("within a file", true, f)

	stamped := slices.Clone(f)
	stamped[next].T += hour
	want("cluster time confirms the date", false, stamped)

	e := f[next]
	elected := slices.Insert(slices.Clone(f), next,
		trace.Event{Kind: trace.KindLeader, At: e.At, Term: e.Epoch},
		trace.Event{Kind: trace.KindLeader, At: e.At, Term: e.Epoch + 1, OK: true})
	elected[next+2].Epoch++
	want("the new leader confirms the date", false, elected)

	client = slices.Insert(client, 1, trace.Event{Kind: trace.KindGap, At: client[0].At, N: 1})
	client.find(ofKind(trace.KindAccept)).Amount++
	rec.client = []file{client}
	want("lost events stop the check before the pause", false, rec.node[0], later)
}
