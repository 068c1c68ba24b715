package twin

import (
	"fmt"

	"github.com/leased-io/leased/trace"
)

// A client has requests decided directly, without a lease, by sending them in numbered batches. To
// the model, each charge of a granted decision is a lease of exactly that size, which is admitted
// whole or not at all. The bounds therefore cover direct and leased admissions together. This file
// has the state of a session's batches; decision.go has the decisions, confirm.go their refunds and
// confirmations, and batch_client.go the client's events.

// directDecisions is the cluster version that has batches.
const directDecisions = 8

// batches is what is known of a session's batches.
type batches struct {
	// open has the batches from floor on that the log or the client has mentioned, by serial.
	open map[uint64]*directBatch
	// floor is the log's floor: it decides no batch with a lower serial.
	floor uint64
	// sentSerial and sentFloor are the highest that the client has sent.
	sentSerial, sentFloor uint64
	firstFloor            uint64 // the first one in the client's files
}

// directBatch is one serial of a session.
type directBatch struct {
	// The log's side. responses are the entries that answered the batch; the first one decided it.
	// If moreResponses is set, some were left out.
	responses     []response
	moreResponses bool
	grants        map[int64]*directGrant // by item
	prior         bool                   // it was decided before the checkpoint

	// The client's side. answered is the attempt whose response it has used, or 0.
	attempts []attempt
	answered uint64
	gaveUp   map[int64]bool // by item
}

// response is the last entry that answered a batch at the cluster time t.
type response struct {
	t      int64
	index  uint64
	moment *moment
}

// decisionID identifies a direct decision.
type decisionID struct {
	session, serial uint64
	item            int64
}

func decisionOf(e *trace.Event) decisionID { return decisionID{e.Session, e.Serial, e.Item} }

func (id decisionID) String() string {
	return fmt.Sprintf("item %d of batch %d of session %d", id.item, id.serial, id.session)
}

// batchEntry is the batch that the current entry is applying.
type batchEntry struct {
	session *session
	serial  uint64
	// decided is the batch, once this entry has begun to decide it. part is its latest decision.
	decided *directBatch
	part    openPart
	// lease is the id that all charges of the batch share, or 0 before the first one.
	lease uint64
}

// batch returns the session's batch with a serial, and creates it if necessary.
func (s *session) batch(serial uint64) *directBatch {
	b := s.batches.open[serial]
	if b == nil {
		if s.batches.open == nil {
			s.batches.open = make(map[uint64]*directBatch)
		}
		b = &directBatch{}
		s.batches.open[serial] = b
	}
	return b
}

// takeBatch applies an event of a batch.
func (m *model) takeBatch(at *Located) *Violation {
	switch e := &at.Event; e.Kind {
	case trace.KindBatch:
		return m.beginBatch(at)
	case trace.KindBatchReplay:
		return m.replayBatch(e)
	case trace.KindDecision:
		return m.decide(at)
	case trace.KindCharge:
		return m.chargeDirect(at)
	case trace.KindReject:
		return m.reject(e)
	case trace.KindUnused:
		return m.refundUnused(at)
	default:
		return m.confirm(at)
	}
}

// beginBatch checks that the client has sent a batch, and raises the floor.
func (m *model) beginBatch(at *Located) *Violation {
	if v := m.endBatch(); v != nil {
		return v
	}
	e := &at.Event
	s := m.sessions[e.Session]
	switch {
	case s == nil || s.over || s.until > 0 || s.owes.limit != 0:
		return refuse("Batch", "Session", "session %d has a batch, and is not an open session of a "+
			"client", e.Session)
	case m.version < directDecisions:
		return refuse("Batch", "Version", "a batch is applied in cluster version %d", m.version)
	}
	var v *Violation
	switch known := &s.batches; {
	case s.process == nil || !s.process.tellsAll() || s.mayLackBatches() && known.sentFloor == 0:
	case e.Floor > known.sentFloor:
		v = refuse("Batch", "Floor", "the batches of session %d below %d are confirmed; its client "+
			"has confirmed those below %d", s.id, e.Floor, known.sentFloor)
	case e.Serial > known.sentSerial && !s.mayLackBatches():
		v = refuse("Batch", "Sent", "batch %d of session %d was not sent; the last one is %d", e.Serial,
			s.id, known.sentSerial)
	}
	if v := m.silent(s, v, at); v != nil {
		return v
	}
	s.batches.floor = max(s.batches.floor, e.Floor)
	m.entry.batch = batchEntry{session: s, serial: e.Serial}
	return nil
}

// endBatch completes the batch that the entry was applying, and forgets the confirmed ones.
func (m *model) endBatch() *Violation {
	s := m.entry.batch.session
	if s == nil {
		return nil
	}
	if v := m.endPart(); v != nil {
		return v
	}
	m.entry.batch = batchEntry{}
	for serial, b := range s.batches.open {
		if serial < s.batches.floor {
			m.releaseBatch(b)
			delete(s.batches.open, serial)
		}
	}
	return nil
}

// mayAnswer checks that an event answers the batch that the entry is applying (R8).
func (m *model) mayAnswer(action string, e *trace.Event) *Violation {
	n := &m.entry.batch
	switch {
	case n.session == nil || n.session.id != e.Session || n.serial != e.Serial || e.Serial == 0:
		return refuse(action, "Batch", "batch %d of session %d is answered, and is not in this entry",
			e.Serial, e.Session)
	case e.Serial < n.session.batches.floor:
		return refuse(action, "Floor", "batch %d of session %d is answered; the floor is %d", e.Serial,
			e.Session, n.session.batches.floor)
	}
	return nil
}

// replayBatch answers a retry with the stored answers, and with the time since the decision (R5).
func (m *model) replayBatch(e *trace.Event) *Violation {
	if v := m.mayAnswer("ReplayBatch", e); v != nil {
		return v
	}
	b := m.entry.batch.session.batch(e.Serial)
	if len(b.responses) == 0 { // none of its verdicts had an event
		b.responses = []response{{t: m.T - e.Elapsed}}
	}
	if want := m.T - b.responses[0].t; e.Elapsed != want {
		return refuse("ReplayBatch", "Elapsed", "a retry of batch %d was told that %d ns have passed "+
			"since the decision; %d have", e.Serial, e.Elapsed, want)
	}
	m.respond(b)
	m.report.Replays++
	m.counts.step(replaysBatch)
	return nil
}

// respond notes that the current entry answers a batch.
func (m *model) respond(b *directBatch) {
	r := response{m.T, m.index, m.entry.now()}
	switch n := len(b.responses); {
	case n > 0 && b.responses[n-1].t == m.T:
		b.responses[n-1] = r
	case n < maxTold:
		b.responses = append(b.responses, r)
	default:
		b.moreResponses = true
	}
}

// releaseBatch drops what only later events of the batch would have needed.
func (m *model) releaseBatch(b *directBatch) {
	for _, d := range b.grants {
		for _, g := range d.charges {
			g.direct.released = true
			m.pools.dropEvents(g.leaseDetails)
		}
	}
}
