package twin

import "github.com/leased-io/leased/trace"

// Check 1: the nodes applied one log, and time does not go back in it.
//
// The models assume the first from Raft, as the single variable done of ClusterClock:
//
//	OnlyGrows == [][Prefix(done, done')]_vars
//
// The checker calls it ReplicasAgree. An entry's first event has a running digest of the state
// machine's results, so replicas that have diverged once also differ in every later entry.

// entry is a log entry with its events, as the replicas that were read so far recorded it.
type entry struct {
	events []trace.Event // the first one is the entry itself
	where  []position
	text   [][]byte // the lines of the events
	// complete says that some replica's file goes on after these events, so that none is missing.
	complete bool
	// follows says that some replica's file has no entry missing before this one.
	follows bool
	state   located // the hash of the whole state, if a replica recorded one
	modes   []trace.Event
}

// located is an event and its line.
type located struct {
	trace.Event
	where position
}

// readEntry reads a replica's copy of the entry that is its current event, and compares it with the
// other copies. A file that ends or has a gap within the entry may have fewer events.
func (l *logReader) readEntry(r *replica, e *entry) {
	n := 0
	for more := true; more; more = l.advance(r) && !startsGroup(r.event.Kind) {
		switch r.event.Kind {
		case trace.KindMode: // releases up to 0.4.0 do not record it
			e.modes = append(e.modes, r.event)
		case trace.KindState: // the nodes do not hash their states at the same entries
			if e.state.where != 0 && !sameEvent(&e.state.Event, &r.event) {
				l.disagree(e, e.state.where, r.where)
			}
			e.state = located{r.event, r.where}
		default:
			switch {
			case n == len(e.events) && !e.complete:
				e.add(r)
			case n == len(e.events):
				l.disagree(e, e.where[0], r.where)
				return
			case !sameEvent(&e.events[n], &r.event):
				l.disagree(e, e.where[n], r.where)
			}
			n++
		}
		for n < len(e.events) && r.skipRepeat(e.text[n]) {
			n++
		}
	}
	complete := r.Complete() || r.Continues() || !r.done && r.event.Kind != trace.KindGap
	if complete && n < len(e.events) {
		l.disagree(e, e.where[n], r.entryAt)
	}
	e.complete = e.complete || complete
}

// compareFormats compares what both formats record alike of an entry: its digest and the state's.
func (l *logReader) compareFormats(a, b *entry) {
	switch {
	case len(a.events) == 0 || len(b.events) == 0:
	case !sameEvent(&a.events[0], &b.events[0]):
		l.disagree(a, a.where[0], b.where[0])
	case a.state.where != 0 && b.state.where != 0 && !sameEvent(&a.state.Event, &b.state.Event):
		l.disagree(a, a.state.where, b.state.where)
	}
}

// checkNotOmitted is called for a replica whose next entry is later than e.
func (l *logReader) checkNotOmitted(r *replica, e *entry) {
	if index := e.events[0].Index; r.event.Kind == trace.KindEntry && !r.lost && r.applied < index {
		l.violated(ReplicasAgree, []position{r.where, e.where[0]},
			"a node applied entry %d after entry %d, and omitted entry %d",
			r.event.Index, r.applied, index)
	}
}

// checkMonotone checks ClusterClock!Monotone, with rule R4: an entry that has an effect takes it at
// max(T, stamp), and any other entry leaves the time as it is.
//
//	Monotone == \A i, j \in Eff : i <= j => done[i].stamp <= done[j].stamp
func (l *logReader) checkMonotone(e *entry) {
	first, want := &e.events[0], l.now
	if first.OK {
		want = max(l.now, first.Stamp)
	}
	if first.T != want {
		l.violated(Monotone, e.where[:1], "entry %d moves cluster time from %d to %d, not to %d",
			first.Index, l.now, first.T, want)
	}
}

func (l *logReader) disagree(e *entry, a, b position) {
	l.violated(ReplicasAgree, []position{a, b}, "the replicas disagree about entry %d",
		e.events[0].Index)
}

// sameEvent reports whether two events are equal, apart from the time of their recording.
func sameEvent(a, b *trace.Event) bool {
	other := *b
	other.At = a.At
	return *a == other
}

// startsGroup reports whether an event ends the events of the entry before it.
func startsGroup(kind trace.Kind) bool {
	return kind == trace.KindEntry || isStart(kind) || kind == trace.KindRestore ||
		kind == trace.KindGap
}

// isStart reports whether a check can start at an event.
func isStart(kind trace.Kind) bool {
	return kind == trace.KindPreamble || kind == trace.KindCheckpoint
}

// add appends a replica's current event. It reuses the buffers of earlier entries.
func (e *entry) add(r *replica) {
	n := len(e.events)
	e.events, e.where = append(e.events, r.event), append(e.where, r.where)
	if n == len(e.text) {
		e.text = append(e.text, nil)
	}
	e.text[n] = append(e.text[n][:0], r.Text()...)
}

func (e *entry) reset() {
	e.events, e.where, e.modes = e.events[:0], e.where[:0], e.modes[:0]
	e.complete, e.follows, e.state.where = false, false, 0
}
