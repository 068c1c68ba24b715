package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// leadership is one leadership of a node, as its file tells it.
type leadership struct {
	file  *input
	term  uint64
	up    bool  // it was not lost
	ready bool  // its node has applied the entry that opens its epoch
	start int64 // the cluster time at which its clock started, at the earliest
	clock int64 // its last reading
	// stamped says that it has proposed an entry. downtime is its record of a step, or nil.
	stamped  bool
	downtime *Located
	// sinceT is a reading, and sinceAt an instant at or before it, since which its clock has run
	// fastest. So one comparison covers all pairs.
	sinceAt, sinceT int64
	// proposed are the proposals that have not become entries, oldest first; more: there were
	// others that are not known.
	proposed []Located
	more     bool
	inferred bool // from a proposal, because the file lacks the election
}

// leadership returns the file's leadership of a term, or nil.
func (in *input) leadership(term uint64) *leadership {
	for _, l := range slices.Backward(in.leads) {
		if l.term == term {
			return l
		}
	}
	return nil
}

// lead adds a leadership to those of a file, and of a term.
func (m *model) lead(in *input, l *leadership) {
	if len(in.leads) == maxTerms {
		in.leads, in.moreLeads = in.leads[1:], true
	}
	in.leads = append(in.leads, l)
	if m.leads[l.term] == nil {
		if len(m.terms) == maxTerms {
			delete(m.leads, m.terms[0])
			m.terms = m.terms[1:]
		}
		m.terms = append(m.terms, l.term)
	}
	m.leads[l.term] = append(m.leads[l.term], l)
}

// leader is a node that gains leadership (ClusterClock!Elect; WindowLease!Recover follows with its
// epoch) or loses it (WindowLease!Failover). What it has proposed may still become an entry.
func (m *model) leader(in *input, e *trace.Event) *Violation {
	name := in.header.Recorder
	if !e.OK {
		l := in.leadership(e.Term)
		if (l == nil || !l.up) && !in.gap && !in.late {
			return refuse("Failover", "Up", "%s lost leadership of term %d, which it did not have",
				name, e.Term)
		}
		if l != nil {
			l.up = false
		}
		m.counts.step(failovers)
		return nil
	}
	if n := len(in.leads); n > 0 && !in.gap && !in.leads[n-1].inferred {
		switch last := in.leads[n-1]; {
		case last.up:
			return refuse("Elect", "Down", "%s gained leadership in term %d and had not lost that of %d",
				name, e.Term, last.term)
		case e.Term <= last.term:
			return refuse("Elect", "Term", "%s gained leadership in term %d after that of term %d",
				name, e.Term, last.term)
		}
	}
	for _, l := range m.leads[e.Term] {
		if l.file != in && (!l.inferred || l.file.header.Recorder != name) {
			return refuse("Elect", "One", "%s gained leadership in term %d, in which %s led",
				name, e.Term, l.file.header.Recorder)
		}
	}
	m.lead(in, &leadership{file: in, term: e.Term, up: true})
	m.report.Leaders++
	m.counts.step(elects)
	return nil
}

// propose reads a stamp and hands it to Raft (ClusterClock!Read, Append_). Code that slept
// between the two may do so after its leadership was lost.
func (m *model) propose(in *input, at *Located) *Violation {
	e := &at.Event
	l, name := m.leadershipOf(in, e.Epoch), in.header.Recorder
	switch {
	case l == nil && in.moreLeads:
		m.counts.step(proposes)
		return nil
	case l == nil:
		return refuse("Propose", "Led", "%s stamped under epoch %d, and never led in that term",
			name, e.Epoch)
	case !l.ready && !in.gap:
		return refuse("Propose", "Ready", "%s stamped under epoch %d before it had applied the entry "+
			"that opens it", name, e.Epoch)
	case l.ready && e.Stamp < l.start:
		return refuse("Propose", "Resume", "a stamp of %d under epoch %d, which began at %d",
			e.Stamp, e.Epoch, l.start)
	case e.Stamp < l.clock:
		return refuse("Propose", "Clock", "a stamp of %d under epoch %d, after one of %d",
			e.Stamp, e.Epoch, l.clock)
	}
	// The clock may start later than the log's time, which checkRate judges. The files of releases up
	// to 0.4.0 have no wall clock, and their leaders start at that time.
	if !l.stamped && (in.header.Wall != 0 || l.inferred || l.downtime != nil) {
		l.sinceAt, l.sinceT = e.First, e.Stamp
	}
	l.stamped = true
	// Two roundings down differ by less than 2 ns from the exact comparison.
	if l.ready && e.Stamp-l.sinceT > m.fastest(e.At-l.sinceAt)+2 {
		return refuse("Propose", "Fast", "a stamp of %d under epoch %d, whose clock was at %d only %d "+
			"ns before", e.Stamp, e.Epoch, l.sinceT, e.At-l.sinceAt)
	}
	if e.Stamp-l.sinceT < m.fastest(e.First-l.sinceAt) {
		l.sinceAt, l.sinceT = e.First, e.Stamp
	}
	l.clock = e.Stamp
	if len(l.proposed) == maxProposed {
		l.proposed, l.more = slices.Delete(l.proposed, 0, 1), true
	}
	l.proposed = append(l.proposed, *at)
	m.counts.step(proposes)
	return nil
}

