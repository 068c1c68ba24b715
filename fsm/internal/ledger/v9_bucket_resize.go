package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// With Rules.ResizedBuckets, a change of the burst keeps each key's usage: see budget.BucketSize.
// An edit visits no account. Each is resized when it is next advanced through the rate history, and
// records its size only while that history cannot tell it.

// advanceBucketAt returns key's token bucket a, which may be nil, advanced to t. Spec is the key's
// limit, and end is the end of the account's window.
func (l *Limit) advanceBucketAt(
	key string, spec *budget.Limit, a *budget.Account, end, t budget.Instant,
) budget.Account {
	history := l.keyRateHistory(key)
	rates := l.effectiveRatesOf(key, history)
	// The burst of an override follows that of the limit, and has no history.
	keepSize := l.ledger.rules.ResizedBuckets && l.keyOverride(l.settings.Effective(key)) != nil
	if a == nil {
		unused, inherited := l.inheritedBucket(key)
		if !inherited {
			unused = unusedBucket(spec, history, rates, t)
		}
		a, end = &unused, 0
	} else if keepSize && len(ratesAfter(history, a.At-1)) == 0 {
		a = l.advanceToLowerCap(spec, a, rates, end, t)
	}
	if n := len(history); keepSize || a.Size != nil ||
		n > 0 && history[n-1].Largest > 0 && history[n-1].Until >= a.At {
		cur := advanceResizing(spec, *a, history, rates, end, t)
		// A burst that was lowered before Rules.ResizedBuckets has no excess for the leases above it.
		room := max(0, spec.Capacity()+l.offsetAmount(key, t)-cur.Charged())
		cur.Tokens = min(cur.Tokens, room+cur.Size.Excess)
		if !keepSize && cur.Size.Rate == 0 && (n == 0 || history[n-1].Until < t) {
			cur.Size = nil
		}
		return cur
	}
	return spec.Advance(*a, rates, end, t)
}

// advanceToLowerCap prepares the bucket of an override whose burst the limit has lowered to that of
// spec. The earliest edit of version 10 that may have done so ends the higher rate of its excess.
func (l *Limit) advanceToLowerCap(
	spec *budget.Limit, a *budget.Account, rates []budget.Pace, end, t budget.Instant,
) *budget.Account {
	if a.Size == nil || a.Size.Rate <= a.Size.Amount || a.Size.Burst <= spec.Capacity() {
		return a
	}
	for _, edit := range ratesAfter(l.rateHistory, a.At-1) {
		if edit.Slows {
			before := *spec
			before.Burst = a.Size.Burst
			a = new(before.Advance(*a, rates, end, min(edit.Until, t)))
			resetExcessRate(a)
			break
		}
	}
	return a
}

// unusedBucket returns a bucket without an account, at the start of its rates or at t.
func unusedBucket(
	spec *budget.Limit, history, rates []budget.Pace, t budget.Instant,
) budget.Account {
	if len(rates) > 0 {
		t = min(t, rates[0].Until)
	}
	a := spec.NewAccount(rates, t)
	// Without a size, it would lack the difference between the bursts of a merged entry.
	if len(history) > 0 && history[0].Merged && emptyUntil(rates, history[0].Until) == 0 {
		a.Size = &budget.BucketSize{Burst: history[0].Burst, Amount: history[0].Amount}
	}
	return a
}

