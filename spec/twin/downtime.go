package twin

import (
	"fmt"
	"math"
	"time"
)

// An epoch's clock may start later than the log's time (R2, ClusterClock!OnReady): by an age that
// a monotonic clock measured, or by downtime that only wall clocks measured. neverFast checks both
// if the entries before and after the step were proposed on one clock. This file reports the steps
// that rest on wall clocks, and the time that no file can confirm.

// maxDowntimes bounds Report.Downtimes. A host that is off every night adds one a day.
const maxDowntimes = 400

// Downtime is a step of cluster time that only wall clocks measured. The bound across it assumes
// that they were correct.
type Downtime struct {
	Node  string `json:"node"` // the leader that counted it
	Epoch uint64 `json:"epoch"`
	// Amount is the step in nanoseconds, and Stamp the cluster time at its end.
	Amount int64 `json:"amount"`
	Stamp  int64 `json:"stamp"`
}

func (d Downtime) describe() string {
	return fmt.Sprintf("%s counted %s of downtime when it opened epoch %d", d.Node,
		formatElapsed(time.Duration(d.Amount)), d.Epoch)
}

// assumptions returns a sentence for each downtime step.
func (r *Report) assumptions() (sentences []string) {
	const assumes = "; the bound across %s assumes correct wall clocks"
	for _, d := range r.Downtimes {
		sentences = append(sentences, d.describe()+fmt.Sprintf(assumes, "this step"))
	}
	if more := r.DowntimeSteps - int64(len(r.Downtimes)); more > 0 {
		sentences = append(sentences, fmt.Sprintf("leaders counted %s"+assumes,
			count(more, "later downtime step"), "each"))
	}
	return sentences
}

// downtime takes a leader's record of a step. The step has effect with the epoch's first entry.
func (m *model) downtime(in *input, at *Located) *Violation {
	e := &at.Event
	l, name := m.leadershipOf(in, e.Epoch), in.header.Recorder
	switch {
	case l == nil || !l.ready && !in.gap:
		return refuse("Downtime", "Ready", "%s counted downtime under epoch %d before it had led in "+
			"that term and applied the entry that opens it", name, e.Epoch)
	case l.stamped || l.downtime != nil:
		return refuse("Downtime", "First", "%s counted downtime after the clock of epoch %d had started",
			name, e.Epoch)
	case e.Amount <= 0 || e.Stamp < e.Amount || e.Stamp-e.Amount < l.start:
		return refuse("Downtime", "Amount", "%d ns of downtime cannot end at %d in epoch %d, which "+
			"was opened at %d", e.Amount, e.Stamp, e.Epoch, max(0, l.start))
	}
	l.start, l.downtime = e.Stamp, copyOf(at)
	return nil
}

// leadershipOf returns the file's leadership of a term. It infers one if the file may lack the
// election, and otherwise returns nil.
func (m *model) leadershipOf(in *input, term uint64) *leadership {
	l := in.leadership(term)
	if l == nil && (in.gap || in.late) {
		l = &leadership{file: in, term: term, up: true, ready: true, more: true, inferred: true,
			start: math.MinInt64, clock: math.MinInt64}
		m.lead(in, l)
	}
	return l
}

// epochStart is what the model knows about the step from one epoch's clock to the next one's.
type epochStart struct {
	epoch uint64 // of the last entry that had effect
	// after has, for each clock that tells one, a reading since which cluster time may have advanced
	// from that entry's.
	after []reading
}

// checkRate checks the current entry, which advances cluster time to t, against real time.
func (m *model) checkRate(t int64) *Violation {
	var leader *leadership
	if m.epochStart.epoch != m.epoch {
		if leader = m.reportDowntime(); leader == nil {
			m.noteUnverifiedStart(t)
		}
	}
	if v := m.neverFast(t); v != nil {
		if leader != nil {
			v.Text += fmt.Sprintf("; the step includes %d ns of downtime by the wall clocks, which "+
				"were wrong", leader.downtime.Event.Amount)
			v.Events = append(v.Events, *leader.downtime)
		}
		return v
	}
	s := &m.epochStart
	s.epoch, s.after = m.epoch, append(s.after[:0], m.entry.applied...)
	if p := &m.entry.proposal; p.Line > 0 {
		s.after = earliest(s.after, reading{m.entry.proposer.clock, p.Event.First})
	}
	return nil
}

// reportDowntime lists the step with which the open epoch starts, and returns the leadership that
// counted it, or nil.
func (m *model) reportDowntime() *leadership {
	for _, l := range m.leads[m.epoch] {
		if l.downtime == nil || l.downtime.Event.Stamp <= m.T {
			continue
		}
		r, e := m.report, &l.downtime.Event
		r.DowntimeSteps++
		if len(r.Downtimes) < maxDowntimes {
			r.Downtimes = append(r.Downtimes, Downtime{l.file.header.Recorder, e.Epoch, e.Amount, e.Stamp})
		}
		return l
	}
	return nil
}

// noteUnverifiedStart notes the part of an epoch's first step, to t, that the leader's clock does
// not confirm. A node counts an entry's age from its receipt, but records only when it applied it.
func (m *model) noteUnverifiedStart(t int64) {
	p := &m.entry.proposal
	if m.oneClock() || m.T == 0 || p.Line == 0 {
		return
	}
	since, known := on(m.epochStart.after, m.entry.proposer.clock)
	if !known {
		return
	}
	if excess := t - m.T - m.fastest(p.Event.At-since); excess > m.slack()+clockRounding {
		m.unverified.atStarts += excess
		m.unverified.until, m.entry.unverifiedUntil = t, t
	}
}
