package lease

import (
	"cmp"
	"math"
	"slices"
)

// A lease of which everything was taken goes on while reservations may give some of it back. Such
// leases are pledged, and kept apart from those that callers spend from.

// maxPledged bounds the leases of a limit that have nothing left and may be refunded. Of more, the
// oldest is over, and what is reserved of it counts as used.
const maxPledged = 4096

func (l *limitState) findPledged(id ID) (at int, found bool) {
	return slices.BinarySearchFunc(l.pledged, id, func(d heldLease, id ID) int {
		switch {
		case d.id < id:
			return -1
		case d.id > id:
			return 1
		}
		return 0
	})
}

// pledge keeps a lease that has nothing left, but may be refunded.
func (l *limitState) pledge(d heldLease, rec *recorder) {
	rec.admitted(&d)
	if len(l.pledged) == maxPledged {
		first := l.pledged[0].id
		l.endPledged(rec, func(o *heldLease) bool { return o.id == first })
	}
	at, _ := l.findPledged(d.id)
	l.pledged = slices.Insert(l.pledged, at, d)
	l.notePledgedEnd(&d)
}

// notePledgedEnd keeps pledgedEnd at the first end of all pledged leases, by each of the two
// clocks.
func (l *limitState) notePledgedEnd(d *heldLease) {
	end := l.refundableUntil(d)
	if len(l.pledged) == 1 {
		l.pledgedEnd = end
	}
	l.pledgedEnd.Mono = min(l.pledgedEnd.Mono, end.Mono)
	l.pledgedEnd.Wall = min(l.pledgedEnd.Wall, end.Wall)
	l.scheduleWriteOff(d)
}

func (l *limitState) unpledge(id ID) {
	if at, found := l.findPledged(id); found {
		l.pledged = slices.Delete(l.pledged, at, at+1)
	}
}

// refundableUntil returns until when a lease may be refunded: while it lives (R6) or, with
// refundsLate, for as long after that as its credits may count.
func (l *limitState) refundableUntil(d *heldLease) Reading {
	if !d.refundsLate {
		return d.end
	}
	return d.end.plus(cmp.Or(l.limit.Memory(), l.limit.Per))
}

// expirePledged ends the pledged leases that cannot be refunded any more. Every admission calls
// it, so it is small enough to be inlined.
func (l *limitState) expirePledged(now Reading, rec *recorder) {
	if len(l.pledged) > 0 {
		l.expireDuePledged(now, rec)
	}
}

func (l *limitState) expireDuePledged(now Reading, rec *recorder) {
	if !now.before(l.pledgedEnd) {
		l.writeOff(now)
		l.endPledged(rec, func(d *heldLease) bool { return !now.before(l.refundableUntil(d)) })
	}
}

// endPledged ends the pledged leases for which over returns true: what is reserved of them stays
// used.
func (l *limitState) endPledged(rec *recorder, over func(*heldLease) bool) {
	kept := l.pledged[:0]
	for i := range l.pledged {
		d := &l.pledged[i]
		if over(d) {
			rec.expired(d)
			continue
		}
		kept = append(kept, *d)
	}
	l.pledged = kept
	l.pledgedEnd = Reading{Mono: math.MaxInt64, Wall: math.MaxInt64}
	for i := range l.pledged {
		l.notePledgedEnd(&l.pledged[i])
	}
}
