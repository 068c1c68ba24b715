package twin

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/trace"
)

// clientReader derives uses and holdings from the clients' files, one process after the other.
type clientReader struct {
	findings
	counters
	exemptions
	*facts
	in     *input
	report *Report
	c      *checker
	// unfinished are the files of the period that were not closed. unaccepted are the uses whose
	// lease the files do not show the client accepting.
	unfinished []string
	unaccepted unchecked
	owesParent bool
	ambiguous  bool // some files were read only until otherClusters.ambiguousFrom

	process
}

// process is the state of the client that is being read.
type process struct {
	*stream
	whole bool // no earlier event is missing
	sends recent[attempt, int64]
	// requests has the reservations that were counted, each of which may draw on many leases.
	requests recent[grantID, bool]
	leases   map[grantID]*heldLease
	shares   map[shareKey]*heldShare
	evidence
}

// attempt is one transmission of a request, or of a batch with batchBit.
type attempt struct{ session, request, number uint64 }

// heldLease is a lease that the client has accepted and not ended.
type heldLease struct {
	holding
	response
	reserved map[uint64]*use // the open reservations
}

func newClientReader(c *checker) *clientReader {
	return &clientReader{c: c, facts: &c.facts, in: c.input, report: c.report,
		exemptions: newExemptions()}
}

