package twin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// cluster is what the log reader remembers since the first entry, or since the checkpoint or
// preamble at which it began.
type cluster struct {
	format     int // of the events that it follows, or 0 before the first
	version    int
	budgets    map[string]*budget
	limits     map[uint64]*limit // including removed ones
	removed    map[limitName][]*limit
	sessions   map[uint64]*session
	shares     map[shareKey]*share
	leaseIDs   idRange // the leases so far
	lastSerial uint64  // of a limit
	restored   bool    // the cluster has replaced another one
	origin     *origin // nil unless it did so by loading a snapshot

	checkpoint trace.Event      // its first event, or that of the preamble
	prior      map[grantID]bool // the batches of the checkpoint
	loading    bool
	batch      grantID // the latest one
	decision   decision
}

func newCluster() cluster {
	return cluster{budgets: map[string]*budget{}, limits: map[uint64]*limit{},
		removed: map[limitName][]*limit{}, sessions: map[uint64]*session{},
		shares: map[shareKey]*share{}, prior: map[grantID]bool{}}
}

// session has the grants that its holder has not finished with.
type session struct {
	budget  *budget // nil if the session is older than the preamble
	durable bool    // a durable reservation or a debt, which has no holder
	leases  []openLease
	batches []uint64
}

type openLease struct {
	id, limit uint64
	expires   int64
}

// maxOpenLeases bounds session.leases for each limit. A holder has fewer at a time, so it finished
// with the older ones several requests ago.
const maxOpenLeases = 16

// decision is the part of a central decision whose charges are being read.
type decision struct {
	id      grantID
	where   position
	lineage *lineage
	part    int64
	charges int
}

// apply derives the facts of an entry.
func (l *logReader) apply(en *entry) {
	first, r := &en.events[0], l.report
	l.now = first.T
	r.Entries, r.LastIndex, r.ClusterTime = r.Entries+1, first.Index, first.T
	if !first.OK {
		r.Stale++
	}
	for i := 1; i < len(en.events); i++ {
		e := &en.events[i]
		if e.Kind != trace.KindCharge {
			l.endDecision()
		}
		l.applyEvent(e, en.where[i])
	}
	if en.complete {
		l.endDecision()
	}
	l.decision = decision{}
	for i := range en.modes {
		l.setMode(&en.modes[i])
	}
	l.version = max(l.version, first.Version)
}

func (l *logReader) applyEvent(e *trace.Event, where position) {
	id := grantID{session: e.Session, number: e.Lease}
	switch r := l.report; e.Kind {
	case trace.KindSession:
		l.openSession(e)
	case trace.KindSessionEnd:
		l.endSession(e, where)
	case trace.KindGrant:
		l.grantLease(e, where)
	case trace.KindReturn:
		l.takeBack(id, e, where, l.format == 1 && e.Lease <= l.checkpoint.Lease)
	case trace.KindSpent:
		if e.OK {
			l.update(&update{id: id, kind: spent, n: e.Amount, where: where})
		}
	case trace.KindSettle:
		l.closeLeases(e.Session, e.Limit, where)
	case trace.KindBatch:
		l.closeBatches(e.Session, e.Floor, where)
		l.batch, l.decision = grantID{session: e.Session, number: e.Serial}, decision{}
	case trace.KindDecision:
		l.takeDecision(e, where)
	case trace.KindCharge:
		if l.format > 1 {
			l.enterPart(e, where)
		}
		l.chargeDecision(e, where)
	case trace.KindUnused:
		batch := grantID{session: e.Session, number: e.Serial | batchBit}
		l.takeBack(grantID{e.Session, batch.number, uint64(e.Item)}, e, where, l.prior[batch])
	case trace.KindParts, trace.KindPartsCooldown:
		l.changeShare(e, where)
	case trace.KindTakeOver:
		l.takeOver(e)
	case trace.KindEpoch:
		r.Epochs++
	case trace.KindReplay, trace.KindBatchReplay:
		r.Replays++
	case trace.KindDeny:
		r.Denials++
	case trace.KindReject:
		r.Denials, r.DirectDenials = r.Denials+1, r.DirectDenials+1
		if l.format > 1 {
			l.openBatch(l.batch.session, l.batch.number)
		}
	case trace.KindOverrun:
		l.noteOverrun()
	case trace.KindRound:
		l.features[roundedCharges]++
	default:
		l.edit(e)
	}
}

