package metering

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// NoticeHeader is set on a response whose request has waited for money that others had reserved.
const NoticeHeader = "X-Leased-Notice"

// reservationAdvice explains why a request has reserved more than its budget has free, and logs
// that once a minute for each budget. It returns "" if requests reserve only their typical cost.
func (m *meter) reservationAdvice(a *account) string {
	if m.call.Overshoot == OvershootOptimistic {
		return ""
	}
	remedy := "set lower output caps, such as max_tokens"
	if cause := m.request.OpenedBy; cause != "" {
		remedy = "avoid " + cause + ", with which it can use the model's whole context window"
	}
	advice := fmt.Sprintf("each request reserves its maximum cost, here %s for a typical %s: "+
		"%s, or use the overshoot mode optimistic, which does not bound the bill",
		money.Format(a.money.Amount), money.Format(a.money.Typical), remedy)
	minute := time.Now().Truncate(time.Minute).String()
	if m.engine.warnings.swap("reservations of "+a.status.Budget, minute) != minute {
		m.call.Logger.Warn("requests wait or fail because of the money that they reserve",
			"budget", a.status.Budget, "account", a.name(), "advice", advice)
	}
	return advice
}

// queueNotice returns the NoticeHeader of an admitted request, or "".
func (m *meter) queueNotice(accounts []*account) string {
	for _, a := range accounts {
		if !a.funds.Queued() {
			continue
		}
		if advice := m.reservationAdvice(a); advice != "" {
			return "waited for money that other requests had reserved; " + advice
		}
	}
	return ""
}

// advise adds the advice to a rejection by an account that has the request's typical cost.
func (m *meter) advise(r *rejection, err error, by *account) {
	unfunded, ok := errors.AsType[*wallet.Rejection](err)
	if !ok || r.reason == RejectedBlocked || isStalled(unfunded) ||
		unfunded.Outcome != spend.Denied && unfunded.Outcome != spend.TooLarge ||
		!unfunded.Pending() && int64(unfunded.Left+unfunded.Held) < max(by.money.Typical, 1) {
		return
	}
	if advice := m.reservationAdvice(by); advice != "" {
		r.Message += "; " + advice
	}
}
