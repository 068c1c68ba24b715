package twin

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// The model follows the log from the cluster's first entry, or from a checkpoint. Where no file has
// some entries, it pauses until the next checkpoint, and begins again there.

// period is how far the model has got with the log.
type period struct {
	selection
	started bool
	// skipping says that entries are missing since the model's last one. next is the first entry
	// that a file has after them, and stopped the wall clock reading of the last one before.
	skipping bool
	next     uint64
	stopped  int64
	// firstT is the cluster time at which the model began.
	firstT int64
	// aborted says that the check has stopped at a violation that lost events may explain.
	aborted bool
}

// noteEntry dates the entry that is next in r, and with it the beginning of the check.
func (c *checker) noteEntry(r *replica) {
	date := c.dateOfNext(r)
	if date == 0 {
		return
	}
	c.period.stopped = date
	began := time.Unix(0, date-(r.group.entry.Event.T-c.period.firstT)).UTC()
	if began.Before(c.report.From) {
		c.report.From = began
	}
}

// stopsBefore reports whether the selected period is covered without the next entry of r. Entries
// may be missing after the period.
func (c *checker) stopsBefore(r *replica) bool {
	p := &c.period
	switch {
	case !p.started || p.skipping || p.to == math.MaxInt64:
		return false
	case !r.group.checkpoint && c.continues(r.index()):
		if c.dateOfNext(r) <= p.end {
			return false
		}
		// A replay may have dated the entry late, unless cluster time confirms the date, or its new
		// leader has recorded it.
		e, pause := &r.group.entry.Event, p.end-p.stopped
		isLeader := func(r *replica) bool { return r.leadership(e.Epoch) != nil }
		elected := e.Epoch != c.epoch && slices.ContainsFunc(c.replicas, isLeader)
		if !elected && e.T-c.T < pause-pause/16-maxSkew {
			p.end = p.stopped
		}
	case p.stopped < p.to:
		return false
	default:
		p.end = p.stopped
	}
	p.truncated = true
	return true
}

// skip passes the next entry of r, which does not follow the model's last one.
func (c *checker) skip(r *replica) {
	if !c.period.skipping {
		c.period.skipping, c.period.next = true, r.index()
	}
	r.consume()
}

// reportHole says which entries are missing.
func (c *checker) reportHole(resumed int64) {
	advice := ""
	if c.period.stopped != 0 && resumed != 0 {
		advice = " (" + formatWall(c.period.stopped) + " to " + formatWall(resumed) +
			"); select a period before or after that"
	}
	c.report.unknown("the nodes' files lack the log between entries %d and %d%s", c.index,
		c.period.next, advice)
}

func formatWall(wall int64) string { return time.Unix(0, wall).UTC().Format(time.RFC3339) }

// startAt lets the processes begin, once the model has its first state.
func (c *checker) startAt(wall int64) error {
	if !c.period.started && wall != 0 {
		c.report.From, c.period.firstT = time.Unix(0, wall).UTC(), c.T
	}
	c.period.started, c.period.skipping = true, false
	for _, p := range c.processes {
		c.resync(p)
		if p.eof {
			continue
		}
		if err := c.advance(p); err != nil {
			return err
		}
	}
	return nil
}

// resume begins with the checkpoint that is next in r, after judging what the model had before.
func (c *checker) resume(r *replica) error {
	at := r.group.entry
	if at.Event.Index < c.period.index {
		_, err := r.readCheckpoint(c, nil)
		return err
	}
	date := c.period.dates.date(at.Event.Index, at.Event.T, r.wallAt(at.Event.At))
	if c.period.started && c.index > 0 {
		if !c.period.skipping {
			c.period.next = at.Event.Index + 1
		}
		c.reportHole(date)
		if err := c.firstDoubt(errHole); !errors.Is(err, errHole) {
			return err
		}
		if err := c.judgeEnd(); err != nil {
			return err
		}
		c.forgetAll()
	}
	c.reset()
	loader := c.load(&at, r.clock, date)
	c.observe(&at, &r.input)
	complete, err := r.readCheckpoint(c, func(at *Located) error {
		err := loader.add(at)
		if k := at.Event.Kind; err == nil && k != trace.KindAccount && k != trace.KindLease {
			c.observe(at, &r.input)
		}
		return err
	})
	if err != nil || !complete {
		c.reset()
		c.period.skipping, c.period.next = true, at.Event.Index
		return err
	}
	if v := loader.finish(); v != nil {
		return c.shown(v, &at)
	}
	if !c.period.started {
		c.report.Checkpoint = at.Event.Index
	}
	c.digests.remember(at.Event.Index, at.Event.Hash)
	return c.startAt(c.start.wall)
}

