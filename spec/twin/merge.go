package twin

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/trace"
)

// followLog merges the nodes' files into one log, by index, and applies it. After each entry
// the processes that waited for it go on.
func (c *checker) followLog() error {
	for {
		next, err := c.nextReplica()
		switch {
		case err != nil:
			return err
		case next == nil:
			return c.endLog()
		case c.stopsBefore(next):
			return nil
		case next.group.checkpoint:
			err = c.resume(next)
		case !c.continues(next.index()):
			c.skip(next)
		default:
			err = c.follow(next)
		}
		if err != nil {
			return err
		}
	}
}

// nextReplica returns one that has the lowest index not yet applied, or nil. A checkpoint follows
// the entry with its index.
func (c *checker) nextReplica() (next *replica, _ error) {
	for _, r := range c.replicas {
		if err := c.passRepeated(r); err != nil {
			return nil, err
		}
		if r.full && (next == nil || r.index() < next.index() ||
			r.index() == next.index() && next.group.checkpoint) {
			next = r
		}
	}
	return next, nil
}

// continues reports whether some replica shows that no entry is missing before index.
func (c *checker) continues(index uint64) bool {
	if c.period.skipping || c.entry.cut || index <= c.period.index {
		return false
	}
	return slices.ContainsFunc(c.replicas, func(r *replica) bool {
		return r.has(index) && !r.group.hole && r.applied <= c.index
	})
}

// endLog is called when the nodes' files are at their ends.
func (c *checker) endLog() error {
	if !c.period.started {
		skipping := c.period.skipping
		if err := c.startAt(0); err != nil {
			return err
		}
		c.period.skipping = skipping
	}
	if c.period.skipping {
		c.reportHole(0)
		return errHole
	}
	return c.restoredBeyond()
}

// follow applies the entry that is next in a replica.
func (c *checker) follow(next *replica) error {
	index := next.index()
	g, err := c.agree(index)
	if err != nil {
		return err
	}
	isDated := func(r *replica) bool { return r.has(index) && r.header.Wall != 0 }
	if !slices.ContainsFunc(c.replicas, isDated) {
		c.exemptions.oldNodes = true
	}
	if !c.period.started {
		if err := c.startAt(g.from.header.Wall); err != nil {
			return err
		}
	}
	c.noteEntry(next)
	if err := c.apply(g); err != nil {
		return err
	}
	for _, r := range c.replicas {
		if r.has(index) {
			r.consume()
		}
	}
	return c.wake()
}

func (r *replica) index() uint64 { return r.group.entry.Event.Index }

// has reports whether the entry with an index is next in r.
func (r *replica) has(index uint64) bool {
	return r.full && !r.group.checkpoint && r.index() == index
}

// agree compares what the replicas wrote about entry index and returns the fullest account of
// it; of several, that of the replica that applied it first.
func (c *checker) agree(index uint64) (*group, error) {
	var best *replica
	for _, r := range c.replicas {
		if !r.has(index) {
			continue
		}
		if best == nil || r.group.fuller(&best.group) ||
			!best.group.fuller(&r.group) && r.clock == best.clock &&
				r.group.entry.Event.At < best.group.entry.Event.At {
			best = r
		}
	}
	for _, r := range c.replicas {
		if r.has(index) {
			if err := sameGroup(&best.group, &r.group); err != nil {
				return nil, err
			}
		} else if r.full && r.applied < index && !r.group.hole && !r.group.checkpoint {
			return nil, violated(ReplicasAgree, []Located{r.group.entry, best.group.entry},
				"a node applied entry %d next after %d and left out entry %d",
				r.index(), r.applied, index)
		}
	}
	if err := c.agreeOnMembers(&best.group.entry); err != nil {
		return nil, err
	}
	if err := c.compareRestored(index); err != nil {
		return nil, err
	}
	g := &best.group
	g.applied = g.applied[:0]
	for _, r := range c.replicas {
		if r.has(index) {
			g.applied = earliest(g.applied, reading{r.clock, r.group.entry.Event.At})
		}
	}
	return g, nil
}

// apply has the model take an entry and its events, and tells those who wait for them.
func (c *checker) apply(g *group) error {
	last, term, epoch := c.index, c.term, c.epoch
	c.woken, c.awaitEntry = append(c.woken, c.awaitEntry...), nil
	c.digests.remember(g.entry.Event.Index, g.entry.Event.Hash)
	if v := c.commit(g); v != nil {
		return c.shown(v, &g.entry)
	}
	c.leftOut(&g.entry.Event, last, term, epoch)
	c.observe(&g.entry, g.from)
	for i := range g.events {
		at := &g.events[i]
		if e := &at.Event; e.Index != 0 && e.Index != c.index {
			return violated(ReplicasAgree, []Located{*at, g.entry},
				"an event of entry %d follows entry %d", e.Index, c.index)
		}
		first := c.lastLimit == 0
		if v := c.command(at); v != nil {
			return c.shown(v, at)
		}
		c.observe(at, g.from)
		switch e := &at.Event; {
		case first && c.lastLimit > 0:
			c.begins()
		case e.Kind == trace.KindSession:
			c.wakeOn(c.awaitSession, e.Session)
		case e.Kind == trace.KindGrant, e.Kind == trace.KindReplay:
			c.wakeOn(c.awaitLease, e.Lease)
		}
	}
	if len(g.states) > 0 {
		if c.state = g.states[0]; c.state.Event.Index != c.index {
			return violated(ReplicasAgree, []Located{c.state, g.entry},
				"a state hash of entry %d follows entry %d", c.state.Event.Index, c.index)
		}
		if c.state.Event.Hash == "" {
			c.report.Unhashed++
		}
		c.observe(&g.states[0], g.from)
	}
	v := c.finish()
	if v == nil && !g.cut {
		v = c.foldIfDue()
	}
	if v == nil {
		v = c.overshot
	}
	if v != nil {
		return c.shown(v, &g.entry)
	}
	return nil
}

