package account

import (
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// Rate is a refill of N credits in the time Per.
type Rate struct {
	N   Credits
	Per time.Duration
}

func (r Rate) less(other Rate) bool {
	return productLess(uint64(r.N), uint64(other.Per), uint64(other.N), uint64(r.Per))
}

// timeFor returns how long it takes to refill n credits, if part/Per of the first is there. The
// result saturates.
func (r Rate) timeFor(n Credits, part uint64) time.Duration {
	if n <= 0 {
		return 0
	}
	// It is (n*Per - part) / N, rounded up.
	hi, lo := bits.Mul64(uint64(n), uint64(r.Per))
	lo, borrow := bits.Sub64(lo, part+1, 0)
	hi -= borrow
	if hi >= uint64(r.N) {
		return math.MaxInt64
	}
	d, _ := bits.Div64(hi, lo, uint64(r.N))
	return time.Duration(min(d, math.MaxInt64-1) + 1)
}

// refill returns how many whole credits are refilled in d, up to most, and the part of the next.
func (r Rate) refill(d time.Duration, part uint64, most Credits) (Credits, uint64) {
	hi, lo := bits.Mul64(uint64(d), uint64(r.N))
	lo, carry := bits.Add64(lo, part, 0)
	hi += carry
	if most > 0 && hi < uint64(r.Per) {
		if n, rest := bits.Div64(hi, lo, uint64(r.Per)); n < uint64(most) {
			return Credits(n), rest
		}
	}
	return most, 0
}

// Gauge is the usage that a token bucket has not refilled. Open charges are not in it, so a bucket
// never refills credits that a holder can still spend.
type Gauge struct {
	Burst Credits
	Rate  Rate
	// Used is 0..Burst. Part/Rate.Per of its next credit is refilled already.
	Used Credits
	Part uint64
	// Until is when a gauge that no longer limits the account is forgotten, and otherwise 0.
	Until Instant
}

// add counts spent credits. Usage beyond the burst was granted by another limit, and is no debt.
func (g *Gauge) add(n Credits) {
	g.Used += n
	if g.Used > g.Burst {
		g.Used, g.Part = g.Burst, 0
	}
}

func (g *Gauge) refill(d time.Duration) {
	var n Credits
	n, g.Part = g.Rate.refill(d, g.Part, g.Used)
	g.Used -= n
}

// setRate changes the rate from now on.
func (g *Gauge) setRate(r Rate) {
	hi, lo := bits.Mul64(g.Part, uint64(r.Per))
	g.Part, _ = bits.Div64(hi, lo, uint64(g.Rate.Per))
	g.Rate = r
}

// raise gives g at least the usage of another gauge.
func (g *Gauge) raise(other Gauge) {
	other.setRate(g.Rate)
	if other.Used > g.Used || other.Used == g.Used && (other.Part < g.Part || g.Used == 0) {
		g.Used, g.Part = other.Used, other.Part
	}
}

// own returns the index of a token bucket's gauge. The larger ones follow it. They have at least as
// many tokens, so they matter only after another edit.
func (a *Account) own() int {
	i := 0
	for a.Gauges[i].Burst < a.Limit.Burst {
		i++
	}
	return i
}

func (a *Account) tokens() Credits { return a.Limit.Burst - a.Gauges[a.own()].Used }

// isOwn reports whether g is the gauge of the account's limit.
func (a *Account) isOwn(g *Gauge) bool { return a.Limit.Kind == Bucket && g.Burst == a.Limit.Burst }

// netRate returns the rate of a gauge that regions leave to the account.
func (a *Account) netRate(g *Gauge) Rate {
	if a.Limit.HeldRate == 0 || g.Until > 0 {
		return g.Rate
	}
	// The gauge may have another period than the limit. Rounding favors the regions.
	held := Rate{a.Limit.HeldRate, a.Limit.Per}
	n, _ := held.refill(g.Rate.Per, uint64(held.Per-1), g.Rate.N)
	return Rate{g.Rate.N - n, g.Rate.Per}
}

// refill lets the time until t pass for all gauges. The account's own refill pays its debt first.
func (a *Account) refill(t Instant) {
	for i := range a.Gauges {
		g, debt := &a.Gauges[i], Credits(0)
		if a.isOwn(g) {
			debt = a.Debt
		}
		var n Credits
		n, g.Part = a.netRate(g).refill(t.Sub(a.At), g.Part, debt+g.Used)
		paid := min(n, debt)
		a.Debt, g.Used = a.Debt-paid, g.Used-(n-paid)
	}
	if len(a.Gauges) > 1 || a.Limit.Kind != Bucket {
		a.forgetGauges(t, a.Limit.Held)
	}
}

// forgetGauges removes the earlier gauges that have expired by t. It also removes the full ones,
// unless they have yet to count open charges, or credits that regions hold.
func (a *Account) forgetGauges(t Instant, held Credits) {
	a.Gauges = slices.DeleteFunc(a.Gauges, func(g Gauge) bool {
		return g.Until > 0 && g.Until <= t || g.Used+a.Open.Sum+held == 0 && !a.isOwn(&g)
	})
}

// refillTime returns how long a token bucket takes to refill until it can grant n, if no open
// charge ends before.
func (a *Account) refillTime(n Credits) time.Duration {
	need, own := n+a.Open.Sum+a.Limit.Held-a.extra(), &a.Gauges[a.own()]
	return a.netRate(own).timeFor(a.Debt+own.Used+need-own.Burst, own.Part)
}

// NextRefill returns how long a token bucket takes to refill its next credit. It is 0 if there is
// nothing to refill, and for the other kinds.
func (a *Account) NextRefill() time.Duration {
	if a.Limit.Kind != Bucket {
		return 0
	}
	own := &a.Gauges[a.own()]
	return min(a.netRate(own).timeFor(min(own.Used, 1), own.Part), budget.MaxWait)
}