// reset empties the model. It keeps the totals, and what belongs to single files. To the new
// model, a process that was read before begins late.
func (c *checker) reset() {
	old := c.model
	c.model = newModel(c.opts, c.report)
	c.totals, c.leads, c.terms = old.totals, old.leads, old.terms
	clear(c.awaitLease)
	clear(c.awaitSession)
	c.awaitEntry, c.woken = nil, nil
	for _, p := range c.processes {
		if c.period.started {
			p.late, p.began = true, p.latest
		}
		p.uses, p.lostDebt, p.clientClock = make(map[uint64]*priorUse), nil, clientClock{}
		clear(p.modes) // the missing entries may have changed them
	}
}

// readCheckpoint passes each event of the checkpoint that is next in r to take, unless that is nil.
// It reports whether the checkpoint is complete.
func (r *replica) readCheckpoint(c *checker, take func(*Located) error) (complete bool, _ error) {
	index := r.index()
	r.group, r.full = group{events: r.group.events[:0], states: r.group.states[:0]}, false
	for {
		at, err := r.next(c)
		if at == nil {
			return false, err
		}
		switch at.Event.Kind {
		case trace.KindCheckpointEnd:
			r.applied, r.hole = index, false
			return true, nil
		case trace.KindGap, trace.KindEntry, trace.KindRestore, trace.KindCheckpoint, trace.KindPropose,
			trace.KindLeader, trace.KindMembers, trace.KindDowntime:
			r.ahead, r.held = *at, true
			return false, nil
		}
		if take != nil {
			if err := take(at); err != nil {
				return false, err
			}
		}
	}
}

// skipBeforePeriod reports whether the event that p has just read precedes the selected period. The
// process then counts as beginning after it.
func (c *checker) skipBeforePeriod(p *process) bool {
	if !c.period.isBefore(p.wallAt(p.latest)) {
		return false
	}
	p.late, p.began, p.gap = true, p.latest, false
	return true
}

// isExemptionAfterPeriod reports whether e has shadow or fail-open admissions that all follow the
// selected period. No such event waits for the log, so the log's end does not stop them.
func (c *checker) isExemptionAfterPeriod(p *process, e *trace.Event) bool {
	isExemption := e.Kind == trace.KindShadow || e.Kind == trace.KindFailOpen
	return isExemption && p.wallAt(e.First) > c.period.end
}

// countsGap reports whether events that a recorder lost between two readings may be of the period.
func (c *checker) countsGap(in *input, from, to int64) bool {
	switch wall := in.wallAt(to); {
	case wall == 0: // a node's missing entries also show by their indexes
		return in.header.Role != trace.RoleNode || c.period.index == 0 || c.period.started
	case in.header.Role == trace.RoleNode:
		return wall >= c.period.wall && in.wallAt(from) <= c.period.to
	default:
		return !c.period.isBefore(wall)
	}
}

// skewAtEnd returns how far the dates of p and of the log's last entry may differ. Both are
// extrapolated from a header, by clocks that drift.
func (c *checker) skewAtEnd(p *process) int64 {
	if c.oneClock() {
		return maxSkew
	}
	began := p.header.Wall
	for _, r := range c.replicas {
		began = earlier(began, r.header.Wall)
	}
	return maxSkew + max(0, c.period.stopped-began)/million*2*c.report.DriftPPM
}