// leftOut looks at proposals that became no entries before entry e. That may be: Raft did not take
// them in time, or a leadership ended. But Raft's own entries take indexes that files tell or that
// can be counted: one for each leadership, and one for each change of members. Where an index more
// is missing, nobody can tell that no file leaves out an entry.
func (c *checker) leftOut(e *trace.Event, last, term, epoch uint64) {
	skipped, own := c.entry.skipped, c.members.between(last, e.Index)
	within := e.Term == term && e.Term == e.Epoch
	if c.epoch != epoch { // it opens another one
		own += e.Term - term
		within = term == epoch && e.Term > term
		for _, l := range c.leads[epoch] {
			if len(l.proposed) > 0 && skipped == "" {
				skipped = l.proposed[0].place()
			}
		}
	}
	if skipped != "" && within && e.Index > last+1+own {
		c.report.unknown("%s: what was proposed may be an entry between %d and %d, which no file holds",
			skipped, last, e.Index)
	}
}

// begins is called once the log has shown whether it is a successor's: processes that wait may wait
// for sessions of another cluster.
func (c *checker) begins() {
	clear(c.awaitSession)
	clear(c.awaitLease)
	for _, p := range c.processes {
		if p.waiting && !slices.Contains(c.woken, p) {
			c.woken = append(c.woken, p)
		}
	}
}

// fuller reports whether fewer events may be missing in g.
func (g *group) fuller(h *group) bool {
	return h.cut && (!g.cut || len(h.events) < len(g.events))
}

// sameGroup compares two accounts of one entry, up to where the shorter was cut.
func sameGroup(a, b *group) error {
	if a == b {
		return nil
	}
	if !same(&a.entry.Event, &b.entry.Event) {
		return disagree(a.entry, b.entry)
	}
	for i := range min(len(a.events), len(b.events)) {
		if !same(&a.events[i].Event, &b.events[i].Event) {
			return disagree(a.events[i], b.events[i])
		}
	}
	if len(a.events) != len(b.events) {
		longer, shorter := a, b
		if len(a.events) < len(b.events) {
			longer, shorter = b, a
		}
		if !shorter.cut {
			return disagree(longer.events[len(shorter.events)], shorter.entry)
		}
	}
	if len(a.states) > 0 && len(b.states) > 0 && !same(&a.states[0].Event, &b.states[0].Event) {
		return disagree(a.states[0], b.states[0])
	}
	return nil
}

// same reports whether two replicas' events are equal but for the instant of their recording.
func same(a, b *trace.Event) bool {
	at := a.At
	a.At = b.At
	equal := *a == *b
	a.At = at
	return equal
}

func disagree(a, b Located) *Violation {
	index := a.Event.Index
	text := "the replicas disagree"
	if index > 0 {
		text = fmt.Sprintf("the replicas disagree about entry %d", index)
	}
	return violated(ReplicasAgree, []Located{a, b}, "%s", text)
}

// compareRestored compares the snapshots that replicas were restored from with the state that
// the log had there. The log has no entry between its last one and entry next.
func (c *checker) compareRestored(next uint64) error {
	rest := c.restored[:0]
	for _, at := range c.restored {
		e := &at.Event
		switch {
		case e.Index >= next:
			rest = append(rest, at) // not yet
		case e.Index < c.index: // a restart from the past: its entries are compared again
		case e.T != c.T || e.Epoch != c.epoch:
			return violated(ReplicasAgree, []Located{at, c.entry.at},
				"a snapshot of entry %d has T %d and epoch %d; the log has %d and %d",
				e.Index, e.T, e.Epoch, c.T, c.epoch)
		case !c.hashFits(e):
			return violated(ReplicasAgree, []Located{at, c.state},
				"a snapshot of entry %d has hash %s; the state had %s",
				e.Index, e.Hash, c.state.Event.Hash)
		}
	}
	c.restored = rest
	return nil
}

// hashFits reports whether a snapshot's hash is the state's, where the state's is known.
func (c *checker) hashFits(e *trace.Event) bool {
	known := c.state.Line > 0 && c.state.Event.Index == e.Index && c.state.Event.Hash != ""
	return !known || e.Hash == c.state.Event.Hash
}

// restoredBeyond looks at the snapshots that are left when the log is at its end. One that
// cannot be of the log's last state is of entries that no file holds.
func (c *checker) restoredBeyond() error {
	for _, at := range c.restored {
		e := &at.Event
		if e.Index > c.index && (e.T != c.T || e.Epoch != c.epoch) && c.period.stopped < c.period.to {
			c.report.unknown("%s:%d: a snapshot of entry %d, and the nodes' files end with entry %d",
				at.File, at.Line, e.Index, c.index)
		}
	}
	return c.compareRestored(c.index + 1)
}
