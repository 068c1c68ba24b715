package model

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// amount returns what a request passes to Key.WithAmount, or 0. Its weighted cost always fits.
func (r *request) amount() int64 {
	if !r.is(lowers) || r.keyed == nil || !slices.ContainsFunc(r.definition.Limits, isWindow) {
		return 0
	}
	return max(r.step.number("amount"), 2*r.n, 1)
}

// wasAskedFor reports whether a request to a key's window has carried an amount. The list of
// accounts may show it.
func (l *limit) wasAskedFor(key string, amount budget.Credits) bool {
	return amount > 0 && isWindow(l.Limit) && l.accounts[key] != nil &&
		slices.ContainsFunc(l.accounts[key].requests,
			func(r *request) bool { return r.amount() == int64(amount) })
}

func (r *request) decideWithAmount() error {
	l := r.limiter
	if n := r.amount(); n > 0 {
		l = l.(client.Key).WithAmount(n)
	}
	return r.decided(l.DecideCost(r.ctx, r.cost))
}

// judgeAmount checks a window after an admission under an amount. The admissions under amounts up
// to that one are within it, because the last of their grants has counted all the others.
func (w *world) judgeAmount(r *request, l *limit, key string) {
	if r.end.Before(l.restoredUntil) {
		return
	}
	var sum int64
	for _, c := range l.accounts[key].charges {
		if n := c.request.amount(); n > 0 && n <= r.amount() && l.counts(c, r.end) {
			sum += c.credits()
		}
	}
	if sum > r.amount()+l.credited(key, r.end.Add(-l.Per), time.Time{}, r.end) {
		w.violate("limit", r, "amounts of at most %d have admitted %d", r.amount(), sum)
	}
}
