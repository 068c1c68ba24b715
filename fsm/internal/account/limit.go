package account

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// Never is later than every other instant.
const Never Instant = math.MaxInt64

// Kind is the algorithm of a limit.
type Kind uint8

// The kinds of limits. The values are stored in snapshots.
const (
	// Fixed bounds the credits in each of a series of windows that all keys share.
	Fixed Kind = iota
	// FirstHit bounds the credits in a window that the key's first grant opens.
	FirstHit
	// Sliding bounds the credits in every interval of one period.
	Sliding
	// Bucket bounds the credits in every interval by the burst plus the refill.
	Bucket
	// Slots bounds the credits that are held at any instant.
	Slots
)

// Limit is the limit that is in force for one key. A block is not a Limit: it denies a request
// before the account is read.
type Limit struct {
	Kind Kind `cbor:"1,keyasint"`
	// Amount is 1..budget.MaxAmount. So is Burst for a Bucket, and otherwise it is 0.
	Amount Credits `cbor:"2,keyasint"`
	Burst  Credits `cbor:"3,keyasint,omitempty"`
	// Per is at least 1 ms. For Slots it is the longest lease.
	Per time.Duration `cbor:"4,keyasint"`
	// Held is the part of the capacity that is leased to regions, which count it themselves, and
	// HeldRate is their part of a token bucket's Amount.
	Held     Credits `cbor:"5,keyasint,omitempty"`
	HeldRate Credits `cbor:"6,keyasint,omitempty"`
}

// Capacity returns the most that an account has without extra credits.
func (l *Limit) Capacity() Credits {
	if l.Kind == Bucket {
		return l.Burst
	}
	return l.Amount
}

func (l *Limit) rate() Rate { return Rate{l.Amount, l.Per} }

// reach returns for how long a spent credit can count.
func (l *Limit) reach() time.Duration {
	if l.Kind == Bucket {
		return min(l.rate().timeFor(l.Burst, 0), budget.MaxWait)
	}
	return l.Per
}

// round returns the first instant from t on at which a charge may end. Charges of one step then
// take one entry, of a few bytes. The step does not grow with the period, because a shorter limit
// may have to wait for it.
func (l *Limit) round(t Instant) Instant {
	const coarse, fine = Instant(time.Millisecond), Instant(10 * time.Microsecond)
	if l.Per < time.Second || l.Kind == Bucket && l.Burst < l.Amount && l.reach() < time.Second {
		return (t + fine - 1) / fine * fine
	}
	return (t + coarse - 1) / coarse * coarse
}

// Window is the interval from Start up to, but not including, End.
type Window struct {
	Start Instant `cbor:"1,keyasint"`
	End   Instant `cbor:"2,keyasint"`
}

func (w Window) length() time.Duration { return w.End.Sub(w.Start) }

// windowFrom returns the first-hit window that opens at t.
func (l *Limit) windowFrom(t Instant) Window { return Window{t, t.Add(l.Per)} }

// containing returns the window that contains t, if all windows before and after w last for per.
func (w Window) containing(t Instant, per time.Duration) Window {
	var start Instant
	switch {
	case t >= w.End:
		start = t.Add(-(t.Sub(w.End) % per))
	case t < w.Start:
		start = t.Add((w.Start.Sub(t)-1)%per + 1 - per)
	default:
		return w
	}
	return Window{start, start.Add(per)}
}
