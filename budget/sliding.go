package budget

import (
	"cmp"
	"fmt"
	"strconv"
	"time"
)

// slidingKind cuts the period into Slots windows. A grant is charged to the window in which its
// lease ends, and the charges of the current window and of the Slots before it stay within the
// amount. So any interval as long as the period is within the amount, wherever it begins.
type slidingKind struct{ windowKind }

var slidingRow = kindRow{timed: true, maxSlots: MaxSlots, kindRules: slidingKind{}}

const (
	// DefaultSlots is the number of windows in a period if the limit names none. With more of them,
	// credits come back more smoothly, and leases are shorter.
	DefaultSlots = 10
	// MaxSlots is the largest number of windows in a period.
	MaxSlots = 60

	// Ticks is the number of parts of each of these windows: see Ticked.
	Ticks = 8
)

func (slidingKind) complete(l Limit) Limit {
	l.Slots = cmp.Or(l.Slots, DefaultSlots)
	return l
}

func (slidingKind) problem(l Limit) *FieldError {
	if l.Per/time.Duration(l.Slots) >= MinPer {
		return nil
	}
	return &FieldError{Field: "slots", Value: strconv.Itoa(l.Slots),
		Allowed: fmt.Sprintf("at most %d, so that each of them is %s of the period %s",
			l.Per/MinPer, FormatPer(MinPer), FormatPer(l.Per))}
}

func (slidingKind) span(l *Limit) time.Duration {
	return (l.pace() + time.Duration(l.Slots) - 1) / time.Duration(l.Slots)
}

func (slidingKind) past(l Limit) int { return l.Slots }

func (k slidingKind) memory(l *Limit) time.Duration { return time.Duration(l.Slots) * k.span(l) }

func (slidingKind) perWindow(l Limit) Credits {
	return (l.Amount + Credits(l.Slots) - 1) / Credits(l.Slots)
}

func (slidingKind) maxTTL(l Limit) time.Duration { return l.Per }

// advance drops the timed charges that no longer count at t.
func (k slidingKind) advance(l *Limit, a *Account, t Instant) {
	if len(a.Timed.List) > 0 {
		a.Timed.Expire(t.Add(-k.memory(l)))
	}
}

// Ticked has the used credits of an account that were surely spent before the end of a tick, for
// each tick but the last. They count from there, and the other ones from the end of the window.
type Ticked [Ticks - 1]Credits

// AfterTick returns for how long a window of a sliding limit goes on after a tick, 0..Ticks-1.
func (l Limit) AfterTick(tick int) time.Duration {
	return l.Span() * time.Duration(Ticks-1-tick) / Ticks
}

// TickAt returns how many ticks of its window are over at t.
func (l Limit) TickAt(t Instant) int {
	span := Instant(l.Span())
	return int(t % span * Ticks / span)
}

// Spend notes that n of the used credits were spent before the end of a tick. They stay used.
func (a *Account) Spend(tick int, n Credits) {
	if a.Ticked == nil {
		a.Ticked = new(Ticked)
	}
	a.Ticked[tick] += n
}

// UsedIn returns how many of the used credits count as spent in a tick. A nil account has none.
func (a *Account) UsedIn(tick int) Credits {
	switch {
	case a == nil:
		return 0
	case tick == Ticks-1:
		return a.UsedSince(tick)
	case a.Ticked == nil:
		return 0
	}
	return a.Ticked[tick]
}

// UsedSince returns how many of the used credits count as spent in a tick or later.
func (a *Account) UsedSince(tick int) Credits {
	n := a.Used
	for earlier := range tick {
		n -= a.UsedIn(earlier)
	}
	return n
}

// maxTransitPart bounds a transit time to a part of the period, because it lowers the throughput.
const maxTransitPart = 12

// Transit returns how much later than its admission the limit counts a request that may take d to
// arrive at its server. It is 0 unless the limit is a sliding window.
func (l Limit) Transit(d time.Duration) time.Duration {
	if l.Kind != KindSliding {
		return 0
	}
	return min(max(0, d), l.Per/maxTransitPart)
}
