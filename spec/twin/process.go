package twin

import (
	"errors"

	"github.com/leased-io/leased/trace"
)

// process is one file of the fleet: the limiters of one process.
type process struct {
	input
	head    Located // the event that waits for the log, if waiting
	waiting bool
	// elsewhere counts the events of sessions of other clusters.
	elsewhere int64
	// unrecorded is this process's share of Report.Unrecorded.
	unrecorded int64
	// doubt is what the log violates if this file lacks an event. If not, that event stands behind
	// the one that waits, which then waits in vain. What comes first tells: that it goes on,
	// or the end of the log.
	doubt *Violation
	// lostDebt is what the waiting event violates, unless the log goes on to lower the debt's limit.
	lostDebt *Violation

	clientClock clientClock
	lag         clockLag // unlike clientClock, it is kept across a hole in the log
	clientEvidence

	// after is the reading from which the process's events surely follow the model's checkpoint.
	after int64
	uses  map[uint64]*priorUse // by lease
	// reserves says that the process has recorded a reservation.
	reserves bool
}

// doubts notes a doubt. The first one counts.
func (p *process) doubts(v *Violation) {
	if p.doubt == nil {
		p.doubt = v
	}
}

// advance reads on until an event needs the log to be further, or the end. Everything that an
// event rests on was in the log before it happened (a session before its first request, a
// grant before its acceptance), so that reading ahead of the log never reads ahead of causes.
func (c *checker) advance(p *process) error {
	for {
		at := &p.head
		if !p.waiting {
			var err error
			if at, err = p.next(c); err != nil {
				return err
			}
			if at == nil {
				return c.processEnds(p)
			}
			if c.skipBeforePeriod(p) || c.isExemptionAfterPeriod(p, &at.Event) {
				continue
			}
			p.reserves = p.reserves || at.Event.Reservation != 0
		}
		if c.elsewhere(at.Event.Session) {
			c.skipOtherCluster(p, at)
			p.waiting = false
			continue
		}
		if taken, v := c.handlePrior(p, at); v != nil {
			return c.shown(v, at)
		} else if taken {
			p.waiting = false
			continue
		}
		blocked, err := c.happens(p, at)
		if !blocked && p.doubt != nil {
			return p.doubt
		}
		if err != nil {
			return err
		}
		if blocked {
			if !p.waiting {
				p.head, p.waiting = *at, true
			}
			return nil
		}
		p.waiting = false
		p.noteCausality(&at.Event)
		c.observe(at, &p.input)
	}
}