// proposalOf finds the proposal that an entry comes from, by epoch and stamp, and forgets it with
// those before: a leader's entries are in the order of its stamps, so that they will be none. It
// returns the oldest of these too. Known: the entry may have been proposed, as far as files tell.
func (m *model) proposalOf(e *trace.Event) (found Located, skipped string, by *input, known bool) {
	leads := m.leads[e.Epoch]
	known = len(leads) == 0
	for _, l := range leads {
		for i := range l.proposed {
			if l.proposed[i].Event.Stamp != e.Stamp {
				continue
			}
			found, by = l.proposed[i], l.file
			if i > 0 {
				skipped = l.proposed[0].place()
			}
			l.proposed = slices.Delete(l.proposed, 0, i+1)
			return found, skipped, by, true
		}
		known = known || !l.file.tellsAll() || l.more
	}
	return found, skipped, nil, known
}

// commit is an entry of the log: WindowLease!Commit as far as it is about time, and
// ClusterClock!Valid. What its commands do follows, event by event.
func (m *model) commit(g *group) *Violation {
	e := &g.entry.Event
	proposed := m.begin(g)
	m.report.Entries++
	m.index, m.calendar.was = e.Index, m.T
	if e.Term < m.term {
		return refuse("Commit", "Term", "entry %d is of term %d, after one of term %d",
			e.Index, e.Term, m.term)
	}
	m.term = e.Term
	if m.opens(g) {
		return m.open(g)
	}
	valid, t := e.Epoch == m.epoch && m.epoch > 0, m.T
	if valid {
		t = max(m.T, e.Stamp) // WindowLease!Effect
	}
	switch {
	case e.OK != valid:
		return refuse("Commit", "Valid",
			"entry %d was stamped under epoch %d while epoch %d was open, and its effect is %t",
			e.Index, e.Epoch, m.epoch, e.OK)
	case !valid && len(g.events) > 0:
		return refuse("Commit", "Valid", "entry %d has no effect, and yet an event", e.Index)
	case e.T != t:
		return refuse("Commit", "Effect",
			"entry %d took effect at %d; with stamp %d at time %d it had to at %d",
			e.Index, e.T, e.Stamp, m.T, t)
	}
	if valid {
		if v := m.checkRate(e.T); v != nil {
			return v
		}
	}
	switch {
	case !m.opened(e.Epoch):
		return refuse("Commit", "Epoch", "entry %d was stamped under epoch %d, which was never opened",
			e.Index, e.Epoch)
	case valid && e.Stamp < m.T:
		return refuse("Commit", "Clock", "entry %d has stamp %d, and the log is at %d: no clock "+
			"starts earlier", e.Index, e.Stamp, m.T)
	case !proposed:
		return refuse("Commit", "Proposed", "entry %d has stamp %d, which no leader of epoch %d read",
			e.Index, e.Stamp, e.Epoch)
	}
	if !valid {
		m.report.Stale++
		m.counts.step(commitsStale)
		m.counts.refused(staleByEpoch)
		return nil
	}
	m.counts.step(commits)
	m.noteUnverified(t)
	if e.Version > 0 {
		if m.version < resizesBuckets && len(m.inForce) > 0 {
			m.upgradedAt = max(t, m.T)
		}
		m.setVersion(e.Version, max(t, m.T))
	}
	if t > m.T {
		m.T = t
		return m.recycle()
	}
	return nil
}

