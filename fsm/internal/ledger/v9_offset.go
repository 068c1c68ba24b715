package ledger

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/lease"
)

// A credit never edits charges, because holders may still return, report or settle the leases
// behind them. It adds an offset instead, which is subtracted from the account's charges. Each part
// of an offset ends when the charge that it cancels stops counting, and follows that charge if a
// holder returns or shortens it. So no lease is credited twice.

// offset is what was credited to one account. It is immutable once it is in the offsetTable.
type offset struct {
	Limit uint64 `cbor:"1,keyasint"`
	Key   string `cbor:"2,keyasint,omitempty"`
	// Window is the window of a fixed window limit that the offset applies to, and Extra is what that
	// window may grant beyond its amount.
	Window budget.Window  `cbor:"3,keyasint,omitempty"`
	Extra  budget.Credits `cbor:"4,keyasint,omitempty"`
	// Cancelled and Uncancelled partition the charges of the leases up to LastLease, by the instant at
	// which they stop counting. In a fixed window that instant is never.
	Cancelled   budget.Charges `cbor:"5,keyasint,omitzero"`
	Uncancelled budget.Charges `cbor:"6,keyasint,omitzero"`
	LastLease   lease.ID       `cbor:"7,keyasint,omitempty"`
	// Expires is when the offset is removed, unless its fixed window is still open then, or its token
	// bucket still needs it: see cloneOffset.
	Expires budget.Instant `cbor:"8,keyasint"`
	// Shared has the charges that every key counted when the offset was stored: see sharedCharges.
	Shared budget.Charges `cbor:"9,keyasint,omitzero"`
}

// offsetOf returns key's offset, corrected for changes of the shared charges, or nil.
func (l *Limit) offsetOf(key string) *offset {
	if l.offsets == nil {
		return nil
	}
	return l.findOffset(key)
}

// findOffset is the part of offsetOf that is not inlined.
func (l *Limit) findOffset(key string) *offset {
	e := l.offsets.byAccount[accountID{l.serial, key}]
	if e == nil || l.spec.Independent() && e.Window != l.window {
		return nil
	}
	if e.Shared.Sum > 0 && l.retirement == nil {
		return e.correctedFor(l.sharedCharges())
	}
	return e.offset
}

// offsetAmount returns what is subtracted from key's charges at t.
func (l *Limit) offsetAmount(key string, t budget.Instant) budget.Credits {
	o := l.offsetOf(key)
	if o == nil {
		return 0
	}
	return min(o.Extra+o.Cancelled.After(t), budget.MaxAmount-l.ForKey(key).Capacity())
}

// offsetCharges returns key's offset as negative charges, which make a bucket larger until they
// end. It includes those that have ended, since the account may not be advanced that far.
func (l *Limit) offsetCharges(key string) (list []budget.Out) {
	if o := l.offsetOf(key); o != nil {
		for _, c := range o.Cancelled.List {
			list = append(list, budget.Out{Until: c.Until, N: -c.N})
		}
	}
	return list
}

// cloneOffset returns a copy of key's offset, or a new one, for storeOffset. The copy omits expired
// charges, so a bucket is advanced first. A bucket without an account is computed from the charges
// of retired limits, including expired ones, so it keeps their offset until they are refilled.
func (l *Limit) cloneOffset(key string) *offset {
	o := offset{Limit: l.serial, Key: key}
	if old := l.offsetOf(key); old != nil {
		expired := l.now()
		if l.advanceBucket(key) == nil && l.keepsExpiredOffsets() && len(l.predecessors) > 0 {
			expired = expired.Add(-l.retention())
		}
		o = *old
		o.Cancelled.Expire(expired)
		o.Uncancelled.Expire(l.now())
		o.Cancelled, o.Uncancelled = o.Cancelled.Clone(), o.Uncancelled.Clone()
	}
	return &o
}

