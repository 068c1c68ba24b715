package timeline

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/timetext"
)

// stopGrace is how long a node that is told to stop may finish calls after it has given up
// leadership. A leader whose trace is closed within this time was stopped.
const stopGrace = 11 * time.Second

// unplaced is the page time of an event whose clock cannot be related to the cluster's.
const unplaced = math.MaxInt64

// event is a sentence about a page time.
type event struct {
	at   int64
	text string
}

// history is what happened to the cluster.
type history struct {
	events     []event // all of them, in order
	elections  []event
	leaderless []byte // the SVG path of the times without a leader
}

func (t *Timeline) history(a axis) history {
	var h history
	var last *term
	for _, term := range t.terms {
		h.addTerm(a, last, term)
		last = term
	}
	// The last leader may still run, so a trace that just breaks off is no crash.
	if last != nil && last.leader != nil && (last.lost.known || last.leader.closed) {
		at, how := last.end(a)
		h.events = append(h.events, event{at, how})
	}
	h.events = slices.Concat(h.events, t.restarts(a), t.failOpen(a))
	slices.SortFunc(h.events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.text, b.text))
	})
	return h
}

// addTerm tells how the previous leader ended, and who followed it.
func (h *history) addTerm(a axis, previous, next *term) {
	name := "A node whose files are missing"
	if next.leader != nil {
		name = next.leader.node
	}
	start, elected := a.place(next.gained)
	if !elected {
		start = a.clusterTime(next.first)
	}
	text := name + " was elected leader."
	if previous == nil && !elected {
		text = name + " was the leader."
	}
	if previous != nil {
		end, how := previous.end(a)
		if how != "" {
			h.events = append(h.events, event{min(end, start-1), how})
		}
		if pause := time.Duration(start - end); elected && pause >= time.Millisecond {
			// A leader that did not step down may have led for a while after its last event.
			bound := "at most "
			if previous.lost.known {
				bound = ""
			}
			text += " The cluster had no leader for " + bound + timetext.Format(pause) + "."
			h.leaderless = fmt.Appendf(h.leaderless, "M%.1f 0H%.1fV%dH%.1[1]fz",
				a.x(end), a.x(start), plotHeight)
		}
		if start >= a.from {
			h.elections = append(h.elections, event{start, text})
		}
	}
	if next.downtime > 0 {
		text += " The hosts had been off, and " + timetext.Format(next.downtime) +
			" of downtime was counted by their wall clocks."
	}
	h.events = append(h.events, event{start, text})
}

// end returns when a term's leader was last seen to lead, and a sentence about how it ended. The
// sentence is empty if the files do not tell.
func (t *term) end(a axis) (at int64, how string) {
	p := t.leader
	if p == nil || p.continues && !t.lost.known {
		return a.clusterTime(t.last), ""
	}
	last := p.last
	switch untilExit, _ := p.last.since(t.lost); {
	case t.lost.known && p.closed && untilExit <= stopGrace:
		last, how = t.lost, "was stopped cleanly."
	case t.lost.known:
		last, how = t.lost, "lost leadership or handed it over, without being stopped."
	case p.closed:
		how = "stopped without handing over."
	default:
		how = "crashed or was killed: its trace breaks off here."
	}
	at, known := a.place(last)
	if !known {
		at = a.clusterTime(t.last)
	}
	return at, "The leader " + p.node + " " + how
}

// restarts tells of every run of a node that follows an earlier one.
func (t *Timeline) restarts(a axis) []event {
	type run struct {
		*process
		end int64
	}
	var runs []run
	for _, p := range t.processes {
		if end, known := a.place(p.last); known {
			runs = append(runs, run{p, end})
		}
	}
	slices.SortFunc(runs, func(a, b run) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.end, b.end))
	})
	var events []event
	for i, r := range runs {
		start, known := a.place(r.started)
		if i == 0 || runs[i-1].node != r.node || !known {
			continue
		}
		down := timetext.Format(time.Duration(max(0, start-runs[i-1].end)))
		text := r.node + " restarted, " + down + " after it had stopped."
		if !runs[i-1].closed {
			text = r.node + " restarted, " + down + " after its last recorded event."
		}
		events = append(events, event{start, text})
	}
	return events
}

func (t *Timeline) failOpen(a axis) []event {
	var events []event
	for _, e := range t.episodes {
		at, known := a.place(e.first)
		if !known {
			at = unplaced
		}
		length, _ := e.last.since(e.first)
		events = append(events, event{at, fmt.Sprintf(
			"Clients failed open on %s for %s, and admitted %s outside the bound.", e.limit.Budget,
			timetext.Format(max(length, time.Millisecond)), e.limit.Quantity(e.credits))})
	}
	return events
}
