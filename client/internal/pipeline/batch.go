package pipeline

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

const (
	// maxSpans bounds the waiting callers whose spans an attempt is linked to.
	maxSpans = 64
	// typicalItemBytes sizes the buffer of a new batch.
	typicalItemBytes = 24
)

// batch is a list of decisions, from its first caller until it is finished. Its fields are guarded
// by the pipeline's mu, and do not change once it is finished.
type batch struct {
	// terms has the terms that the items refer to by index. The first are the carrier's, and idle says
	// that no item refers to those.
	terms     []*Terms
	idle      bool
	responses uint64 // Pipeline.responses when it was opened
	timeout   time.Duration
	timer     *time.Timer // calls expire
	done      chan struct{}

	items   []item
	encoded []byte // as direct.Batch.Items
	costs   int    // of all items
	waiters int    // the items whose callers have not left
	holds   []direct.Hold
	waits   []direct.Wait
	extra   int // an upper bound of the size of holds and waits
	spans   []rpc.Span
	due     bool // it waits for no more callers

	// Set when the batch is first sent.
	order  uint64 // Pipeline.order
	serial uint64
	count  int // of the items in encoded
	ttl    time.Duration

	attempts  uint64
	undecided int // the attempts that may have taken effect without a response
	backoff   rpc.Backoff
	retryAt   time.Duration // the uptime of the next attempt; 0: one is in flight
	lastErr   error         // of the latest attempt

	finished   bool
	err        error    // why the batch has no answers
	culprit    *Session // the only session that err concerns, or nil
	elapsed    time.Duration
	driftPPM   int64
	answers    []direct.Answer
	at, sentAt lease.Reading // as in Result
	refunding  bool
}

// item is one caller's decision.
type item struct {
	end   int32 // of its encoding in batch.encoded, until the batch is sent
	costs int16
	index int16 // in the batch that was sent, or notSent
	left  bool  // its caller has left
	holds bool  // a part has a hold
	late  bool  // its grant expired in transit
}

// notSent is the index of an item whose caller left before the send.
const notSent = -1

func newBatch(t *Terms, expected int) *batch {
	capacity := min(max(1, expected+expected/4), direct.MaxItems)
	return &batch{terms: []*Terms{t}, idle: true, done: make(chan struct{}),
		items: make([]item, 0, capacity), encoded: make([]byte, 0, capacity*typicalItemBytes)}
}

// carrier returns the session that numbers the batch.
func (b *batch) carrier() *Session { return b.terms[0].session }

// activeTerms returns the terms that the items refer to.
func (b *batch) activeTerms() []*Terms {
	if b.idle {
		return b.terms[1:]
	}
	return b.terms
}

// add appends a decision, and reports whether it fits. The first one always does.
func (b *batch) add(c *Caller, parts []Part) bool {
	const waitBytes, holdBytes = 48, 64
	var encodable [direct.MaxParts]direct.Part
	terms, idle, costs, extra := b.terms, b.idle, 0, b.extra
	for i := range parts {
		p := &parts[i]
		at := slices.Index(terms, p.Terms)
		if at < 0 {
			at, terms = len(terms), append(terms, p.Terms)
		}
		encodable[i], idle, costs = p.Part, idle && at > 0, costs+len(p.Cost)
		if encodable[i].Session = at; p.Hold != nil {
			extra += holdBytes + costSize(p.Hold.Cost)
		}
	}
	if c.Wait.Ticket != 0 {
		extra += waitBytes
	}
	encoded, index := direct.AppendItem(b.encoded, encodable[:len(parts)]...), len(b.items)
	if index > 0 && (index == direct.MaxItems || len(encoded)+extra > direct.MaxBytes ||
		b.costs+costs > direct.MaxCosts || len(terms) > direct.MaxSessions ||
		len(b.holds)+len(parts) > direct.MaxItems) {
		return false
	}
	b.terms, b.idle, b.encoded, b.costs, b.extra = terms, idle, encoded, b.costs+costs, extra
	b.items = append(b.items, item{end: int32(len(encoded)), costs: int16(costs)})
	b.waiters++
	for i := range parts {
		if h := parts[i].Hold; h != nil {
			h.Item, h.Part = index, i
			b.holds, b.items[index].holds = append(b.holds, *h), true
		}
	}
	if c.Wait.Ticket != 0 {
		b.waits = append(b.waits, c.Wait)
		b.waits[len(b.waits)-1].Item = index
	}
	if c.Span != nil && len(b.spans) < maxSpans {
		b.spans = append(b.spans, c.Span)
	}
	return true
}

// seal fixes what every attempt sends (R8). It removes the items whose callers have left, so that
// they are not charged.
func (b *batch) seal(serial uint64, ttl time.Duration) {
	b.serial, b.ttl = serial, ttl
	kept, start := b.encoded[:0], int32(0)
	for i := range b.items {
		it := &b.items[i]
		if it.index = notSent; !it.left {
			it.index = int16(b.count)
			kept = append(kept, b.encoded[start:it.end]...)
			b.count++
		}
		start = it.end
	}
	b.encoded = kept
	for i := range b.holds {
		b.holds[i].Item = int(b.items[b.holds[i].Item].index)
	}
	for i := range b.waits {
		b.waits[i].Item = int(b.items[b.waits[i].Item].index)
	}
	b.holds = slices.DeleteFunc(b.holds, func(h direct.Hold) bool { return h.Item == notSent })
	b.waits = slices.DeleteFunc(b.waits, func(w direct.Wait) bool { return w.Item == notSent })
}

// decode returns the answers of a response to a sealed batch, or an error if they do not match its
// items. It needs no lock.
func (b *batch) decode(r *direct.Response) ([]direct.Answer, error) {
	answers, balances := make([]direct.Answer, b.count), make([]direct.Balance, b.costs)
	reader := direct.NewAnswerReader(r.Answers)
	for i := range b.items {
		index, costs := b.items[i].index, int(b.items[i].costs)
		if index == notSent {
			continue
		}
		a := &answers[index]
		a.Balances, balances = balances[:0:costs], balances[costs:]
		if !reader.Next(a) {
			return nil, fmt.Errorf("answers[%d]: is missing or malformed", index)
		}
		if a.Verdict <= direct.TooLarge && len(a.Balances) != costs {
			return nil, fmt.Errorf("answers[%d]: has %d balances, must have %d",
				index, len(a.Balances), costs)
		}
		a.Duration -= r.Elapsed // R5
		for j := range a.Balances {
			a.Balances[j].Reset = max(0, a.Balances[j].Reset-r.Elapsed)
			if next := &a.Balances[j].Next; *next > 0 {
				*next = max(1, *next-r.Elapsed)
			}
		}
	}
	if reader.Next(&direct.Answer{}) || reader.Err() != nil {
		return nil, fmt.Errorf("answers: has more than %d entries", b.count)
	}
	return answers, nil
}
