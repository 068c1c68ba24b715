package twin

import (
	"fmt"

	"github.com/leased-io/leased/trace"
)

// replica is one file of a node: what one life of its state machine applied.
type replica struct {
	input
	// applied is the index up to which this state machine's history is accounted for: its last
	// entry or snapshot. 0: it began empty.
	applied uint64
	// hole: events were lost since the last entry was read, and with them perhaps entries.
	hole bool
	// restored: a snapshot was taken since the last entry was read. It may cover entries of
	// Raft's own after the one that its state is of.
	restored bool
	// members is the last change of members since the last snapshot.
	members uint64

	group group   // the next entry, if full
	full  bool    // group is filled and not consumed
	ahead Located // the event that ended the group, if any
	held  bool    // ahead is set

	// aside are events beside the log that stand after the entry's: they wait until it is
	// applied, so that all events are passed in an order in which they may have happened.
	aside []Located
}

// maxAside bounds what waits for one entry. A leader proposes far less before it applies one.
const maxAside = 4096

// group is an entry with the events that applying it wrote.
type group struct {
	from    *input
	entry   Located
	events  []Located
	states  []Located // KindState: not every replica need write one
	applied []reading // the first instant on each clock at which a replica applied it
	// cut: the file ends, or lost events, in the group; events may be missing at its end.
	cut bool
	// hole: events were lost before the entry, and with them perhaps other entries.
	hole bool
	// restored: a snapshot was taken before the entry.
	restored bool
	// over: a change of members was applied after the entry, so that no event of it follows.
	over bool
	// checkpoint says that entry begins a checkpoint, whose events are not read yet.
	checkpoint bool
}

// fill reads the next group, unless it is there or the file is at its end. It hands what is
// not of the log to the checker on the way: when the entry of a proposal is met in any file,
// the proposal was read, since it stands before that entry in its own.
func (r *replica) fill(c *checker) error {
	if !r.full {
		if err := r.release(c); err != nil {
			return err
		}
	}
	for !r.full {
		at := &r.ahead
		if !r.held {
			var err error
			if at, err = r.next(c); err != nil {
				return err
			}
			if at == nil {
				r.end()
				return nil
			}
			r.reads(&at.Event)
		}
		r.held = false
		if err := r.take(c, at); err != nil {
			return err
		}
	}
	return nil
}

// reads notes that this node has applied the entry that opens its epoch, from which on it may stamp
// (ClusterClock!Ready): its file may tell that before the log is there.
func (r *replica) reads(e *trace.Event) {
	if e.Kind != trace.KindEpoch {
		return
	}
	if l := r.leadership(e.Epoch); l != nil {
		l.ready, l.start, l.clock = true, e.T, e.T
		l.sinceAt, l.sinceT = e.At, e.T
	}
}

// open reports whether the group has its entry but perhaps not all of its events.
func (r *replica) open() bool { return r.group.entry.Line > 0 }

// end closes the last group. A file without an end line may have lost events of it.
func (r *replica) end() {
	if r.open() {
		r.group.cut = r.group.cut || !r.ended && !r.Continues()
		r.full = true
	}
}

func (r *replica) take(c *checker, at *Located) error {
	e := &at.Event
	switch {
	case e.Kind == trace.KindEntry, e.Kind == trace.KindRestore, e.Kind == trace.KindCheckpoint:
		if r.open() {
			r.ahead, r.held, r.full = *at, true, true
			return nil
		}
		if e.Kind == trace.KindCheckpoint {
			r.group.entry, r.group.checkpoint, r.full = *at, true, true
			return nil
		}
		if e.Kind == trace.KindRestore {
			c.report.Restores++
			c.restored = append(c.restored, *at)
			r.applied, r.hole, r.members, r.restored = e.Index, false, 0, true
			if e.Epoch > 0 && e.Index == 0 {
				return c.shown(refuse("Restore", "Entry", "%s has a snapshot of epoch %d and of no entry",
					r.header.Recorder, e.Epoch), at)
			}
			c.counts.step(restores)
			c.observe(at, &r.input)
			return nil
		}
		if last := max(r.applied, r.members); e.Index <= last {
			return violated(ReplicasAgree, []Located{*at},
				"entry %d was applied after entry or snapshot %d", e.Index, last)
		}
		r.group.from, r.group.entry = &r.input, *at
		r.group.hole, r.hole = r.hole, false
		r.group.restored, r.restored = r.restored, false
	case e.Kind == trace.KindState:
		if r.open() && !r.hole {
			r.group.states = append(r.group.states, *at)
		}
	case isLog(e.Kind):
		switch {
		case r.hole: // of which entry, nobody knows
		case !r.open(), r.group.over:
			return foreign(*at, "does not follow an entry")
		default:
			r.group.events = append(r.group.events, *at)
		}
	case e.Kind == trace.KindGap:
		r.hole = true
		r.group.cut = r.open()
		return r.beside(c, at)
	case e.Kind == trace.KindMembers:
		if err := c.tellMembers(r, at); err != nil {
			return err
		}
		return r.beside(c, at)
	case e.Kind == trace.KindPropose, e.Kind == trace.KindLeader, e.Kind == trace.KindMode,
		e.Kind == trace.KindCluster, e.Kind == trace.KindDowntime:
		return r.beside(c, at)
	default:
		return foreign(*at, "does not belong in a node's file")
	}
	return nil // passed with its group
}

// beside is an event beside the log: it waits for the entry that it stands behind.
func (r *replica) beside(c *checker, at *Located) error {
	if r.open() && len(r.aside) < maxAside {
		r.aside = append(r.aside, *at)
		return nil
	}
	return r.happens(c, at)
}

func (r *replica) happens(c *checker, at *Located) error {
	var v *Violation
	switch at.Event.Kind {
	case trace.KindPropose:
		v = c.propose(&r.input, at)
	case trace.KindDowntime:
		v = c.downtime(&r.input, at)
	case trace.KindLeader:
		v = c.leader(&r.input, &at.Event)
	case trace.KindMode:
		c.setMode(&at.Event, r.clock)
	}
	if v != nil {
		return c.shown(v, at)
	}
	c.observe(at, &r.input)
	return nil
}

// release lets happen what waited for the entry that was applied last.
func (r *replica) release(c *checker) error {
	aside := r.aside
	r.aside = r.aside[:0]
	for i := range aside {
		if err := r.happens(c, &aside[i]); err != nil {
			return err
		}
	}
	return nil
}

// consume forgets the group, which was checked, and keeps its memory.
func (r *replica) consume() {
	r.applied = r.group.entry.Event.Index
	r.group = group{events: r.group.events[:0], states: r.group.states[:0]}
	r.full = false
}

// foreign returns the error for an event where the schema has no place for it.
func foreign(at Located, reason string) error {
	return &trace.FormatError{File: at.File, Line: at.Line,
		Reason: fmt.Sprintf("event %q %s", at.Event.Kind, reason)}
}