// opens reports whether an entry opens an epoch. Where its events are cut off, it must be one
// if it had effect under an epoch that was not open.
func (m *model) opens(g *group) bool {
	if len(g.events) > 0 {
		return g.events[0].Event.Kind == trace.KindEpoch
	}
	return g.cut && g.entry.Event.OK && (m.epoch == 0 || g.entry.Event.Epoch != m.epoch)
}

// open is an entry that opens an epoch, and its only event (ClusterClock!Ready, with its barrier).
func (m *model) open(g *group) *Violation {
	e := &g.entry.Event
	switch {
	case !e.OK || e.Epoch != 0 && e.Epoch != e.Term || e.Stamp != 0 || e.Term <= m.epoch:
		return refuse("Open", "Term", "entry %d of term %d cannot open an epoch after epoch %d",
			e.Index, e.Term, m.epoch)
	case e.T != m.T:
		return refuse("Open", "Time", "an epoch was opened at %d; the log's time is %d", e.T, m.T)
	case len(g.events) > 1:
		return refuse("Open", "Barrier", "entry %d opens an epoch and does more", e.Index)
	}
	if len(g.events) > 0 {
		if o := &g.events[0].Event; o.Epoch != e.Term || o.T != m.T {
			return refuse("Open", "Barrier", "epoch %d at %d was opened by an entry of term %d at %d",
				o.Epoch, o.T, e.Term, m.T)
		}
	}
	for _, applied := range m.entry.applied {
		m.epochStart.after = earliest(m.epochStart.after, applied)
	}
	m.epoch = e.Term
	if len(m.epochs) == maxTerms {
		m.epochs = m.epochs[1:]
	}
	m.epochs = append(m.epochs, m.epoch)
	m.report.Epochs++
	m.counts.step(opensEpoch)
	return nil
}

// opened reports whether an epoch was opened, as far as is remembered.
func (m *model) opened(epoch uint64) bool {
	return slices.Contains(m.epochs, epoch) || epoch > 0 && epoch <= m.start.at.Event.Epoch ||
		len(m.epochs) == maxTerms && epoch < m.epochs[0]
}

// extreme is the effective entry since which the cluster clock has run fastest: the one of
// least T - phi * First, so that one comparison covers all pairs (Theorem 0).
type extreme struct {
	clock        int
	baseAt       int64 // what excess is measured from
	baseT        int64
	excess       int64
	at, proposal Located
}

// neverFast compares the entry's cluster time and real time with all earlier ones'. What is
// known of real time is when leaders proposed.
func (m *model) neverFast(t int64) *Violation {
	p := &m.entry.proposal
	if p.Line == 0 {
		return nil
	}
	now := extreme{clock: m.entry.proposer.clock, baseAt: p.Event.First, baseT: t, at: m.entry.at,
		proposal: *p}
	i := slices.IndexFunc(m.slowest, func(x extreme) bool { return x.clock == now.clock })
	if i < 0 {
		m.slowest = append(m.slowest, now)
		return nil
	}
	x := &m.slowest[i]
	now.baseAt, now.baseT = x.baseAt, x.baseT
	// The theorem's interval is from the earlier stamp's reading to the later entry's append.
	ran := t - x.baseT - m.fastest(p.Event.At-x.baseAt)
	now.excess = t - x.baseT - m.fastest(p.Event.First-x.baseAt)
	// Two roundings down differ by less than 2 ns from the exact comparison.
	if ran-x.excess > m.fastest(m.slack())+2 {
		return violated(NeverFast, []Located{m.entry.at, *p, x.at, x.proposal},
			"cluster time ran from %d to %d, %d ns, in %d ns of real time",
			x.at.Event.T, t, t-x.at.Event.T, p.Event.At-x.proposal.Event.First)
	}
	if now.excess < x.excess {
		*x = now
	}
	return nil
}

// fastest returns how far a cluster clock may run in d of real time: d * (1+rho), rounded down.
func (m *model) fastest(d int64) int64 {
	if d < 0 {
		return -m.fastest(-d)
	}
	return d + scale(d, m.report.DriftPPM, million)
}