func (l *logReader) openSession(e *trace.Event) {
	s := &session{budget: l.budget(e.Budget), durable: e.Until != 0 || e.Limit != 0}
	l.sessions[e.Session] = s
	l.report.Sessions++
	l.lastSession = max(l.lastSession, e.Session)
	if e.Until != 0 {
		l.features[durableReservations]++
	}
	if e.Limit != 0 { // a debt, in format 1
		l.noteOverrun()
	}
}

func (l *logReader) noteOverrun() {
	if l.in.overlaps(l.lastDate, l.lastDate) {
		l.features[overruns]++
	}
}

func (l *logReader) session(id uint64) *session {
	if l.sessions[id] == nil {
		l.sessions[id] = &session{}
	}
	return l.sessions[id]
}

// endSession forgets a session. If its holder closed it, it has finished with all its grants.
func (l *logReader) endSession(e *trace.Event, where position) {
	if e.OK {
		l.closeLeases(e.Session, 0, where)
		l.closeBatches(e.Session, never, where)
	}
	delete(l.sessions, e.Session)
}

// closeLeases closes a session's leases of one limit, or of all for 0.
func (l *logReader) closeLeases(session, limit uint64, where position) {
	if s := l.sessions[session]; s != nil {
		s.leases = slices.DeleteFunc(s.leases, func(o openLease) bool {
			if limit != 0 && o.limit != limit {
				return false
			}
			l.update(&update{id: grantID{session: session, number: o.id},
				kind: closed, where: where})
			return true
		})
	}
}

// closeBatches closes a session's batches below a serial.
func (l *logReader) closeBatches(session, floor uint64, where position) {
	if s := l.sessions[session]; s != nil {
		s.batches = slices.DeleteFunc(s.batches, func(serial uint64) bool {
			if serial >= floor {
				return false
			}
			l.update(&update{id: grantID{session, serial | batchBit, wholeBatch},
				kind: closed, where: where})
			return true
		})
	}
}

func (l *logReader) update(u *update) {
	u.at = l.now
	l.updates.Add(u.id.partition(), u)
}

// newGrant returns the grant of an event, and false if its limit is unknown.
func (l *logReader) newGrant(id grantID, e *trace.Event, where position) (grant, bool) {
	lim := l.limits[e.Limit]
	if lim == nil {
		l.violated(Safe, []position{where}, "limit %d grants %s, and is not in force", e.Limit,
			count(e.Amount, "credit"))
		return grant{}, false
	}
	l.checkOpen(lim, where)
	g := grant{charge: l.charge(l.account(lim, e.Key), e, where), id: id, amount: e.Amount,
		expires: l.now + e.TTL}
	l.report.Granted += e.Amount
	return g, true
}

func (l *logReader) grantLease(e *trace.Event, where position) {
	g, ok := l.newGrant(grantID{session: e.Session, number: e.Lease}, e, where)
	if !ok {
		return
	}
	s := l.session(e.Session)
	g.lineage, g.durable = l.lineage(l.budgetOf(s, e)).index, s.durable || e.Durable
	if e.From != 0 {
		g.renews, g.renewal = e.From, true
		g.exempt = g.stated && e.From <= l.checkpoint.Lease && e.Amount <= e.Kept
		l.update(&update{id: grantID{session: e.Session, number: e.From}, kind: renewed, n: e.Kept,
			where: where})
	}
	l.addLease(s, e.Limit, &g)
	l.report.Grants++
	if !g.stated && g.cap >= inlineCeiling && l.version < recordsOwnAmounts &&
		(l.lastDate == 0 || l.in.overlaps(l.lastDate-maxSkew, l.lastDate+e.TTL+maxSkew)) {
		l.inlineLeases++
	}
	if l.leaseIDs.first == 0 {
		l.leaseIDs.first = e.Lease
	}
	l.leaseIDs.last = max(l.leaseIDs.last, e.Lease)
}

