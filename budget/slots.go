package budget

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// slotsKind bounds what is in use: at no instant do more than Amount holders believe that they have
// a slot. A slot is free again when it is released, or Per after its holder's last heartbeat took
// effect, in cluster time. Account.Out remembers until when, and Account.Used is its sum.
type slotsKind struct{ windowKind }

var slotsRow = kindRow{concurrent: true, kindRules: slotsKind{}}

const (
	// MaxSlotHolders bounds the amount, and so what an account remembers.
	MaxSlotHolders Credits = 1_000_000
	// MinSlotPer leaves room for a few heartbeats in a period.
	MinSlotPer = 100 * time.Millisecond
	// MaxSlotPer is short enough that a session is remembered for longer than any of its slots.
	MaxSlotPer = 5 * time.Minute
	// AllowedSlotPer is the range from MinSlotPer to MaxSlotPer, for messages.
	AllowedSlotPer = "100ms..5m"
)

// Out is a charge: a number of slots that are leased until the same instant, or of credits that
// cannot be spent from that instant on.
type Out struct {
	Until Instant `cbor:"1,keyasint"`
	N     Credits `cbor:"2,keyasint"`
}

func (slotsKind) problem(l Limit) *FieldError {
	switch {
	case l.Amount > MaxSlotHolders:
		return &FieldError{Field: "amount", Value: strconv.FormatInt(int64(l.Amount), 10),
			Allowed: fmt.Sprintf("1..%d with kind slots", MaxSlotHolders)}
	case l.Per < MinSlotPer || l.Per > MaxSlotPer:
		return &FieldError{Field: "per", Value: FormatPer(l.Per),
			Allowed: fmt.Sprintf("%s..%s with kind slots, whose leases last for it",
				FormatPer(MinSlotPer), FormatPer(MaxSlotPer))}
	}
	return nil
}

// memory: a lease that is granted at the last instant of a window ends a period later.
func (slotsKind) memory(l *Limit) time.Duration { return l.Per }

func (slotsKind) until(l Limit, t Instant) Instant { return t.Add(l.Per) }

// advance frees the slots of leases that are over by t, and never earlier (SlotLease!Hold: tab[h] >
// C). It costs as much as there are such leases, each of which ends once. An earlier t changes
// nothing.
func (slotsKind) advance(a *Account, end, t Instant) {
	a.At = max(a.At, t)
	for len(a.Out) > 0 && a.Out[0].Until <= a.At {
		a.Used -= a.Out[0].N
		a.Out = a.Out[1:]
	}
	if len(a.Out) == 0 {
		a.Out, a.Peak = nil, 0
	}
	if end <= t {
		a.Askers, a.PrevAskers = 0, 0
	}
}

func (slotsKind) charge(l *Limit, a *Account, n Credits) { a.addLeased(l.Until(a.At), n) }

// addLeased notes n slots that are leased until an instant. It is the latest of all, since every
// lease lasts for the same time.
func (a *Account) addLeased(until Instant, n Credits) {
	if last := len(a.Out) - 1; last >= 0 && a.Out[last].Until == until {
		a.Out[last].N += n
		return
	}
	a.Out = append(a.Out, Out{until, n})
}

// Free puts n slots back that are leased until an instant, and reports whether it did
// (SlotLease!TakeRelease). It does nothing if fewer are leased until then. The caller has checked
// that this is the lease's only return.
func (a *Account) Free(until Instant, n Credits) bool {
	i, found := slices.BinarySearchFunc(a.Out, until,
		func(o Out, t Instant) int { return cmp.Compare(o.Until, t) })
	if !found || n < 1 || n > a.Out[i].N {
		return false
	}
	a.Out[i].N -= n
	if a.Out[i].N == 0 {
		a.Out = slices.Delete(a.Out, i, i+1)
	}
	if len(a.Out) == 0 {
		a.Out = nil
	}
	a.Used -= n
	return true
}

// Extend renews n slots for a heartbeat, and reports whether it did: slots that are leased until
// one instant are leased until a later one, the latest of all. It needs no free capacity, because
// lowering a limit does not revoke held slots.
func (a *Account) Extend(until, to Instant, n Credits) bool {
	if !a.Free(until, n) {
		return false
	}
	a.addLeased(to, n)
	a.Used += n
	return true
}

// readyAt returns when there are need slots to grant, if no heartbeat comes and none is released
// until then: now if there are, and never if the limit has not as many.
func (slotsKind) readyAt(l Limit, a Account, need Credits, _ Instant) Instant {
	left := l.Amount - a.Used
	if left >= need {
		return a.At
	}
	for _, o := range a.Out {
		if left += o.N; left >= need {
			return o.Until
		}
	}
	return math.MaxInt64
}
