package twin

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

const hour = 3600 * second

// dateFiles gives every file a wall clock reading, as releases after 0.4.0 do.
func (w *world) dateFiles() {
	w.dated = true
	for _, f := range w.files {
		f.header.Wall = wallOrigin + f.header.At
	}
}

// outage is a run in which a window is used up, the cluster has no leader for an hour, and the next
// leader starts its clock step after the log's time. Of that step, wall clocks measured downtime.
func outage(step, downtime int64) *world {
	w := newWorld(2)
	w.dateFiles()
	w.elect(0)
	p := w.put("team", "requests", 10, 60*second, 0)
	h := w.open(w.process("app"), "team", "")
	l := h.acquire(10, p)[0]
	h.admit(l, 10)
	w.entry(nil) // an idle leader's entry has no commands
	w.resign()
	w.sleep(hour)
	h.expire(l)
	w.elect(1)
	w.clockT += step
	if downtime > 0 {
		w.record(w.nodes[1], trace.Event{Kind: trace.KindDowntime, Epoch: w.epoch, Amount: downtime,
			Stamp: w.clockT})
	}
	w.entry(nil)
	if step >= 60*second {
		h.admit(h.acquire(10, p)[0], 10)
	}
	return w
}

func TestAnEpochMayStartLate(t *testing.T) {
	const unconfirmed = "that new leaders added"
	for _, c := range []struct {
		name           string
		step, downtime int64
		separate       bool
		violates       string
		unchecked      bool
	}{
		{name: "at the log's time"},
		{name: "by an age", step: hour},
		{name: "by too great an age", step: hour + 60*second, violates: NeverFast},
		{name: "by wall clocks", step: hour, downtime: hour - second},
		{name: "by wrong wall clocks", step: 2 * hour, downtime: 2 * hour, violates: NeverFast},
		{name: "separate hosts, by an age", step: hour, separate: true},
		{name: "separate hosts, too late", step: hour + 60*second, separate: true, unchecked: true},
		{name: "separate hosts, by wall clocks", step: hour, downtime: hour, separate: true},
	} {
		w := outage(c.step, c.downtime)
		if c.separate {
			separateClocks(w.files)
		}
		r, violated := mustCheck(t, w.files), ""
		if r.Violation != nil {
			violated = r.Violation.Invariant
		}
		if violated != c.violates || (r.Verdict == Valid) != (c.violates == "") ||
			hasUnchecked(r, unconfirmed) != c.unchecked || c.unchecked && r.RealTimeChecked {
			t.Errorf("%s: got %s (%v), unchecked %q", c.name, r.Verdict, r.Violation, r.Unchecked)
		}
		var want []Downtime
		if c.downtime > 0 {
			want = []Downtime{{"n2", 2, c.downtime, w.clockT}}
		}
		if !slices.Equal(r.Downtimes, want) || r.DowntimeSteps != int64(len(want)) {
			t.Errorf("%s: got the downtime %+v, want %+v", c.name, r.Downtimes, want)
		}
	}
}

func TestReportNamesDowntime(t *testing.T) {
	const sentence = "n2 counted 1h of downtime when it opened epoch 2; the bound across this step " +
		"assumes correct wall clocks"
	var text, json bytes.Buffer
	r := mustCheck(t, outage(hour, hour).files)
	if r.WriteText(&text) != nil || !strings.Contains(text.String(), "\nAssumed: "+sentence+".\n") ||
		!strings.Contains(text.String(), "but the bound assumes correct wall clocks.\n") {
		t.Errorf("got the text\n%s", &text)
	}
	if r.WriteJSON(&json) != nil || !strings.Contains(json.String(), sentence) {
		t.Errorf("got the JSON\n%s", &json)
	}
	v := mustCheck(t, outage(2*hour, 2*hour).files).Violation
	if v == nil || v.Events[len(v.Events)-1].Event.Kind != trace.KindDowntime ||
		!strings.Contains(v.Text, "by the wall clocks") {
		t.Errorf("got %+v, want a violation that shows the step", v)
	}
}

// Leaders of releases up to 0.4.0 start at the log's time, which their own files confirm.
func TestOldLeadersStartAtTheLogsTime(t *testing.T) {
	w := outage(hour, 0)
	for _, f := range w.files {
		f.header.Wall = 0
	}
	separateClocks(w.files)
	if v := mustCheck(t, w.files).Violation; v == nil || v.Guard != "Fast" {
		t.Errorf("got %v, want a violation of Propose.Fast", v)
	}
}

func TestDowntimeGuards(t *testing.T) {
	edit := func(change func(*trace.Event)) func(*recording, int) {
		return func(r *recording, id int) { r.edit(id, change) }
	}
	for _, c := range []struct {
		guard string
		plant func(r *recording, id int)
	}{
		{"Ready", edit(func(e *trace.Event) { e.Epoch++ })},
		{"First", (*recording).twice},
		{"First", (*recording).swap},
		{"Amount", edit(func(e *trace.Event) { e.Amount = 0 })},
		{"Amount", edit(func(e *trace.Event) { e.Amount++ })},
		{"Resume", edit(func(e *trace.Event) { e.Stamp++ })},
	} {
		r := recordingOf(t, outage(hour, hour).files)
		c.plant(r, r.find(trace.KindDowntime, 1, nil))
		if report, _ := r.check(); report.Violation == nil || report.Violation.Guard != c.guard {
			t.Errorf("got %+v, want the guard %s", report.Violation, c.guard)
		}
	}
}