// budgetOf returns the budget of the session that a grant or a charge goes to.
func (l *logReader) budgetOf(s *session, e *trace.Event) *budget {
	if lim := l.limits[e.Limit]; l.format > 1 && e.Budget == "" && lim != nil {
		return lim.budget
	}
	return cmp.Or(s.budget, l.budget(e.Budget))
}

func (l *logReader) addLease(s *session, limit uint64, g *grant) {
	if n := len(s.leases); n >= 2*maxOpenLeases && n == cap(s.leases) {
		s.forgetLeases(l.now)
	}
	s.leases = append(s.leases, openLease{g.id.number, limit, g.expires})
	l.grants.Add(g.id.partition(), g)
}

// forgetLeases keeps the newest unexpired leases of each limit.
func (s *session) forgetLeases(now int64) {
	newer := map[uint64]int{}
	for _, o := range s.leases {
		newer[o.limit]++
	}
	s.leases = slices.DeleteFunc(s.leases, func(o openLease) bool {
		newer[o.limit]--
		return o.expires <= now || newer[o.limit] >= maxOpenLeases
	})
}

// enterPart begins the part of a decision that a charge belongs to, unless it is the current one.
func (l *logReader) enterPart(e *trace.Event, where position) {
	if d := &l.decision; d.lineage == nil || d.id.item != uint64(e.Item) || d.part != e.Part {
		l.endDecision()
		l.beginDecision(l.batch, e, l.budgetOf(&session{}, e), where)
	}
}

// beginDecision begins a granted part of an item, in the batch with a session and a serial.
func (l *logReader) beginDecision(batch grantID, e *trace.Event, b *budget, where position) {
	l.openBatch(batch.session, batch.number)
	l.decision = decision{id: grantID{batch.session, batch.number | batchBit, uint64(e.Item)},
		where: where, lineage: l.lineage(b), part: e.Part}
	if e.Part == 0 {
		l.report.DirectGrants++
	}
}

func (l *logReader) openBatch(session, serial uint64) {
	s := l.session(session)
	if n := len(s.batches); n == 0 || s.batches[n-1] != serial {
		s.batches = append(s.batches, serial)
	}
}

// chargeIndex numbers the charges of a decision by their part, and their place in it.
func chargeIndex(part int64, place int) uint16 { return uint16(part<<8) | uint16(place) }

func (l *logReader) chargeDecision(e *trace.Event, where position) {
	d := &l.decision
	index := chargeIndex(d.part, d.charges)
	d.charges++
	if e.Amount == 0 || d.lineage == nil {
		return
	}
	if g, ok := l.newGrant(d.id, e, where); ok {
		g.lineage, g.index = d.lineage.index, index
		l.grants.Add(g.id.partition(), &g)
	}
}

// endDecision checks EveryLevel for the part of a decision whose charges were read last.
func (l *logReader) endDecision() {
	d := &l.decision
	if d.lineage != nil && d.charges < d.lineage.limits {
		l.violated(EveryLevel, []position{d.where}, "%s is charged to %d of the %d limits "+
			"of %s and its parents", d.id, d.charges, d.lineage.limits, d.lineage.budget)
	}
	d.lineage = nil
}

// takeBack takes a return, or the refund of a decision's charge.
func (l *logReader) takeBack(id grantID, e *trace.Event, where position, beforeCheckpoint bool) {
	lim := l.limits[e.Limit]
	if !e.OK || lim == nil {
		return
	}
	l.report.Returned += e.Amount
	a := l.account(lim, e.Key)
	u := update{id: id, kind: returned, n: e.Amount, account: a.index, where: where}
	if l.format > 1 && !id.isDecision() { // it may go to a limit that has replaced the lease's
		u.account = anyAccount
	}
	l.update(&u)
	if beforeCheckpoint {
		l.refundOpening(a, e.Amount)
	}
}

// finishCluster completes the facts, at the end of the log or before missing entries.
func (l *logReader) finishCluster() {
	for _, key := range slices.SortedFunc(maps.Keys(l.shares), shareKey.compare) {
		l.endShare(key)
	}
	for _, b := range l.budgets {
		b.endLineages(l.now)
	}
	if l.leaseIDs.first != 0 {
		l.granted = append(l.granted, l.leaseIDs)
	}
}
