package batches

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
)

// Batch is a decided batch. It is read-only once it is stored.
type Batch struct {
	Serial uint64         `cbor:"1,keyasint"`
	At     budget.Instant `cbor:"2,keyasint"` // when it was decided
	// Checksum is the result of Checksum for the batch that was sent.
	Checksum uint32 `cbor:"3,keyasint"`
	// Revision and Answers are as in direct.Response.
	Revision uint64 `cbor:"4,keyasint"`
	Answers  []byte `cbor:"5,keyasint"`
	// Terms has one lease without an amount for each limit, expiry and tenant of the batch's charges.
	Terms []Terms `cbor:"6,keyasint,omitempty"`
	// Charges has the charges that were not given up, as AppendCharge encodes them, by item.
	Charges []byte `cbor:"7,keyasint,omitempty"`
	// Holds has the holds of the granted items, by item.
	Holds []Hold `cbor:"8,keyasint,omitempty"`
}

// Terms is what several charges of a batch have in common.
type Terms struct {
	ledger.Lease
	// Tenant is set if the limit is shared.
	Tenant string `cbor:"12,keyasint,omitempty"`
}

// Hold names a reservation that an item has made.
type Hold struct {
	Item int       `cbor:"1,keyasint"`
	ID   direct.ID `cbor:"2,keyasint"`
	// Nonce is as in direct.Hold.
	Nonce uint64 `cbor:"3,keyasint"`
}

// HoldsOf returns the holds of an item. b may be nil.
func (b *Batch) HoldsOf(item int) []Hold {
	if b == nil {
		return nil
	}
	byItem := func(h Hold, item int) int { return h.Item - item }
	from, _ := slices.BinarySearchFunc(b.Holds, item, byItem)
	n, _ := slices.BinarySearchFunc(b.Holds[from:], item+1, byItem)
	return b.Holds[from:][:n]
}

// Charge is one positive cost of a granted item.
type Charge struct {
	Item   int
	Terms  int // an index into Batch.Terms
	Amount budget.Credits
	Key    string // of the account
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum summarises the items of a batch and the sessions that they refer to. It detects a client
// that reuses a serial by mistake.
func Checksum(b *direct.Batch) uint32 {
	sum := crc32.Checksum(b.Items, castagnoli)
	for _, ss := range b.Sessions {
		sum = 31*sum + uint32(ss.ID)
	}
	return sum
}

// AppendCharge appends a charge to Batch.Charges.
func AppendCharge(b []byte, c Charge) []byte {
	b = binary.AppendUvarint(b, uint64(c.Item))
	b = binary.AppendUvarint(b, uint64(c.Terms))
	b = binary.AppendUvarint(b, uint64(c.Amount))
	return append(binary.AppendUvarint(b, uint64(len(c.Key))), c.Key...)
}

// All yields the charges in order. Their keys share one string. It stops at a malformed charge,
// which Restore rejects.
func (b *Batch) All() iter.Seq[Charge] {
	return func(yield func(Charge) bool) {
		text := string(b.Charges)
		for at := 0; at < len(text); {
			c, keyAt, end := b.chargeAt(at)
			if c.Key, at = text[keyAt:end], end; end == 0 || !yield(c) {
				return
			}
		}
	}
}

// chargeAt decodes the charge at an offset of b.Charges, except for its key, which is
// b.Charges[keyAt:end]. It returns zero values if the charge is malformed.
func (b *Batch) chargeAt(at int) (c Charge, keyAt, end int) {
	var fields [4]uint64
	for i := range fields {
		n, size := binary.Uvarint(b.Charges[at:])
		if size <= 0 {
			return Charge{}, 0, 0
		}
		fields[i], at = n, at+size
	}
	item, terms, amount, keyLen := fields[0], fields[1], fields[2], fields[3]
	if item >= direct.MaxItems || terms >= uint64(len(b.Terms)) || amount < 1 ||
		amount > uint64(budget.MaxAmount) || keyLen > uint64(len(b.Charges)-at) {
		return Charge{}, 0, 0
	}
	c = Charge{Item: int(item), Terms: int(terms), Amount: budget.Credits(amount)}
	return c, at, at + int(keyLen)
}

// without returns a stored batch without the charges of some items, and passes each of those to
// refund. If there are none, it returns b and copies nothing.
func (b *Batch) without(items *[direct.MaxItems]bool, refund func(*Batch, Charge)) *Batch {
	var runs [][]byte // of the charges that are kept
	from := 0
	for at := 0; at < len(b.Charges); {
		c, keyAt, end := b.chargeAt(at)
		if items[c.Item] {
			c.Key = string(b.Charges[keyAt:end])
			refund(b, c)
			runs, from = append(runs, b.Charges[from:at]), end
		}
		at = end
	}
	// A repeated refund must not cancel a later hold with the same name.
	holds := slices.DeleteFunc(slices.Clone(b.Holds), func(h Hold) bool { return items[h.Item] })
	if runs == nil && len(holds) == len(b.Holds) {
		return b
	}
	kept := *b
	kept.Holds = append([]Hold(nil), holds...)
	kept.Charges = slices.Concat(append(runs, b.Charges[from:])...)
	return &kept
}

// Lease returns the lease that one of the batch's charges stands for.
func (b *Batch) Lease(c Charge) ledger.Lease {
	ls := b.Terms[c.Terms].Lease
	ls.Amount = c.Amount
	return ls
}

// These are the approximate sizes of a Batch, its Terms and its Holds, in bytes. They decide
// which batches are evicted, so they are part of the rules and the same on every platform.
const (
	batchBytes = 128
	termsBytes = 72
	holdBytes  = 32
)

func (b *Batch) size() int {
	n := batchBytes + len(b.Answers) + len(b.Charges) + holdBytes*len(b.Holds)
	for i := range b.Terms {
		n += termsBytes + len(b.Terms[i].Tenant)
	}
	return n
}
