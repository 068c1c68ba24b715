package metering

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/llm/dialect"
)

// The limiter adds a request to the shadow report, but does not see money in the spend ledger. This
// file adds the money, so that the request and its denial each count once.

func (a *account) hasShadowLimit() bool {
	return a.status.Rules.Mode == budget.ModeShadow ||
		slices.ContainsFunc(a.status.Limits, func(l client.LimitStatus) bool { return l.Shadow })
}

// enforcesDollars reports whether the account counts dollars, and not only in shadow limits.
func (a *account) enforcesDollars() bool {
	var shadow, enforced bool
	for _, l := range a.status.Limits {
		if l.Metric == dialect.Microdollars {
			shadow, enforced = shadow || l.Shadow, enforced || !l.Shadow
		}
	}
	return limitsDollars(a) && a.status.Rules.Mode != budget.ModeShadow && (enforced || !shadow)
}

// prepareShadow follows a successful reservation.
func (a *account) prepareShadow() {
	a.shadow = nil
	if a.funds != nil && a.hasShadowLimit() {
		counted := !a.onlyFunds() // otherwise the limiter's reservation is canceled
		a.shadow = &recorder.Outcome{RequestCounted: counted,
			DenialCounted: counted && a.reservation.Internal().WouldReject()}
	}
}

// recordShadow records the price of a request. If the reserved amount stands in for it, priced is
// false.
func (a *account) recordShadow(price int64, priced bool) {
	if a.shadow == nil || a.funds == nil || a.wallet == nil {
		return
	}
	if !priced {
		price = a.funds.Amount()
	}
	a.internal.RecordShadow(client.Cost{dialect.Microdollars: price}, a.funds.Cause(), *a.shadow)
	a.shadow = nil
}
