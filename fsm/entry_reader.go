package fsm

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// entryReader is the fast path for decoding entries that contain only Acquire and Decide. Every
// replica decodes every entry, and applies nothing meanwhile.
type entryReader struct {
	codec.Parser
	requests  arena[lease.Request]
	batches   arena[direct.Batch]
	sessions  arena[direct.Session]
	limitReqs arena[lease.Ask]
	returns   arena[lease.Return]
	opens     arena[lease.Open]
	closes    arena[lease.SessionID]
}

// arena allocates small slices from large chunks, so that decoding an entry needs few allocations.
// Each slice keeps its whole chunk alive, so the state must copy whatever outlives the entry.
type arena[T any] struct {
	free      []T
	chunkSize int // the minimum number of elements in a chunk
}

func (a *arena[T]) alloc(n int) []T {
	if n > len(a.free) {
		a.free = make([]T, max(n, a.chunkSize))
	}
	got := a.free[:n:n]
	a.free = a.free[n:]
	return got
}

// readEntry decodes an entry that contains only Acquire and Decide. It returns false for any other.
func readEntry(b []byte) (Entry, bool) {
	r := entryReader{Parser: codec.NewParser(b)}
	pairs := r.Head(codec.Map)
	var e Entry
	if pairs > 0 && r.Key(2) {
		e.Epoch, pairs = r.Uint(), pairs-1
	}
	if pairs > 0 && r.Key(3) {
		e.Stamp, pairs = budget.Instant(r.Int()), pairs-1
	}
	if pairs != 1 || !r.Key(4) {
		return Entry{}, false
	}
	n := r.ArrayLen()
	if n > MaxCommands {
		return Entry{}, false
	}
	e.Commands = make([]Command, n)
	r.limitReqs.chunkSize, r.returns.chunkSize, r.opens.chunkSize, r.closes.chunkSize = n, n, n, n
	r.requests.chunkSize, r.batches.chunkSize, r.sessions.chunkSize = n, n, n
	for i := range e.Commands {
		switch c := &e.Commands[i]; {
		case r.Head(codec.Map) != 1 || r.Failed():
			return Entry{}, false
		case r.Key(2):
			c.Acquire = &r.requests.alloc(1)[0]
			r.request(c.Acquire)
		case r.Key(22):
			c.Decide = &r.batches.alloc(1)[0]
			r.batch(c.Decide)
		default:
			return Entry{}, false
		}
	}
	return e, n > 0 && !r.Failed() && r.Len() == 0
}

func (r *entryReader) request(dst *lease.Request) {
	pairs := r.Head(codec.Map)
	dst.Session = lease.SessionID(r.UintField(1))
	dst.Seq = r.UintField(2)
	dst.Revision = r.UintField(3)
	remaining := pairs - 3
	if remaining > 0 && r.Key(4) {
		dst.Asks = r.limitReqs.alloc(r.ArrayLen())
		for i := range dst.Asks {
			r.limitRequest(&dst.Asks[i])
		}
		remaining--
	}
	if remaining > 0 && r.Key(5) {
		dst.Returns = r.returns.alloc(r.ArrayLen())
		for i := range dst.Returns {
			r.leaseReturn(&dst.Returns[i])
		}
		remaining--
	}
	if remaining > 0 && r.Key(6) {
		dst.Ended = make([]uint64, r.ArrayLen())
		for i := range dst.Ended {
			dst.Ended[i] = r.Uint()
		}
		remaining--
	}
	if remaining > 0 && r.Key(7) {
		dst.Spent = make([]lease.Spent, r.ArrayLen())
		for i := range dst.Spent {
			r.spent(&dst.Spent[i])
		}
		remaining--
	}
	if remaining > 0 && r.Key(8) {
		dst.Open = &r.opens.alloc(1)[0]
		r.open(dst.Open)
		remaining--
	}
	if remaining > 0 && r.Key(9) {
		dst.Corrections, remaining = r.corrections(), remaining-1
	}
	if remaining > 0 && r.Key(10) {
		dst.Parts, remaining = make([]lease.PartsAsk, r.ArrayLen()), remaining-1
		for i := range dst.Parts {
			r.partsAsk(&dst.Parts[i])
		}
	}
	r.Require(remaining == 0)
}

func (r *entryReader) partsAsk(dst *lease.PartsAsk) {
	remaining := r.Head(codec.Map) - 1
	dst.Limit = r.UintField(1)
	for i, field := range [...]*budget.Credits{&dst.Keep, &dst.Need, &dst.Want, &dst.Spent} {
		if remaining > 0 && r.Key(byte(2+i)) {
			*field, remaining = budget.Credits(r.Int()), remaining-1
		}
	}
	if remaining > 0 && r.Key(6) {
		r.Require(r.ArrayLen() == len(dst.Cooldown))
		for i := range dst.Cooldown {
			dst.Cooldown[i] = budget.Credits(r.Int())
		}
		remaining--
	}
	r.Require(remaining == 0)
}

func (r *entryReader) open(dst *lease.Open) {
	remaining := r.Head(codec.Map) - 2
	dst.Parent = lease.SessionID(r.UintField(1))
	dst.Serial = r.UintField(2)
	if remaining > 0 && r.Key(3) {
		dst.Floor, remaining = r.Uint(), remaining-1
	}
	if remaining > 0 && r.Key(4) {
		dst.Key, remaining = r.Text(), remaining-1
	}
	if remaining > 0 && r.Key(5) {
		dst.Labels = make(budget.Labels, r.ArrayLen()) // no arena: the session retains them
		for i := range dst.Labels {
			r.label(&dst.Labels[i])
		}
		remaining--
	}
	if remaining > 0 && r.Key(6) {
		dst.Close = r.closes.alloc(r.ArrayLen())
		for i := range dst.Close {
			dst.Close[i] = lease.SessionID(r.Uint())
		}
		remaining--
	}
	if remaining > 0 && r.Key(7) {
		dst.Waits, remaining = r.Key(codec.True), remaining-1
		r.Require(dst.Waits)
	}
	r.Require(remaining == 0)
}

