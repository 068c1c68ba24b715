package pipeline

import (
	"fmt"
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
	terms     *Terms
	responses uint64      // Pipeline.responses at that time
	timeout   *time.Timer // calls expire
	done      chan struct{}

	items   []item
	encoded []byte // as direct.Batch.Items
	costs   int    // of all items
	waiters int    // the items whose callers have not left
	spans   []rpc.Span
	due     bool // it waits for no more callers

	// Set when the batch is first sent.
	serial uint64
	count  int // of the items in encoded
	ttl    time.Duration

	attempts  uint64
	undecided int // the attempts that may have taken effect without a response
	backoff   rpc.Backoff
	retryAt   time.Duration // the uptime of the next attempt; 0: one is in flight
	lastErr   error         // of the latest attempt

	finished   bool
	err        error // why the batch has no answers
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
	late  bool  // its grant expired in transit
}

// notSent is the index of an item whose caller left before the send.
const notSent = -1

func newBatch(t *Terms, expected int) *batch {
	capacity := min(max(1, expected+expected/4), direct.MaxItems)
	return &batch{terms: t, done: make(chan struct{}),
		items: make([]item, 0, capacity), encoded: make([]byte, 0, capacity*typicalItemBytes)}
}

// add appends a decision, and reports whether it fits. The first one always does.
func (b *batch) add(span rpc.Span, parts []direct.Part) bool {
	costs := 0
	for i := range parts {
		costs += len(parts[i].Cost)
	}
	encoded := direct.AppendItem(b.encoded, parts...)
	if len(b.items) > 0 && (len(b.items) == direct.MaxItems || len(encoded) > direct.MaxBytes ||
		b.costs+costs > direct.MaxCosts) {
		return false
	}
	b.encoded, b.costs = encoded, b.costs+costs
	b.items = append(b.items, item{end: int32(len(encoded)), costs: int16(costs)})
	b.waiters++
	if span != nil && len(b.spans) < maxSpans {
		b.spans = append(b.spans, span)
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