// wake lets the processes go on whose wait may be over.
func (c *checker) wake() error {
	for len(c.woken) > 0 {
		woken := c.woken
		c.woken = nil
		for _, p := range woken {
			if err := c.advance(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// wakeOn marks those that wait for id in queue.
func (c *checker) wakeOn(queue map[uint64][]*process, id uint64) {
	if waiting := queue[id]; waiting != nil {
		c.woken = append(c.woken, waiting...)
		delete(queue, id)
	}
}

func (c *checker) processEnds(p *process) error {
	if !p.ended && !p.skipped {
		c.report.note("%s has no end line: its process is still running or has crashed", p.Name())
	}
	if p.elsewhere > 0 {
		c.report.note("%s has %d events of sessions of the cluster before this one, or after it, "+
			"by a restore from a backup; they are not judged here", p.Name(), p.elsewhere)
	}
	if v := c.ends(p); v != nil {
		return v
	}
	return nil
}

// happens takes an event of a process. It reports true, having done nothing, if the log is not far
// enough: the process then waits.
func (c *checker) happens(p *process, at *Located) (blocked bool, err error) {
	e := &at.Event
	wait := func(queue map[uint64][]*process, id uint64) (bool, error) {
		queue[id] = append(queue[id], p)
		return true, nil
	}
	var v *Violation
	switch e.Kind {
	case trace.KindSend, trace.KindDenied, trace.KindAccept, trace.KindDrop, trace.KindOwe:
		if e.Session > c.lastSession {
			return wait(c.awaitSession, e.Session)
		}
	case trace.KindAdmit, trace.KindGiveUp, trace.KindRelease, trace.KindExpire, trace.KindRefund,
		trace.KindRepay:
	case trace.KindBatchSend, trace.KindBatchAdmit, trace.KindBatchGiveUp:
		return c.happensInBatch(p, at)
	case trace.KindPartsAccept, trace.KindPartsRelease, trace.KindPartsAdmit, trace.KindPartsRefund:
		return c.happensToParts(p, at)
	case trace.KindFailOpen:
		c.failOpen(p, at)
		return false, nil
	case trace.KindShadow:
		c.admitInShadowMode(p, at)
		return false, nil
	case trace.KindGap:
		return false, nil
	default:
		return false, foreign(*at, "does not belong in a client trace")
	}
	if e.Lease > c.lastLease {
		return wait(c.awaitLease, e.Lease)
	}
	switch e.Kind {
	case trace.KindSend:
		v = c.send(p, at)
	case trace.KindAccept:
		if blocked, v = c.accept(p, at); blocked {
			if c.leases[e.Lease].ends-e.TTL == c.T { // the next entry may take effect at T, too
				c.awaitEntry = append(c.awaitEntry, p)
				return true, nil
			}
			return wait(c.awaitLease, e.Lease)
		}
	case trace.KindDenied:
		v = c.denied(p, at)
	case trace.KindDrop:
		v = c.drop(p, at)
	case trace.KindOwe:
		return c.checkDebt(p, at)
	default:
		v = c.use(p, at)
	}
	if v != nil {
		return false, c.shown(v, at)
	}
	return false, nil
}

// checkDebt handles an Owe event. A debt falls when a log entry lowers its limit. The process may
// have been read ahead of that entry, and then waits for it.
func (c *checker) checkDebt(p *process, at *Located) (blocked bool, err error) {
	if p.lostDebt != nil && c.logIsPast(p, &at.Event) {
		p.doubt = p.lostDebt
		return false, p.doubt
	}
	p.lostDebt = nil
	fell, v := c.owe(p, at)
	switch {
	case fell:
		p.lostDebt, c.awaitEntry = c.shown(v, at), append(c.awaitEntry, p)
		return true, nil
	case v != nil:
		return false, c.shown(v, at)
	}
	return false, nil
}

// logIsPast reports whether the latest entry cannot have caused the event on which p waits: the log
// has a later request of p or the end of the session, or a shared clock shows a later proposal.
func (c *checker) logIsPast(p *process, e *trace.Event) bool {
	if s := c.sessions[e.Session]; p.doubt != nil || s == nil || s.over {
		return true
	}
	proposed, shared := on(c.entry.now().before, p.clock)
	return shared && proposed > e.At+int64(c.opts.Slack)
}

// happensInBatch is happens for the events of direct decisions.
func (c *checker) happensInBatch(p *process, at *Located) (blocked bool, err error) {
	if id := at.Event.Session; id > c.lastSession {
		c.awaitSession[id] = append(c.awaitSession[id], p)
		return true, nil
	}
	blocked, v := c.batchEvent(p, at)
	if v != nil {
		return false, c.shown(v, at)
	}
	if blocked {
		c.awaitEntry = append(c.awaitEntry, p)
	}
	return blocked, nil
}

// judgeWaiting decides what it means that processes still wait when the log is at its end. If
// every node's recording was closed in order, the log is all there is, and what they wait for
// never was.
func (c *checker) judgeWaiting() error {
	for _, p := range c.processes {
		if !p.waiting {
			continue
		}
		told := p.head.Event.Lease > 0 && p.head.Event.Lease <= c.lastLease
		if c.logEnded() && !c.afterNodes(p) || p.doubt != nil && told {
			return c.inVain(p)
		}
		if p.doubt != nil {
			return p.doubt
		}
		if skipped, err := c.skipTail(p); err != nil {
			return err
		} else if !skipped {
			c.report.unknown("the nodes' files lack the log entry that %s depends on", p.head.place())
			if c.successor.is && p.head.Event.Session > c.lastSession {
				c.report.unknown("if a backup was restored again after this cluster, pass the new " +
					"nodes' files with --successor")
			}
		}
	}
	return nil
}

// firstDoubt returns the doubt that there was before the log broke, or what broke it.
func (c *checker) firstDoubt(err error) error {
	if _, ok := errors.AsType[*Violation](err); !ok && !errors.Is(err, errHole) {
		return err
	}
	for _, p := range c.processes {
		if p.doubt != nil {
			return p.doubt
		}
	}
	return err
}

// afterNodes reports whether what p waits for may have happened after all that the nodes' files
// hold: other nodes, whose files are not there, may have gone on.
func (c *checker) afterNodes(p *process) bool {
	last, known := int64(0), false
	for _, r := range c.replicas {
		if r.clock == p.clock {
			last, known = max(last, r.last), true
		}
	}
	if !known { // recording may have been switched off on the nodes first
		return p.header.Stream != "" && !isUse(p.head.Event.Kind)
	}
	return p.head.Event.At > last
}

// inVain is the violation of a process that waits for what the log does not have.
func (c *checker) inVain(p *process) error {
	switch e := &p.head.Event; {
	case p.lostDebt != nil:
		return p.lostDebt
	case e.Lease > 0 && e.Lease <= c.lastLease:
		return violated(LeaseCover, []Located{p.head},
			"lease %d was accepted with a TTL of %d ns, which no answer told", e.Lease, e.TTL)
	case e.Session > c.lastSession:
		return violated(OneHolder, []Located{p.head}, "session %d was never opened", e.Session)
	case e.Kind == trace.KindPartsAccept:
		return violated(LeaseCover, []Located{p.head},
			"session %d accepted parts of limit %d on an answer that the log never gave",
			e.Session, e.Limit)
	case e.Kind == trace.KindBatchAdmit:
		return violated(OneHolder, []Located{p.head},
			"%s was admitted on a response that the log never gave", decisionOf(e))
	default:
		return violated(OneHolder, []Located{p.head}, "lease %d was never granted", e.Lease)
	}
}

// logEnded reports whether the nodes' files hold the whole log: each node closed the file in
// order that reaches furthest.
func (c *checker) logEnded() bool {
	if len(c.replicas) == 0 || c.entry.cut || c.report.Gaps > 0 || c.period.truncated {
		return false
	}
	for _, r := range c.replicas {
		closed := false
		for _, s := range c.replicas {
			if s.header.Recorder == r.header.Recorder && s.applied >= r.applied && s.ended {
				closed = true
			}
		}
		if !closed {
			return false
		}
	}
	return true
}