// advanceResizing is spec.Advance with rates, and resizes the bucket at each change in its history.
// The result has a Size.
func advanceResizing(
	spec *budget.Limit, a budget.Account, history, rates []budget.Pace, end, t budget.Instant,
) budget.Account {
	merged, slows := false, false // slows is that of the entry that has just ended
	for _, p := range history {
		if p.Until < a.At || p.Until == a.At && a.Size != nil {
			slows = p.Slows
			continue
		}
		if slows {
			a.ScheduleSlowdown(*spec, p.Burst, p.Amount)
		}
		if slows = p.Slows; p.Largest > 0 {
			resize(&a, p.Largest, p.Burst, p.Amount)
		}
		if p.Merged {
			merged = true
			resetExcessRate(&a)
		}
		// Inherited charges that empty the smallest burst of a merged entry may empty its largest too.
		if p.Largest > p.Burst && emptyUntil(rates, p.Until) > a.At {
			a = spec.Advance(a, rates, end, min(emptyUntil(rates, p.Until), t))
			if a.Size.Excess < p.Largest-p.Burst {
				a.Size = nil
				resize(&a, p.Largest, p.Burst, p.Amount)
			}
		}
		a = spec.Advance(a, rates, end, min(p.Until, t))
		if merged {
			resetExcessRate(&a)
		}
	}
	if slows {
		a.ScheduleSlowdown(*spec, spec.Capacity(), spec.Amount)
	}
	resize(&a, spec.Capacity(), spec.Capacity(), spec.Amount)
	return spec.Advance(a, rates, end, t)
}

// resetExcessRate makes a bucket's excess refill at the current rate. Without an exact history, the
// excess may be overstated. It would then last longer, and carry a high rate to where none is due.
func resetExcessRate(a *budget.Account) {
	if a.Size != nil && a.Size.Rate > a.Size.Amount {
		size := *a.Size
		size.Rate = size.Amount
		a.Size = &size
	}
}

// emptyUntil returns the end of the last rate up to t that has no burst, or 0.
func emptyUntil(rates []budget.Pace, t budget.Instant) (until budget.Instant) {
	for _, p := range rates {
		if p.Until <= t && p.Burst <= 0 {
			until = p.Until
		}
	}
	return until
}

// resize gives a bucket a burst and a rate. If it has recorded no size, its burst was from.
func resize(a *budget.Account, from, burst, amount budget.Credits) {
	if a.Size == nil {
		a.Size = &budget.BucketSize{Burst: from, Amount: amount}
	}
	a.Resize(burst, amount)
}

// resizeForKey resizes key's bucket after its settings have changed. Old was its limit before.
func (l *Limit) resizeForKey(key string, a *budget.Account, old budget.Limit) {
	spec := l.ForKey(key)
	resize(a, old.Capacity(), old.Capacity(), old.Amount)
	if l.ledger.rules.ConservativeResizes {
		a.ScheduleSlowdown(spec, spec.Capacity(), spec.Amount)
	}
	a.Resize(spec.Capacity(), spec.Amount)
	a.Peak = max(a.Peak, spec.Capacity(), a.Tokens)
}

// cancelExcess removes the usage from a larger burst that key's bucket remembers. Credited says
// that the reset has already added tokens.
func (l *Limit) cancelExcess(key string, credited bool) {
	if credited {
		l.advanceBucket(key) // in every cluster version
	}
	if s := l.accountAt(key, l.now()).Size; s == nil || s.Rate == 0 {
		return
	}
	if a := l.ensureBucket(key); a.Size != nil {
		a.Tokens -= uncappedTokens(a, l.offsetAmount(key, l.now()))
		a.Size = &budget.BucketSize{Burst: a.Size.Burst, Amount: a.Size.Amount}
	}
	l.emitCredit(key, creditEffect{reset: true})
}

// uncappedTokens returns the tokens of a that exceed its burst plus credited. A bucket keeps them,
// as a part of its excess, only at the instant at which its burst is lowered.
func uncappedTokens(a *budget.Account, credited budget.Credits) budget.Credits {
	if a.Size == nil {
		return 0
	}
	return max(0, min(a.Size.Excess, a.Tokens, a.Tokens+a.Charged()-a.Size.Burst-credited))
}

// burstOfAccount returns the burst that the tokens of a retired bucket's account refer to.
func (l *Limit) burstOfAccount(a *budget.Account) budget.Credits {
	if a.Size != nil {
		return a.Size.Burst
	}
	burst := l.specForAccount("", a).Capacity()
	i := slices.IndexFunc(l.rateHistory, func(p budget.Pace) bool { return p.Until >= a.At })
	if i >= 0 && l.rateHistory[i].Largest > 0 {
		return min(burst, l.rateHistory[i].Largest)
	}
	return burst
}