func (c *clientReader) read() error {
	for _, files := range c.in.clients {
		s, err := c.c.open(files, &c.counters)
		if err != nil {
			return err
		}
		c.process = process{stream: s, whole: files[0].header.Segment <= 1,
			leases: map[grantID]*heldLease{}, shares: map[shareKey]*heldShare{}}
		c.readProcess()
		if err := cmp.Or(s.err, s.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (c *clientReader) readProcess() {
	first := c.file()
	if h := first.header; h.N > 0 { // the events that were lost before the first file
		c.gap(&trace.Event{Kind: trace.KindGap, At: h.At, N: h.N})
	}
	ambiguous := false
	for c.next() {
		date := c.file().date(c.event.At)
		ambiguous = date > c.c.otherClusters.ambiguousFrom(c.file())
		if ambiguous || date > c.in.to+2*maxSkew {
			c.stop(io.EOF)
		} else {
			c.take(&c.event)
		}
	}
	c.endAll(c.Complete())
	last := c.file().date(c.latest)
	if c.Continues() && last <= c.in.to {
		c.in.noteTruncated(first)
	}
	if !c.in.overlaps(first.header.Wall, last) {
		return
	}
	if name := first.header.Recorder; !slices.Contains(c.report.Fleet, name) {
		c.report.Fleet = append(c.report.Fleet, name)
	}
	c.ambiguous = c.ambiguous || ambiguous && last <= c.in.to
	if !ambiguous && !c.Complete() && !c.Continues() && last <= c.in.to {
		c.unfinished = append(c.unfinished, c.file().path)
	}
}

func (c *clientReader) take(e *trace.Event) {
	switch e.Kind {
	case trace.KindGap:
		c.gap(e)
	case trace.KindSend:
		c.traced.add(e.Session)
		c.sends.put(attempt{e.Session, e.Seq, e.Attempt}, e.At)
		c.session = e.Session
	case trace.KindBatchSend:
		c.traced.add(e.Session)
		c.sends.put(attempt{e.Session, e.Serial | batchBit, e.Attempt}, e.At)
		c.session = e.Session
	case trace.KindAccept:
		id := grantID{session: e.Session, number: e.Lease}
		if old := c.leases[id]; old != nil {
			c.end(old, true)
		}
		c.leases[id] = c.accept(id, e)
	case trace.KindDenied:
		c.respond(e, e.Seq)
	case trace.KindBatchAdmit:
		c.admitDecision(e)
	case trace.KindAdmit, trace.KindRepay, trace.KindRefund, trace.KindRelease, trace.KindGiveUp,
		trace.KindExpire:
		c.useLease(e)
	case trace.KindPartsAccept, trace.KindPartsRelease, trace.KindPartsAdmit, trace.KindPartsRefund:
		c.useShare(e)
	case trace.KindOwe:
		c.owe(e)
	case trace.KindFailOpen:
		c.failOpen(e)
	case trace.KindShadow:
		c.shadow(e)
	}
}

// owe takes the debt of a request that used more than it had reserved.
func (c *clientReader) owe(e *trace.Event) {
	if c.in.inPeriod(c.where, e.At) {
		c.features[overruns]++
	}
	if e.Budget != "" { // a parent caps an overrun, by an amount that is not recorded
		c.addUnknownDraw(&use{id: grantID{session: e.Session}, n: maxQuantity})
		c.owesParent = true
	}
}

// gap forgets the client's state, which the lost events may have changed.
func (c *clientReader) gap(e *trace.Event) {
	if f := c.file(); c.in.overlaps(f.date(c.latest), f.date(e.At)) {
		text := countWere(e.N, "event") + " lost"
		if c.Line() == 1 && f.header.N == 0 {
			text = "events were lost, because the file before this one is missing or incomplete"
		}
		c.unknown("%s: %s", c.in.place(f.id+position(c.Line())), text)
	}
	c.endAll(false)
	c.whole = false
}

// respond returns the response that an event is the receipt of.
func (c *clientReader) respond(e *trace.Event, request uint64) response {
	sent, ok := c.sends.get(attempt{e.Session, request, e.Attempt})
	if !ok {
		return response{sent: unknownSend, received: e.At, ttl: e.TTL, age: e.Elapsed}
	}
	c.noteExchange(e.Session, sent, e.At)
	return response{sent: sent, received: e.At, ttl: e.TTL, age: e.Elapsed}
}

// unknownSend stands for the reading of a send that the files lack.
const unknownSend = never

func (c *clientReader) accept(id grantID, e *trace.Event) *heldLease {
	l := &heldLease{response: c.respond(e, e.Seq)}
	l.holding = holding{id: id, amount: e.Amount, ttl: e.TTL, life: e.Life, from: e.At,
		until: min(l.sent, e.At) + e.Life, accepted: c.where, peakAt: c.where}
	return l
}

func (c *clientReader) useLease(e *trace.Event) {
	id := grantID{session: e.Session, number: e.Lease}
	l := c.leases[id]
	if l == nil {
		if e.Kind == trace.KindAdmit || e.Kind == trace.KindRepay {
			c.addUse(c.newUse(id, response{sent: unknownSend}, e))
		}
		return
	}
	switch e.Kind {
	case trace.KindAdmit, trace.KindRepay:
		l.inUse += e.N
		c.admit(l, e)
	case trace.KindRefund:
		l.inUse -= c.settle(l, e)
	case trace.KindRelease:
		l.inUse, l.released = l.inUse-e.N, l.released+e.N
		// The slots were in use until now.
		c.addUse(use{id: id, response: l.response, first: e.At, last: e.At, where: c.where})
	case trace.KindGiveUp:
		l.gaveUp += e.N
	case trace.KindExpire:
		l.until, l.ended = min(l.until, e.At), c.where
		c.end(l, true)
		delete(c.leases, id)
	}
	if n := l.inUse + l.gaveUp; n > l.peak {
		l.peak, l.peakAt, l.peakReading = n, c.where, e.At
	}
}

func (c *clientReader) newUse(id grantID, r response, e *trace.Event) use {
	u := use{id: id, n: e.N, response: r, first: min(e.First, e.Last), last: max(e.First, e.Last),
		admissions: max(0, min(e.Count, e.N)), where: c.where, everyLevel: true}
	u.requests = max(0, u.admissions-max(0, e.Continued))
	switch {
	case e.Kind == trace.KindRepay || e.OK: // it pays for earlier admissions, on this level alone
		u.admissions, u.requests, u.everyLevel = 0, 0, false
		u.first, u.last = e.At, e.At
	case e.Reservation != 0:
		key := grantID{session: e.Session, number: e.Reservation}
		if _, counted := c.requests.get(key); counted {
			u.requests = 0
		}
		c.requests.put(key, true)
		u.distinct = true
	}
	return u
}

// admit adds the use of an event, or keeps that of a reservation until it is settled.
func (c *clientReader) admit(l *heldLease, e *trace.Event) *use {
	u := c.newUse(l.id, l.response, e)
	if e.Reservation == 0 || l.reserved[e.Reservation] != nil {
		c.addUse(u)
		return nil
	}
	if l.reserved == nil {
		l.reserved = map[uint64]*use{}
	}
	l.reserved[e.Reservation] = new(u)
	return l.reserved[e.Reservation]
}

// settle adds the use of a reservation, and returns how many of its credits were refunded.
func (c *clientReader) settle(l *heldLease, e *trace.Event) int64 {
	u := l.reserved[e.Reservation]
	if u == nil {
		return 0
	}
	delete(l.reserved, e.Reservation)
	refund := min(e.N, u.n)
	u.n -= refund
	c.addUse(*u)
	return refund
}

// end adds the facts of a lease that is over. Its open reservations are spent, unless the files may
// lack their refunds. The lease of another level may still take a refund.
func (c *clientReader) end(l *heldLease, recorded bool) {
	if len(l.reserved) > 0 {
		for _, reservation := range slices.Sorted(maps.Keys(l.reserved)) {
			u := l.reserved[reservation]
			u.everyLevel = false
			if !recorded {
				u.n = 0
			}
			c.addUse(*u)
		}
	}
	l.complete = recorded
	c.holdings.Add(l.id.partition(), &l.holding)
}

func (c *clientReader) endAll(recorded bool) {
	held := slices.Collect(maps.Values(c.leases))
	for _, s := range c.shares {
		held = append(held, s.heldLease)
	}
	slices.SortFunc(held, func(a, b *heldLease) int { return cmp.Compare(a.accepted, b.accepted) })
	for _, l := range held {
		c.end(l, recorded)
	}
	clear(c.leases)
	clear(c.shares)
}

func (c *clientReader) admitDecision(e *trace.Event) {
	u := use{id: grantID{e.Session, e.Serial | batchBit, uint64(e.Item)}, first: e.At, last: e.At,
		response: c.respond(e, e.Serial|batchBit), admissions: 1, where: c.where, distinct: true}
	if e.Part == 0 {
		u.requests = 1
	}
	place := 0
	for cost := range strings.SplitSeq(e.Costs, ",") {
		n, err := strconv.ParseUint(cost[strings.LastIndexByte(cost, '=')+1:], 10, 60)
		if err != nil && e.Costs != "" {
			c.malformed("the costs are malformed")
			return
		}
		if n > 0 {
			u.n, u.index = int64(n), chargeIndex(e.Part, place)
			c.addUse(u)
			u.requests = 0
		}
		place++
	}
}

// addUse passes a use on to the third check, which needs the request that it rests on.
func (c *clientReader) addUse(u use) {
	if u.sent != unknownSend {
		c.uses.Add(u.id.partition(), &u)
		return
	}
	c.addUnknownDraw(&u)
	switch {
	case u.n == 0 || !c.in.inPeriod(u.where, u.last):
	case c.whole && u.response == (response{sent: unknownSend}):
		c.violated(LeaseCover, []position{u.where}, "the client admitted %s on %s, which it "+
			"had not accepted, or had ended", count(u.n, "credit"), u.id)
	default:
		c.unaccepted.add(c.in, &u)
	}
}

// recent is a map that forgets an entry once 2*maxRecent newer ones were put.
type recent[K comparable, V any] struct{ newer, older map[K]V }

// maxRecent is far more than the requests that a client has in flight.
const maxRecent = 1 << 15

func (r *recent[K, V]) put(key K, value V) {
	if len(r.newer) >= maxRecent {
		clear(r.older)
		r.newer, r.older = r.older, r.newer
	}
	if r.newer == nil {
		r.newer = map[K]V{}
	}
	r.newer[key] = value
}

func (r *recent[K, V]) get(key K) (V, bool) {
	if value, ok := r.newer[key]; ok {
		return value, true
	}
	value, ok := r.older[key]
	return value, ok
}
