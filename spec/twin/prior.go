package twin

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/trace"
)

// The files of a client and of the nodes rarely begin at the same time.
//
// If the client's begin earlier, they mention prior leases: those that were granted before the
// checkpoint. A prior lease is checked against its own acceptance. What is surely spent of it after
// the checkpoint also needs a charge in the checkpoint, and counts against the bounds.
//
// If the client's begin later, see late.go.

// wallTolerance is how far a client's wall clock may be ahead of a node's before its admissions
// count as part of the period.
const wallTolerance = nanos

// priorUse is what a holder has done with a prior lease.
type priorUse struct {
	// accepted is nil if the file begins later. Otherwise the lease is valid for its Life from sent.
	accepted *Located
	sent     int64
	// used is what the holder has spent or given up. Of that, recent was spent in the period, and
	// certain provably after the checkpoint.
	used, recent, certain int64
	reserved              map[uint64]priorReservation // the open ones
}

// priorReservation is what a reservation took of a prior lease, and which sums include it.
type priorReservation struct {
	n                   int64
	isRecent, isCertain bool
}

// resync prepares a process for a model that begins with a checkpoint.
func (m *model) resync(p *process) {
	p.after = math.MaxInt64
	if m.start.at.Line > 0 && p.clock == m.start.clock {
		p.after = m.start.at.Event.At + m.slack()
	}
}

// noteCausality notes an event that shows that its process has heard from after the checkpoint.
func (p *process) noteCausality(e *trace.Event) {
	switch e.Kind {
	case trace.KindAccept, trace.KindBatchAdmit, trace.KindPartsAccept:
		p.after = min(p.after, e.At)
	}
}

// inPeriod reports whether a reading of p's clock is after the checkpoint, provably or by the wall
// clocks. One that cannot be dated counts as such.
func (m *model) inPeriod(p *process, reading int64) bool {
	if m.start.wall == 0 || p.header.Wall == 0 {
		return reading > p.after || p.clock != m.start.clock
	}
	return reading > p.after || p.wallAt(reading) > m.start.wall+wallTolerance
}

// skewAtStart returns how far the wall clocks of p and of the checkpoint's node may differ.
func (m *model) skewAtStart(p *process) int64 {
	if p.clock == m.start.clock {
		return 0
	}
	return maxSkew
}

// notePrior counts credits that the nodes' files cannot account for, unless they were admitted
// before the selected period.
func (m *model) notePrior(p *process, reading, credits int64) {
	if wall := p.wallAt(reading); wall == 0 || !time.Unix(0, wall).Before(m.opts.From) {
		m.undecided.prior += credits
	}
}

// handlePrior takes a client's event if it rests on something that the model has not seen.
func (m *model) handlePrior(p *process, at *Located) (taken bool, _ *Violation) {
	e, first := &at.Event, &m.start.at.Event
	if first.Index == 0 && !p.late {
		return false, nil
	}
	s := m.sessions[e.Session]
	if s != nil && s.process == nil {
		s.meet(p, e)
	}
	unknown := s == nil && e.Session != 0
	ended := unknown && (e.Session <= first.Session || p.late && e.Session <= m.lastSession)
	switch e.Kind {
	case trace.KindAccept, trace.KindAdmit, trace.KindRefund, trace.KindRepay, trace.KindGiveUp,
		trace.KindRelease, trace.KindExpire:
		forgotten := e.Kind != trace.KindAccept && e.Lease <= m.lastLease && m.leases[e.Lease] == nil &&
			(ended && p.late || s != nil && s.mayLackAccept(e.Lease))
		if e.Lease != 0 && (e.Lease <= first.Lease || forgotten) {
			return true, m.usePrior(p, s, at)
		}
	case trace.KindBatchAdmit:
		if unknown && e.Session <= first.Session || s != nil && s.isPriorBatch(e.Serial) {
			return true, m.admitPriorDirect(p, s, at)
		}
	case trace.KindPartsAccept, trace.KindPartsRelease, trace.KindPartsAdmit, trace.KindPartsRefund:
		return m.handlePriorParts(p, s, e, ended), nil
	case trace.KindOwe:
		return e.Session <= first.Session && e.At <= p.after, nil
	case trace.KindFailOpen, trace.KindShadow:
		return first.Index > 0 && p.header.Wall != 0 && e.Last <= p.after &&
			p.wallAt(e.Last) < m.start.wall-m.skewAtStart(p), nil
	}
	return false, nil
}