func (r *entryReader) label(dst *budget.Label) {
	r.Require(r.Head(codec.Map) == 2 && r.Key(1))
	dst.Name = r.Text()
	r.Require(r.Key(2))
	dst.Value = r.Text()
}

func (r *entryReader) leaseReturn(dst *lease.Return) {
	remaining := r.Head(codec.Map) - 3
	dst.Lease = lease.ID(r.UintField(1))
	dst.Window = budget.Window(r.IntField(2))
	dst.Amount = budget.Credits(r.IntField(3))
	if remaining > 0 && r.Key(4) {
		dst.Keep, remaining = budget.Credits(r.Int()), remaining-1
	}
	r.Require(remaining == 0)
}

func (r *entryReader) spent(dst *lease.Spent) {
	remaining := r.Head(codec.Map) - 4
	dst.Lease = lease.ID(r.UintField(1))
	dst.Window = budget.Window(r.IntField(2))
	tick := r.IntField(3)
	dst.Tick = int(tick)
	dst.Amount = budget.Credits(r.IntField(4))
	if remaining > 0 && r.Key(5) {
		dst.Early, remaining = time.Duration(r.Int()), remaining-1
	}
	r.Require(remaining == 0 && int64(dst.Tick) == tick)
}

func (r *entryReader) limitRequest(dst *lease.Ask) {
	pairs := r.Head(codec.Map)
	limit := r.IntField(1)
	dst.Limit = int(limit)
	dst.Need = budget.Credits(r.IntField(2))
	dst.Want = budget.Credits(r.IntField(3))
	remaining := pairs - 3
	if remaining > 0 && r.Key(4) {
		dst.Lease, remaining = lease.ID(r.Uint()), remaining-1
	}
	if remaining > 0 && r.Key(5) {
		dst.Keep, remaining = budget.Credits(r.Int()), remaining-1
	}
	if remaining > 0 && r.Key(6) {
		dst.TTL, remaining = time.Duration(r.Int()), remaining-1
	}
	if remaining > 0 && r.Key(7) {
		dst.Due, remaining = budget.Credits(r.Int()), remaining-1
	}
	if remaining > 0 && r.Key(8) {
		dst.Reserved, remaining = budget.Credits(r.Int()), remaining-1
	}
	if remaining > 0 && r.Key(9) {
		n := r.Uint()
		dst.HeldBelow, remaining = uint32(n), remaining-1
		r.Require(uint64(dst.HeldBelow) == n)
	}
	r.Require(remaining == 0 && int64(dst.Limit) == limit)
}

func (r *entryReader) corrections() []lease.Correction {
	corrections := make([]lease.Correction, r.ArrayLen())
	for i := range corrections {
		fields := r.Head(codec.Map)
		r.Require((fields == 2 || fields == 3) && r.Key(1))
		corrections[i].Life = r.Uint()
		corrections[i].Amount = budget.Credits(r.IntField(2))
		if fields == 3 {
			corrections[i].Held = budget.Credits(r.IntField(3))
		}
	}
	return corrections
}

func (r *entryReader) batch(dst *direct.Batch) {
	remaining := r.Head(codec.Map) - 1
	r.Require(r.Key(1))
	dst.Sessions = r.sessions.alloc(r.ArrayLen())
	for i := range dst.Sessions {
		r.Require(r.Head(codec.Map) == 2)
		dst.Sessions[i] = direct.Session{ID: lease.SessionID(r.UintField(1)), Revision: r.UintField(2)}
	}
	if remaining > 0 && r.Key(2) {
		dst.Serial, remaining = r.Uint(), remaining-1
	}
	if remaining > 0 && r.Key(3) {
		dst.Floor, remaining = r.Uint(), remaining-1
	}
	if remaining > 0 && r.Key(4) {
		dst.TTL, remaining = time.Duration(r.Int()), remaining-1
	}
	if remaining > 0 && r.Key(5) {
		dst.Items, remaining = r.Bytes(), remaining-1
	}
	if remaining > 0 && r.Key(6) {
		dst.Unused, remaining = make([]direct.ItemID, r.ArrayLen()), remaining-1
		for i := range dst.Unused {
			r.Require(r.Head(codec.Map) == 2)
			dst.Unused[i] = direct.ItemID{Serial: r.UintField(1), Item: r.index(r.IntField(2))}
		}
	}
	if remaining > 0 && r.Key(7) {
		dst.Reserved, remaining = make([]direct.Reserved, r.ArrayLen()), remaining-1
		for i := range dst.Reserved {
			r.Require(r.Head(codec.Map) == 3)
			dst.Reserved[i] = direct.Reserved{Item: r.index(r.IntField(1)),
				Limit: r.index(r.IntField(2)), Amount: budget.Credits(r.IntField(3))}
		}
	}
	if remaining > 0 && r.Key(8) {
		dst.Forbidden, remaining = make([]int, r.ArrayLen()), remaining-1
		for i := range dst.Forbidden {
			dst.Forbidden[i] = r.index(r.Int())
		}
	}
	r.Require(remaining == 0)
}

// index converts n to an int, and makes the reader fail if it does not fit.
func (r *entryReader) index(n int64) int {
	r.Require(int64(int(n)) == n)
	return int(n)
}
