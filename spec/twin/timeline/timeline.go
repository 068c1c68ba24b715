// Package timeline renders the result of a trace check as one self-contained HTML page.
//
// The checker computes the curves, over cluster time. A Timeline observes the same pass over the
// files, and collects what the checker has no use for: the relation of cluster time to clock time,
// the leaders and the outages. It has no part in the verdict.
//
// The page has no script and loads nothing. Charts are inline SVG.
//
// The Go API of this package may change in any release.
package timeline

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

const (
	// maxTerms bounds the memory for a cluster that holds elections without end. The oldest terms
	// are dropped, and their times are extrapolated from the oldest one that is kept.
	maxTerms = 10_000
	// maxEpisodes bounds the memory for fail-open episodes. Later ones are left out.
	maxEpisodes = 1000
	// episodeGap is the longest pause between two fail-open admissions of one episode.
	episodeGap = 10 * time.Second
)

// Timeline collects the history of a cluster during a check. The zero value is ready to use. Its
// memory grows with the number of files, but not with the number of events.
type Timeline struct {
	terms     []*term // ordered by number
	processes map[processID]*process
	episodes  []*episode
	// truncated is set once a term or an episode was left out.
	truncated bool
	// loaded is set from the load of a backup until its preamble, where the check starts again.
	loaded bool
}

// term is a Raft term that had a leader.
type term struct {
	number uint64
	leader *process // nil if the leader's files are missing
	// gained and lost are the leader's own events, or zero if they were not recorded.
	gained, lost reading
	// downtime is the step of cluster time at the term's start that only wall clocks measured.
	downtime time.Duration

	// first and last are the cluster times of the term's entries, if it has any.
	first, last int64
	hasEntries  bool
	anchor      anchor
}

// processID identifies one run of a node. Files up to release 0.4.0 have no stream, but there is
// one for each run.
type processID struct {
	node, stream string
	start        int64
}

// process is one run of a node, from its start to its shutdown or crash.
type process struct {
	node    string
	started reading // zero if the first file of the run is missing
	last    reading
	// closed says that the trace was closed in order, and continues that the latest event read
	// announces another file.
	closed, continues bool
}

// episode is a series of fail-open admissions on one limit, by any client.
type episode struct {
	limit       twin.Account
	first, last reading
	credits     int64
}

// Observe takes one event and the header of its file. Pass it as twin.Options.Observe.
func (t *Timeline) Observe(header, e *trace.Event) {
	switch {
	case header.Role == trace.RoleNode:
		t.observeNode(header, e)
	case e.Kind == trace.KindFailOpen:
		t.observeFailOpen(header, e)
	}
}

func (t *Timeline) observeNode(header, e *trace.Event) {
	p, now := t.process(header), newReading(header, e.At)
	p.last, p.continues = now, false
	switch e.Kind {
	case trace.KindEnd:
		p.closed, p.continues = e.Segment == 0, e.Segment != 0
	case trace.KindRestore:
		t.loaded = t.loaded || e.OK
	case trace.KindPreambleEnd, trace.KindCheckpointEnd:
		if t.loaded { // cluster time has stepped
			t.terms, t.loaded = nil, false
		}
	case trace.KindLeader:
		term := t.term(e.Term)
		term.leader = p
		if e.OK {
			term.gained = now
		} else {
			term.lost = now
		}
	case trace.KindPropose:
		term := t.term(e.Epoch)
		term.leader, term.anchor = p, anchor{stamp: e.Stamp, reading: now, exact: true}
	case trace.KindDowntime:
		t.term(e.Epoch).downtime = time.Duration(e.Amount)
	case trace.KindEntry:
		if e.OK {
			t.term(e.Term).addEntry(e.T, now)
		}
	}
}

func (t *term) addEntry(clusterTime int64, applied reading) {
	if !t.hasEntries {
		t.first, t.hasEntries = clusterTime, true
	}
	t.first, t.last = min(t.first, clusterTime), max(t.last, clusterTime)
	t.anchor.improve(clusterTime, applied)
}

func (t *Timeline) process(header *trace.Event) *process {
	id := processID{node: header.Recorder, stream: header.Stream}
	if header.Stream == "" {
		id.start = header.At
	}
	p := t.processes[id]
	if p == nil {
		p = &process{node: header.Recorder}
		if header.Segment <= 1 {
			p.started = newReading(header, header.At)
		}
		if t.processes == nil {
			t.processes = map[processID]*process{}
		}
		t.processes[id] = p
	}
	return p
}

// term returns the term with a number, and creates it if necessary.
func (t *Timeline) term(number uint64) *term {
	i, found := slices.BinarySearchFunc(t.terms, number, func(t *term, number uint64) int {
		return cmp.Compare(t.number, number)
	})
	if found {
		return t.terms[i]
	}
	created := &term{number: number}
	t.terms = slices.Insert(t.terms, i, created)
	if len(t.terms) > maxTerms {
		t.terms, t.truncated = t.terms[1:], true
	}
	return created
}

// observeFailOpen adds admissions to an episode that is close in time, or else starts one.
func (t *Timeline) observeFailOpen(header, e *trace.Event) {
	limit := twin.Account{Budget: e.Budget, Metric: e.Metric, Per: e.Per}
	first, last := newReading(header, e.First), newReading(header, e.Last)
	for _, known := range slices.Backward(t.episodes) {
		after, ok := first.since(known.last)
		before, _ := known.first.since(last)
		if known.limit != limit || !ok || max(after, before) > episodeGap {
			continue
		}
		if d, _ := first.since(known.first); d < 0 {
			known.first = first
		}
		if d, _ := last.since(known.last); d > 0 {
			known.last = last
		}
		known.credits += e.N
		return
	}
	if len(t.episodes) == maxEpisodes {
		t.truncated = true
		return
	}
	t.episodes = append(t.episodes, &episode{limit, first, last, e.N})
}
