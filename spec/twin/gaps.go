package twin

// Most guards on a client's events rely on its earlier ones. After a gap, a lost release, refund or
// send can make a correct client seem to violate them. The guards that know of gaps let the check
// go on. Any other such violation ends it with the verdict Unknown.

// excuseByGap reports whether lost events may explain a violation, and then adds that as a reason.
func (c *checker) excuseByGap(v *Violation) bool {
	if c.report.Gaps == 0 {
		return false
	}
	for i := range v.Events {
		at := &v.Events[i]
		p := c.processOf(at)
		if p == nil || !p.gap || !p.mayHaveLostCause(v) {
			continue
		}
		if ofLog := isLog(at.Event.Kind); ofLog && i == 0 || !ofLog && at.Event.At >= p.lostSince {
			c.report.unknown("the check stops at %s, because the lost events of %s may explain this: %s",
				v.Events[0].place(), p.header.Recorder, v.Text)
			return true
		}
	}
	return false
}

// processOf returns the process that recorded an event or holds its session, or nil.
func (c *checker) processOf(at *Located) *process {
	if s := c.sessions[at.Event.Session]; s != nil && s.process != nil {
		return s.process
	}
	for _, p := range c.processes {
		if p.Name() == at.File {
			return p
		}
	}
	return nil
}

// mayHaveLostCause reports whether a violation could be due to events that p has lost. Only a lost
// refund makes too many credits seem admitted, and nothing makes an admission seem late.
func (p *process) mayHaveLostCause(v *Violation) bool {
	switch {
	case v.Invariant == NoCarryOver, v.Invariant == ReplicasAgree, v.Invariant == NoOverGrant:
		return false
	case v.Invariant == Safe, v.Invariant == AnyInterval, v.Action == "Admit" && v.Guard == "Credits":
		return p.reserves
	}
	return true
}
