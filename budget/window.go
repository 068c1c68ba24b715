package budget

import "time"

// windowKind is the simplest kind: at most Amount credits are granted in each window, which is as
// long as the period, and nothing of a window counts once it is over. The other kinds embed
// windowKind and have methods where they differ.
type windowKind struct{}

var windowRow = kindRow{aligns: true, kindRules: windowKind{}}

func (windowKind) complete(l Limit) Limit { return l }

func (windowKind) problem(Limit) *FieldError { return nil }

func (windowKind) adopt(l, _ Limit) Limit { return l }

func (windowKind) span(l *Limit) time.Duration {
	if l.Align != "" {
		return min(l.Per, MaxAlignedLease)
	}
	return l.Per
}

// past: the number of sessions that asked in the last window sizes the grants of this one.
func (windowKind) past(Limit) int { return 1 }

func (windowKind) longestLease(l Limit) time.Duration { return l.Span() }

func (windowKind) maxTTL(l Limit) time.Duration { return l.Span() }

func (windowKind) until(l Limit, t Instant) Instant {
	span := Instant(l.Span())
	return (t/span + 1) * span // the end of the window that t lies in
}

func (windowKind) perWindow(l Limit) Credits { return l.Amount }

func (windowKind) left(l *Limit, a *Account, before Credits) Credits {
	return l.Amount - before - a.Charged()
}

func (windowKind) refund(_ Limit, a Account, _ Credits) Account { return a }

func (windowKind) readyAt(_ Limit, _ Account, _ Credits, end Instant) Instant { return end }