// replayPrior checks that a retry is told no more time than a prior lease has, if that is known.
func (m *model) replayPrior(e *trace.Event) *Violation {
	if g := m.leases[e.Lease]; g != nil && e.TTL > g.ends-m.T {
		return refuse("Replay", "Ttl", "the lease was told %d ns again; from %d to its end it has %d",
			e.TTL, m.T, g.ends-m.T)
	}
	return nil
}

// usePrior takes an event of a prior lease, or of a partial one that the model has forgotten. The
// session is nil if it has ended.
func (m *model) usePrior(p *process, s *session, at *Located) *Violation {
	e, action := &at.Event, useOf(at.Event.Kind)
	g, u := m.leases[e.Lease], p.uses[e.Lease]
	if g != nil && g.session != s {
		return refuse(action, "Mine", "lease %d was granted to session %d, and used by session %d",
			g.id, g.session.id, e.Session)
	}
	if s != nil {
		if v := s.speaks(action, p, at); v != nil {
			return v
		}
	}
	if u == nil {
		mayLackAccept := p.gap || p.late && (s == nil || s.mayLackAccept(e.Lease))
		if e.Kind != trace.KindAccept && !mayLackAccept {
			return refuse(action, "Taken", "lease %d is used, and was never accepted or is over", e.Lease)
		}
		u = &priorUse{}
		p.uses[e.Lease] = u
	}
	if g != nil && g.state == leaseOffered {
		g.state, g.accepted = leaseHeld, m.keepEvent(at)
	}
	switch e.Kind {
	case trace.KindAccept:
		return m.acceptPrior(p, s, u, at)
	case trace.KindAdmit, trace.KindRepay:
		return m.admitPrior(p, s, u, at)
	case trace.KindGiveUp:
		u.used += max(0, e.N)
	case trace.KindExpire:
		m.expirePrior(p, s, g, e)
	case trace.KindRelease:
		return m.releasePrior(g, u, e)
	default:
		return m.refundPrior(p, g, u, e)
	}
	return nil
}

func (m *model) acceptPrior(p *process, s *session, u *priorUse, at *Located) *Violation {
	e := &at.Event
	if u.accepted != nil {
		return refuse("Accept", "Waits", "lease %d was accepted twice", e.Lease)
	}
	if life := lifeOf(e.TTL, max(m.report.DriftPPM, p.header.DriftPPM)); e.Life > life {
		return refuse("Accept", "Life", "lease %d has a lifetime of %d ns; a TTL of %d ns allows %d",
			e.Lease, e.Life, e.TTL, life)
	}
	u.accepted, u.sent = copyOf(at), e.At
	if s == nil {
		return nil
	}
	s.answered = answer{seq: e.Seq, attempt: e.Attempt, at: e.At}
	s.firstLease = cmp.Or(s.firstLease, e.Lease)
	if s.made(e) {
		u.sent = s.attempts[e.Attempt%maxAttempts].at
	}
	return nil
}

func (m *model) admitPrior(p *process, s *session, u *priorUse, at *Located) *Violation {
	if at.Event.Kind == trace.KindRepay {
		at = copyOf(at)
		at.Event.First, at.Event.Last = at.Event.At, at.Event.At
		if s != nil {
			s.debts = nil // the limit of the lease may be unknown
		}
	}
	e := &at.Event
	u.used += e.N
	if e.Reservation != 0 {
		if u.reserved == nil {
			u.reserved = make(map[uint64]priorReservation)
		}
		isPrior := e.Lease <= m.start.at.Event.Lease
		u.reserved[e.Reservation] = priorReservation{e.N, isPrior && m.inPeriod(p, e.Last),
			isPrior && e.First > p.after}
	}
	switch a := u.accepted; {
	case e.N < 1 || e.N > mostCredits || e.First > e.Last:
		return refuse("Admit", "Some", "%d credits were admitted from %d to %d", e.N, e.First, e.Last)
	case a != nil && u.used > a.Event.Amount && !p.gap:
		return refuse("Admit", "Credits", "%d credits of lease %d are admitted or given up; it has %d",
			u.used, e.Lease, a.Event.Amount)
	case a != nil && e.Last-u.sent >= a.Event.Life:
		return refuse("Admit", "Life", "lease %d was spent %d ns after its attempt was sent; its "+
			"lifetime was %d", e.Lease, e.Last-u.sent, a.Event.Life)
	case e.Lease > m.start.at.Event.Lease:
		return m.admitForgotten(p, u, e)
	case !m.inPeriod(p, e.Last):
		return nil
	case m.outlivesPrior(p, u, e):
		return violated(NoCarryOver, []Located{*at, m.start.at},
			"lease %d was used after its end, as the checkpoint shows", e.Lease)
	}
	u.recent += e.N
	m.report.Credits += e.N
	m.report.Admissions += admissionCount(e)
	if g := m.leases[e.Lease]; g != nil {
		m.report.Requests += s.requests.add(g.limit.serial, e)
	}
	return m.coverPrior(p, s, u, at)
}