// skipTail skips the rest of a process that waits for the log, and reports true, if the log goes on
// and the waiting event can follow its last checked entry.
func (c *checker) skipTail(p *process) (bool, error) {
	waited := p.wallAt(p.head.Event.At)
	if c.logEnded() || c.period.stopped == 0 || !p.late && isUse(p.head.Event.Kind) ||
		waited != 0 && waited < c.period.stopped-c.skewAtEnd(p) {
		return false, nil
	}
	for at := &p.head; at != nil && p.wallAt(at.Event.At) <= c.period.to; {
		switch e := &at.Event; e.Kind {
		case trace.KindAdmit, trace.KindPartsAdmit, trace.KindFailOpen, trace.KindShadow:
			c.undecided.tail += min(max(0, e.N), mostCredits)
		case trace.KindBatchAdmit:
			c.undecided.tail += sumCosts(e.Costs)
		}
		var err error
		if at, err = p.next(c); err != nil {
			return false, err
		}
	}
	return true, nil
}

// isUse reports whether an event needs an earlier acceptance of its lease.
func isUse(k trace.Kind) bool {
	return k == trace.KindAdmit || useOf(k) != "Expire" || k == trace.KindExpire
}

// undecided counts the admitted credits that the nodes' files cannot account for: on leases from
// before the period, and after the end of the log.
type undecided struct{ prior, tail int64 }

// endedBeforePeriod returns a function that reports whether all files of a client did.
func (c *checker) endedBeforePeriod() func(recorder string) bool {
	active := make(map[string]bool)
	for _, p := range c.processes {
		if !p.eof || !c.period.isBefore(p.wallAt(p.latest)) {
			active[p.header.Recorder] = true
		}
	}
	return func(recorder string) bool { return !active[recorder] }
}

// reportPeriod puts the period into the report, and says what is missing at its ends.
func (c *checker) reportPeriod() {
	r, from, to := c.report, c.opts.From, c.opts.To
	for _, in := range c.replicas {
		last := in.latest
		if in.gap && in.wallAt(in.lostSince) > c.period.to {
			last = in.lostSince
		}
		wall := time.Unix(0, min(in.wallAt(last), c.period.end)).UTC()
		if !r.From.IsZero() && wall.After(r.To) {
			r.To = wall
		}
	}
	r.Fleet = slices.DeleteFunc(r.Fleet, c.endedBeforePeriod())
	if n := c.undecided.prior; n > 0 {
		r.unchecked("%s admitted on leases that were granted before the period",
			count(n, "credit"))
	}
	if n := c.undecided.tail; n > 0 {
		r.unchecked("%s admitted after the nodes' files end", count(n, "credit"))
	}
	endsEarly := r.To.Before(from)
	if r.To.Before(r.From) { // the check has followed no entry after its checkpoint
		r.To = r.From
	}
	switch {
	case from.IsZero() && to.IsZero():
	case r.From.IsZero():
		r.unknown("the nodes' files have no timestamped entry in the selected period")
	case !to.IsZero() && r.From.After(to):
		r.unknown("the nodes' files begin at %s, after the selected period",
			formatWall(r.From.UnixNano()))
	case endsEarly && c.period.aborted: // the report already has that reason
	case endsEarly && c.period.truncated:
		r.unknown("no log entry is provably in the selected period: the nodes' files pause at %s, "+
			"and continue after the period", formatWall(r.To.UnixNano()))
	case endsEarly:
		r.unknown("the nodes' files end at %s, before the selected period", formatWall(r.To.UnixNano()))
	default:
		if !from.IsZero() && from.Before(r.From) {
			r.unchecked("the time from %s until the nodes' files begin", formatWall(from.UnixNano()))
		}
		if to.After(r.To) {
			r.unchecked("the time from the end of the nodes' files until %s", formatWall(to.UnixNano()))
		}
	}
}
