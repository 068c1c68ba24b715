package budget

// Settle records that n of the used credits are final: their holder has ended all its leases, so
// none can be spent from until on. They stay used. Charges that were settled later than since are
// merged into one, with the latest instant, so that an account has few of them.
//
// Settle applies to the kinds whose credits are spent. Slots are returned instead.
func (a *Account) Settle(n Credits, until, since Instant) {
	if last := len(a.Out) - 1; last >= 0 && a.Out[last].Until > since {
		a.Out[last] = Out{max(until, a.Out[last].Until), a.Out[last].N + n}
		return
	}
	a.Out = append(a.Out, Out{until, n})
}

// ChargedAfter returns how many of the charged credits a holder may spend, or may have spent, at t
// or later. The last lease of the used credits that are not in Out expires at end.
func (a *Account) ChargedAfter(t, end Instant) (n Credits) {
	rest := a.Used
	for _, o := range a.Out {
		rest -= o.N
		if o.Until > t {
			n += o.N
		}
	}
	if end > t {
		n += rest
	}
	return n + a.Timed.After(t)
}
