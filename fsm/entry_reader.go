package fsm

import (
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// entryReader reads entries that have only Acquires. Every replica reads every entry, and nothing
// else is done meanwhile, so this has to be fast.
type entryReader struct {
	reader
	asks    arena[lease.Ask]
	returns arena[lease.Return]
	opens   arena[lease.Open]
	closes  arena[lease.SessionID]
}

// arena hands out short slices of long ones, so that the parts of an entry take few allocations.
// Each keeps the whole alive, so the state copies what it keeps beyond the entry.
type arena[T any] struct {
	free []T
	next int // the least number to allocate at once
}

func (a *arena[T]) take(n int) []T {
	if n > len(a.free) {
		a.free = make([]T, max(n, a.next))
	}
	got := a.free[:n:n]
	a.free = a.free[n:]
	return got
}

// readEntry reads an entry that has Acquires and nothing else. It returns false for any other.
func readEntry(b []byte) (Entry, bool) {
	r := entryReader{reader: reader{b: b}}
	pairs := r.head(mapItem)
	var e Entry
	if pairs > 0 && r.key(2) {
		e.Epoch, pairs = r.head(unsignedItem), pairs-1
	}
	if pairs > 0 && r.key(3) {
		e.Stamp, pairs = budget.Instant(r.integer()), pairs-1
	}
	if pairs != 1 || !r.key(4) {
		return Entry{}, false
	}
	n := r.length()
	if n > MaxCommands {
		return Entry{}, false
	}
	e.Commands = make([]Command, n)
	requests := make([]lease.Request, n)
	r.asks.next, r.returns.next, r.opens.next, r.closes.next = n, n, n, n
	for i := range requests {
		if r.head(mapItem) != 1 || !r.key(2) || r.other {
			return Entry{}, false
		}
		r.request(&requests[i])
		e.Commands[i].Acquire = &requests[i]
	}
	return e, n > 0 && !r.other && len(r.b) == 0
}

func (r *entryReader) request(into *lease.Request) {
	pairs := r.head(mapItem)
	into.Session = lease.SessionID(r.unsigned(1))
	into.Seq = r.unsigned(2)
	into.Revision = r.unsigned(3)
	left := pairs - 3
	if left > 0 && r.key(4) {
		into.Asks = r.asks.take(r.length())
		for i := range into.Asks {
			r.ask(&into.Asks[i])
		}
		left--
	}
	if left > 0 && r.key(5) {
		into.Returns = r.returns.take(r.length())
		for i := range into.Returns {
			r.giveBack(&into.Returns[i])
		}
		left--
	}
	if left > 0 && r.key(6) {
		into.Ended = make([]uint64, r.length())
		for i := range into.Ended {
			into.Ended[i] = r.head(unsignedItem)
		}
		left--
	}
	if left > 0 && r.key(7) {
		into.Spent = make([]lease.Spent, r.length())
		for i := range into.Spent {
			r.spent(&into.Spent[i])
		}
		left--
	}
	if left > 0 && r.key(8) {
		into.Open = &r.opens.take(1)[0]
		r.open(into.Open)
		left--
	}
	if left > 0 && r.key(9) {
		into.Corrections, left = r.corrections(), left-1
	}
	r.other = r.other || left != 0
}

func (r *entryReader) open(into *lease.Open) {
	left := r.head(mapItem) - 2
	into.Parent = lease.SessionID(r.unsigned(1))
	into.Serial = r.unsigned(2)
	if left > 0 && r.key(3) {
		into.Floor, left = r.head(unsignedItem), left-1
	}
	if left > 0 && r.key(4) {
		into.Key, left = r.text(), left-1
	}
	if left > 0 && r.key(5) {
		into.Labels = make(budget.Labels, r.length()) // not of an arena: the session keeps them
		for i := range into.Labels {
			r.label(&into.Labels[i])
		}
		left--
	}
	if left > 0 && r.key(6) {
		into.Close = r.closes.take(r.length())
		for i := range into.Close {
			into.Close[i] = lease.SessionID(r.head(unsignedItem))
		}
		left--
	}
	if left > 0 && r.key(7) {
		into.Waits, left = r.key(trueItem), left-1
		r.other = r.other || !into.Waits
	}
	r.other = r.other || left != 0
}

func (r *entryReader) label(into *budget.Label) {
	r.other = r.head(mapItem) != 2 || !r.key(1) || r.other
	into.Name = r.text()
	r.other = !r.key(2) || r.other
	into.Value = r.text()
}

func (r *entryReader) giveBack(into *lease.Return) {
	left := r.head(mapItem) - 3
	into.Lease = lease.ID(r.unsigned(1))
	into.Window = budget.Window(r.signed(2))
	into.Amount = budget.Credits(r.signed(3))
	if left > 0 && r.key(4) {
		into.Keep, left = budget.Credits(r.integer()), left-1
	}
	r.other = r.other || left != 0
}

func (r *entryReader) spent(into *lease.Spent) {
	left := r.head(mapItem) - 4
	into.Lease = lease.ID(r.unsigned(1))
	into.Window = budget.Window(r.signed(2))
	tick := r.signed(3)
	into.Tick = int(tick)
	into.Amount = budget.Credits(r.signed(4))
	if left > 0 && r.key(5) {
		into.Early, left = time.Duration(r.integer()), left-1
	}
	r.other = r.other || left != 0 || int64(into.Tick) != tick
}

func (r *entryReader) ask(into *lease.Ask) {
	pairs := r.head(mapItem)
	limit := r.signed(1)
	into.Limit = int(limit)
	into.Need = budget.Credits(r.signed(2))
	into.Want = budget.Credits(r.signed(3))
	left := pairs - 3
	if left > 0 && r.key(4) {
		into.Lease, left = lease.ID(r.head(unsignedItem)), left-1
	}
	if left > 0 && r.key(5) {
		into.Keep, left = budget.Credits(r.integer()), left-1
	}
	if left > 0 && r.key(6) {
		into.TTL, left = time.Duration(r.integer()), left-1
	}
	if left > 0 && r.key(7) {
		into.Due, left = budget.Credits(r.integer()), left-1
	}
	if left > 0 && r.key(8) {
		into.Reserved, left = budget.Credits(r.integer()), left-1
	}
	r.other = r.other || left != 0 || int64(into.Limit) != limit
}