// outlivesPrior reports whether an admission is too late for the time that its lease had left at
// the checkpoint. A retry may have been told that time again, but only before the acceptance.
func (m *model) outlivesPrior(p *process, u *priorUse, e *trace.Event) bool {
	if p.after == math.MaxInt64 || p.gap {
		return false
	}
	since, left := max(p.after, p.began), m.start.longest
	if u.accepted != nil {
		since = max(since, u.accepted.Event.At)
	}
	if g := m.leases[e.Lease]; g != nil {
		left = max(0, g.ends-m.start.at.Event.T)
	}
	return e.Last-since-m.slack() > left
}

// coverPrior checks that the checkpoint has a charge for an admission on a prior lease.
func (m *model) coverPrior(p *process, s *session, u *priorUse, at *Located) *Violation {
	e, g := &at.Event, m.leases[at.Event.Lease]
	isCertain, largest := e.First > p.after, m.largestCharge(s, g)
	if isCertain {
		u.certain += e.N
	}
	// A return ends what the checkpoint tells of a window lease, but not what its holder may spend.
	exceeds := g != nil && g.slots == nil && u.certain > g.amount
	switch {
	case exceeds && g.granted.timed:
		return violated(Books, []Located{*at, g.granted.located(), m.start.at},
			"%d credits of lease %d were admitted after the checkpoint, at which it had %d",
			u.certain, g.id, g.amount)
	case u.certain > largest && g != nil:
		return violated(Books, []Located{*at, g.granted.located(), m.start.at},
			"%d credits of lease %d were admitted after the checkpoint, which has no charge of "+
				"more than %d", u.certain, g.id, largest)
	case u.certain > largest:
		m.report.unknown("%s: lease %d is used after the checkpoint, which neither lists it nor has a "+
			"charge of that size", at.place(), e.Lease)
	case g == nil || exceeds || u.recent > largest,
		u.accepted == nil && (!isCertain || p.clock != m.start.clock):
		m.notePrior(p, e.Last, e.N)
	}
	if g == nil || !isCertain || g.slots != nil {
		return nil
	}
	return cmp.Or(m.admitted(p, g, at), m.usedBeforeEnd(p, g, at), g.reserve(p, e))
}

// largestCharge returns the most that a prior lease can have. Its session and the lease are nil if
// the checkpoint does not list them.
func (m *model) largestCharge(s *session, g *lease) (largest int64) {
	switch {
	case g != nil:
		return m.start.largest[g.limit.budget]
	case s != nil:
		for _, name := range m.families.line(s.owner.budget) {
			if m.start.tombstones[name] {
				return mostCredits
			}
			largest = max(largest, m.start.largest[name])
		}
	case len(m.start.tombstones) > 0:
		return mostCredits
	default:
		for _, n := range m.start.largest {
			largest = max(largest, n)
		}
	}
	return largest
}

// releasePrior takes slots that are released.
func (m *model) releasePrior(g *lease, u *priorUse, e *trace.Event) *Violation {
	if g != nil && g.slots == nil {
		return refuse("Release", "InUse", "lease %d is released, and has no slots", g.id)
	}
	n := max(0, e.N)
	u.used, u.recent, u.certain = u.used-n, max(0, u.recent-n), max(0, u.certain-n)
	return nil
}