// keepsExpiredOffsets reports whether an offset may outlast the charges that it cancels.
func (l *Limit) keepsExpiredOffsets() bool { return l.spec.Refills() && l.ledger.rules.IdleCredits }

// storeOffset replaces the offset of an account, and removes it if nothing is credited any more.
func (l *Limit) storeOffset(o *offset) {
	if o.Expires = o.Cancelled.Last(); l.spec.Independent() {
		o.Window, o.Expires = l.window, l.windowEnd()
	} else if o.Expires <= l.now() && l.keepsExpiredOffsets() {
		o.Expires = o.Expires.Add(l.retention())
	}
	if o.Extra+o.Cancelled.Sum > 0 {
		o.Shared = l.sharedCharges()
		l.ledger.offsets.put(l, o)
	} else {
		l.ledger.offsets.remove(accountID{o.Limit, o.Key})
	}
}

// expireOffsets removes at most batch expired offsets. Those that remain cancel no charge that
// has not expired.
func (ld *Ledger) expireOffsets(batch int) {
	for range batch {
		due := ld.offsets.byExpiry
		if len(due) == 0 || due[0].Expires > ld.now {
			return
		}
		id := accountID{due[0].Limit, due[0].Key}
		if l := ld.limits[id.limit]; l != nil && l.retirement == nil && l.offsetOf(id.key) != nil {
			l.storeOffset(l.cloneOffset(id.key)) // a calendar window may end later than expected
		} else {
			ld.offsets.remove(id)
		}
	}
}

// offsetTable has the offsets of all limits.
type offsetTable struct {
	byAccount map[accountID]*offsetEntry
	perLimit  map[uint64]int // counts the offsets by serial number
	byExpiry  cow.Heap[*offsetEntry]
	list      cow.List[*offset] // for snapshots and backups
}

type offsetEntry struct {
	*offset
	listIndex, heapIndex int
}

// Before orders offsets by expiry, and then by limit and key.
func (e *offsetEntry) Before(f *offsetEntry) bool {
	return cmp.Or(cmp.Compare(e.Expires, f.Expires), compareOffsets(e.offset, f.offset)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (e *offsetEntry) SetHeapIndex(i int) { e.heapIndex = i }

func compareOffsets(o, p *offset) int {
	return cmp.Or(cmp.Compare(o.Limit, p.Limit), cmp.Compare(o.Key, p.Key))
}

// add adds the offset of an account that has none. Its limit is nil if that has been
// garbage-collected.
func (t *offsetTable) add(l *Limit, o *offset) {
	if t.byAccount == nil {
		t.byAccount, t.perLimit = map[accountID]*offsetEntry{}, map[uint64]int{}
	}
	if l != nil {
		l.offsets = t
	}
	e := &offsetEntry{offset: o, listIndex: t.list.Len()}
	t.byAccount[accountID{o.Limit, o.Key}] = e
	t.perLimit[o.Limit]++
	t.list.Push(o)
	t.byExpiry.Push(e)
}

// put adds or replaces the offset of an account. A replacement keeps its place in the list.
func (t *offsetTable) put(l *Limit, o *offset) {
	e := t.byAccount[accountID{o.Limit, o.Key}]
	if e == nil {
		t.add(l, o)
		return
	}
	stored, _ := t.list.Writable(e.listIndex)
	e.offset, *stored = o, o
	t.byExpiry.Fix(e.heapIndex)
}

// remove removes the offset of an account, if it has one.
func (t *offsetTable) remove(id accountID) {
	e := t.byAccount[id]
	if e == nil {
		return
	}
	delete(t.byAccount, id)
	if t.perLimit[id.limit]--; t.perLimit[id.limit] == 0 {
		delete(t.perLimit, id.limit)
	}
	t.byExpiry.Remove(e.heapIndex)
	if moved := t.list.Remove(e.listIndex); moved != nil {
		t.byAccount[accountID{(*moved).Limit, (*moved).Key}].listIndex = e.listIndex
	}
}
