package direct

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
)

// An item is the number of its parts, followed by the parts. A part is its session index, the
// length of its key, the key, twice the number of its costs (plus 1 if it has amounts), the costs
// and the amounts. All numbers are unsigned varints.

// Part is the share of a decision that one budget and its ancestors are charged. A decision is
// granted in all of its parts or in none. Parts that share an account add up there.
type Part struct {
	// Session is an index into Batch.Sessions.
	Session int
	// Key is a key or the result of EncodeLabels under a parent session. It is empty under the session
	// of one account.
	Key string
	// Cost has one entry for each limit, in the order of lease.Ask.Limit.
	Cost []budget.Credits
	// Amounts is empty, or has one entry for each limit. A positive entry lowers the amount of a fixed
	// or sliding window for this decision alone. It never raises it. All amounts share one account.
	Amounts []budget.Credits
}

// AppendItem appends a decision of 1..MaxParts parts to the items of a batch.
func AppendItem(items []byte, parts ...Part) []byte {
	items = binary.AppendUvarint(items, uint64(len(parts)))
	for i := range parts {
		p := &parts[i]
		items = binary.AppendUvarint(items, uint64(p.Session))
		items = append(binary.AppendUvarint(items, uint64(len(p.Key))), p.Key...)
		items = binary.AppendUvarint(items, uint64(2*len(p.Cost)+min(1, len(p.Amounts))))
		items = appendCredits(appendCredits(items, p.Cost), p.Amounts)
	}
	return items
}

func appendCredits(b []byte, credits []budget.Credits) []byte {
	for _, n := range credits {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// ItemReader reads the items of a batch. It reuses its buffers, also after Reset.
type ItemReader struct {
	in      decoder[string]
	parts   []Part
	credits []budget.Credits
}

// Reset starts reading items. The keys that Next returns are substrings of items, so a caller that
// stores one must clone it.
func (r *ItemReader) Reset(items string) { r.in = decoder[string]{rest: items} }

// Next returns the parts of the next item, which are valid until the next call. It returns nil at
// the end, and at a malformed item, which Batch.Validate rejects.
func (r *ItemReader) Next() []Part {
	in := &r.in
	if in.rest == "" {
		return nil
	}
	r.parts, r.credits = r.parts[:0], r.credits[:0]
	for range in.uint(MaxParts) {
		p := Part{Session: int(in.uint(MaxSessions - 1)), Key: in.text(MaxBytes)}
		shape := in.uint(2*budget.MaxLimits + 1)
		if p.Cost = r.readCredits(shape / 2); shape%2 == 1 {
			p.Amounts = r.readCredits(shape / 2)
		}
		r.parts = append(r.parts, p)
	}
	if in.failed || len(r.parts) == 0 {
		return nil
	}
	return r.parts
}

func (r *ItemReader) readCredits(n uint64) []budget.Credits {
	start := len(r.credits)
	for range n {
		r.credits = append(r.credits, r.in.credits())
	}
	return r.credits[start:len(r.credits):len(r.credits)]
}

// countItems validates the items of a batch with the given number of sessions, and counts them.
func countItems(items []byte, sessions int) (n int, err error) {
	in, costs := decoder[[]byte]{rest: items}, 0
	for ; len(in.rest) > 0; n++ {
		itemCosts, err := skipItem(&in, sessions)
		if err != nil {
			return n, fmt.Errorf("items[%d]: %w", n, err)
		}
		costs += itemCosts
	}
	switch {
	case n > MaxItems:
		return n, fmt.Errorf("items: has %d decisions, must have at most %d", n, MaxItems)
	case costs > MaxCosts:
		return n, fmt.Errorf("items: has %d costs, must have at most %d", costs, MaxCosts)
	}
	return n, nil
}

var errTruncated = errors.New("is truncated, must be a whole item")

// skipItem validates the next item, and returns the number of its costs.
func skipItem(in *decoder[[]byte], sessions int) (costs int, err error) {
	if n := shortItemSize(in.rest); n > 0 && sessions > 0 {
		in.rest = in.rest[n:]
		return 1, nil
	}
	return skipAnyItem(in, sessions)
}

// shortItemSize returns the size of the first item if it has the most common form, or else 0: one
// part for session 0, with a key length and a single cost below 128. Such an item is valid. The
// leader scans each batch several times, while the batch's callers wait.
func shortItemSize(b []byte) int {
	if len(b) < 3 || b[0] != 1 || b[1] != 0 || b[2] >= 0x80 {
		return 0
	}
	shape := 3 + int(b[2])
	if len(b) < shape+2 || b[shape] != 2 || b[shape+1] >= 0x80 {
		return 0
	}
	return shape + 2
}

func skipAnyItem(in *decoder[[]byte], sessions int) (costs int, err error) {
	parts := in.uint(anyUint)
	if !in.failed && (parts < 1 || parts > MaxParts) {
		return 0, fmt.Errorf("has %d parts, must have 1..%d", parts, MaxParts)
	}
	for range parts {
		if session := in.uint(anyUint); session >= uint64(sessions) {
			return 0, fmt.Errorf("session: is %d, must be in 0..%d", session, sessions-1)
		}
		in.text(MaxBytes)
		shape := in.uint(anyUint)
		if shape/2 > budget.MaxLimits {
			return 0, fmt.Errorf("has %d costs, must have at most %d", shape/2, budget.MaxLimits)
		}
		for range shape / 2 << (shape % 2) {
			if n := in.uint(anyUint); n > uint64(budget.MaxAmount) {
				return 0, fmt.Errorf("cost or amount: is %d, must be in 0..%d", n, budget.MaxAmount)
			}
		}
		costs += int(shape / 2)
	}
	if in.failed {
		return 0, errTruncated
	}
	return costs, nil
}