// refundPrior takes credits that a reservation did not use.
func (m *model) refundPrior(p *process, g *lease, u *priorUse, e *trace.Event) *Violation {
	r, open := u.reserved[e.Reservation]
	delete(u.reserved, e.Reservation)
	switch {
	case !open && (u.accepted == nil || p.gap):
		return nil // the file lacks the admission, so no sum includes it
	case !open || e.N < 0 || e.N > r.n:
		return refuse("Refund", "Reserved", "reservation %d is refunded %d credits of lease %d; it "+
			"holds %d", e.Reservation, e.N, e.Lease, r.n)
	}
	u.used -= e.N
	if r.isCertain {
		u.certain -= e.N
	}
	if !r.isRecent {
		return nil
	}
	u.recent -= e.N
	if g != nil && g.reserved[e.Reservation].n > 0 {
		return m.refund(p, g, e)
	}
	m.report.Credits -= e.N
	return nil
}

func (m *model) expirePrior(p *process, s *session, g *lease, e *trace.Event) {
	delete(p.uses, e.Lease)
	if s == nil {
		return
	}
	for _, next := range s.held { // a heartbeat may have moved the slots in use
		if next.slots != nil && next.state == leaseHeld && next.accepted.at == e.At {
			next.slots.moved = next.amount
		}
	}
	if g != nil {
		g.state = leaseGone
		if g.isClosed() && (g.slots == nil || g.slots.out == 0) {
			m.forget(g)
		}
	}
}

func (s *session) isPriorBatch(serial uint64) bool {
	b := s.batches.open[serial]
	return b != nil && b.prior || serial <= s.priorSerial
}

// admitPriorDirect takes the admission of a direct decision from before the checkpoint.
func (m *model) admitPriorDirect(p *process, s *session, at *Located) *Violation {
	e, id := &at.Event, decisionOf(&at.Event)
	var d *directGrant
	if s != nil && s.batches.open[e.Serial] != nil {
		b := s.batches.open[e.Serial]
		d = b.grants[e.Item]
		for _, a := range b.attempts {
			if a.id == e.Attempt && e.At-a.at >= e.Life {
				return refuse("AdmitDirect", "Life",
					"%s is admitted %d ns after its attempt was sent; its life was %d", id, e.At-a.at, e.Life)
			}
		}
	}
	switch credits := sumCosts(e.Costs); {
	case credits > d.charged() && e.At > p.after:
		m.report.unknown("%s: %s is admitted after the checkpoint, which has no charge for it",
			at.place(), id)
	case d == nil && m.inPeriod(p, e.At):
		m.notePrior(p, e.At, credits)
	case d == nil || e.Part > 0:
	case d.admitted > 0 || d.unused:
		return refuse("AdmitDirect", "Once", "%s is admitted twice, or was given up", id)
	case e.At > p.after:
		d.admitted = 1
		return m.admitCharges(p, d, at)
	default:
		d.admitted = 1
	}
	return nil
}

// charged returns the sum of the charges of a decision, which may be nil.
func (d *directGrant) charged() (sum int64) {
	if d != nil {
		for _, g := range d.charges {
			sum += g.amount
		}
	}
	return sum
}

// sumCosts adds up METRIC=COST pairs.
func sumCosts(costs string) (sum int64) {
	for pair := range strings.SplitSeq(costs, ",") {
		_, cost, _ := strings.Cut(pair, "=")
		if n, err := strconv.ParseInt(cost, 10, 64); err == nil {
			sum += min(max(0, n), mostCredits)
		}
	}
	return sum
}

// handlePriorParts takes an event of parts whose lease the model has not seen accepted, and reports
// whether it is one. Their admissions are counted as unchecked.
func (m *model) handlePriorParts(p *process, s *session, e *trace.Event, ended bool) bool {
	switch {
	case ended:
	case s == nil || !s.partial:
		return false
	case e.Kind == trace.KindPartsAccept:
		prior := e.Seq <= s.priorSeq || !s.made(e) && s.mayLackSend(e)
		s.priorParts = s.priorParts || prior
		return prior
	case !s.priorParts && !p.late,
		s.parts[e.Limit] != nil && s.parts[e.Limit].holder.accepted.lease != nil:
		return false
	}
	if e.Kind == trace.KindPartsAdmit && e.OK && s != nil { // a repayment
		if l := m.limits[e.Limit]; l != nil {
			_ = m.reduceDebt(s, l, max(0, e.N)) // it never refuses a partial session
		} else {
			s.debts = nil // the model cannot tell which debt was repaid
		}
	}
	if e.Kind == trace.KindPartsAdmit && (m.start.at.Line == 0 || m.inPeriod(p, e.Last)) {
		m.notePrior(p, e.Last, min(max(0, e.N), mostCredits))
	}
	return true
}
