package metering

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/internal/timetext"
)

// RefusedHeader is set on responses that are generated here instead of by the provider.
const RefusedHeader = "X-Leased-Refused"

const (
	// longWait is the wait after which an SDK is told not to retry. A request that waited less may
	// have arrived early in a window, and its SDK can wait for the next one.
	longWait = time.Minute
	// maxJitter bounds what is added to a retry time, so that rejected callers do not retry together.
	maxJitter = 5 * time.Second
	// refundRetry is the retry time of a request whose money is reserved by requests in flight.
	refundRetry = 5 * time.Second
)

// rejection is a denial with the details for a Report.
type rejection struct {
	dialect.Denial
	reason Rejection
	budget string
}

func (r *rejection) report() Report { return Report{Rejected: r.reason, Budget: r.budget} }

// rejectionOf explains an admission error to a caller that allowed a wait of maxWait. by is the
// account that returned the error, or nil. The result is nil if the error is no rejection.
func rejectionOf(err error, by *account, maxWait time.Duration) *rejection {
	r := &rejection{reason: RejectedLimit}
	r.Final = maxWait >= longWait
	denied, isDenied := errors.AsType[*client.DeniedError](err)
	paused, isPaused := errors.AsType[pausedError](err)
	_, noPrice := errors.AsType[priceError](err)
	_, uncappable := errors.AsType[uncappableError](err)
	unfunded, isUnfunded := errors.AsType[*wallet.Rejection](err)
	switch {
	case isPaused:
		return &rejection{reason: RejectedPaused, Denial: dialect.Denial{Message: paused.Error(),
			RetryAfter: paused.left, Final: paused.spendLimit}}
	case noPrice:
		r.reason, r.Reason, r.Message = RejectedNoPrice, dialect.Malformed, err.Error()
	case uncappable:
		r.reason, r.Reason, r.Message = RejectedTooLarge, dialect.Malformed, "leased: "+err.Error()
	case errors.Is(err, client.ErrTooLarge):
		r.reason, r.Reason, r.Message = RejectedTooLarge, dialect.NeverFits, detailOf(err, by)
	case isDenied && isUnfunded && !denied.Blocked:
		r.Message, r.RetryAfter = describeUnfunded(unfunded, denied), denied.RetryAfter
		if unfunded.Pending() {
			r.RetryAfter, r.Final = min(cmp.Or(r.RetryAfter, refundRetry), refundRetry), false
		}
	case isDenied:
		r.Message, r.RetryAfter = describeDenial(denied, by.limiter.Status()), denied.RetryAfter
		if denied.Blocked {
			r.reason, r.Final = RejectedBlocked, true
		}
	case errors.Is(err, client.ErrOverloaded), errors.Is(err, client.ErrTooManyKeys),
		errors.Is(err, client.ErrNoRoom):
		r.reason, r.Reason, r.Final = RejectedOverloaded, dialect.Unavailable, false
		r.Message = detailOf(err, by)
	case errors.Is(err, client.ErrUnavailable):
		r.reason, r.Reason, r.Final = RejectedUnavailable, dialect.Unavailable, false
		r.Message = detailOf(err, by)
	case errors.Is(err, client.ErrDenied): // by a Limiter of another package
		r.Message = detailOf(err, by)
	case errors.Is(err, client.ErrPending), errors.Is(err, context.DeadlineExceeded):
		r.Message = "timed out waiting for rate limit capacity"
	default:
		return nil
	}
	if by != nil && by.status.Budget != "" {
		r.budget, r.Message = by.status.Budget, "leased: "+by.describe()+": "+r.Message
	}
	return r
}

// describe names the budget and the account.
func (a *account) describe() string {
	if name := a.name(); name != "" {
		return fmt.Sprintf("budget %q, account %q", a.status.Budget, name)
	}
	return fmt.Sprintf("budget %q", a.status.Budget)
}

// detailOf returns the text of a limiter's error without the budget's name and the context's error.
func detailOf(err error, by *account) string {
	return strings.NewReplacer("leased: ", "", fmt.Sprintf("budget %q: ", by.status.Budget), "",
		": "+context.Canceled.Error(), "", ": "+context.DeadlineExceeded.Error(), "",
	).Replace(err.Error())
}

// describeDenial names the limit that denied a request, and says when to retry.
func describeDenial(denied *client.DeniedError, status client.Status) string {
	unit := money.Unit(denied.Metric)
	parent, retry := denialClauses(denied)
	if denied.Blocked {
		return fmt.Sprintf("the limit on %s%s is blocked%s", unit, parent,
			cmp.Or(retry, " until it is cleared"))
	}
	limit := "limit on " + unit
	for _, l := range status.Limits {
		switch {
		case !deniedBy(denied, l):
		case l.Kind == budget.KindSlots:
			return fmt.Sprintf("the concurrency limit of %d (%s)%s is reached",
				l.Amount, l.Metric, parent)
		default:
			limit = fmt.Sprintf("limit of %s per %s", money.Quantity(l.Amount, l.Metric),
				l.LimitID().ProsePeriod())
		}
	}
	return fmt.Sprintf("the %s%s has %s left%s", limit, parent,
		money.Amount(denied.Left, denied.Metric), retry)
}

// deniedBy reports whether l is the limit of a denial. A Limiter of another package may omit Kind.
func deniedBy(denied *client.DeniedError, l client.LimitStatus) bool {
	id := denied.LimitID()
	id.Kind = cmp.Or(id.Kind, l.Kind)
	return l.Budget == cmp.Or(denied.LimitOf, denied.Budget) && l.LimitID() == id
}

// describeUnfunded is describeDenial for a denial by the spend ledger.
func describeUnfunded(r *wallet.Rejection, denied *client.DeniedError) string {
	l := r.Balances[r.Limit].Limit
	parent, retry := denialClauses(denied)
	text := fmt.Sprintf("the limit of %s per %s%s has %s left", money.Quantity(l.Amount, l.Metric),
		l.ID().ProsePeriod(), parent, money.Amount(r.Left, spend.Cost))
	switch {
	case isStalled(r):
		return fmt.Sprintf("%s, and unfinished batch jobs, background responses or the requests of a "+
			"lost gateway have reserved %s, which can last for hours", text,
			money.Amount(r.Held, spend.Cost))
	case r.Pending():
		return fmt.Sprintf("%s, and requests in flight have reserved %s: retry when they have ended",
			text, money.Amount(r.Held, spend.Cost))
	case r.Left > 0:
		text += ", and the request needs " + money.Amount(r.Need, spend.Cost)
	}
	return text + retry
}

// isStalled reports whether a request needs money that jobs or silent processes have reserved.
func isStalled(r *wallet.Rejection) bool { return r.Pending() && r.Left+r.Held-r.Stalled < r.Need }

// denialClauses returns the texts that name an ancestor and the retry time. Each may be empty.
func denialClauses(denied *client.DeniedError) (parent, retry string) {
	if denied.LimitOf != "" && denied.LimitOf != denied.Budget {
		parent = fmt.Sprintf(" of budget %q", denied.LimitOf)
	}
	if denied.RetryAfter > 0 {
		after := max(denied.RetryAfter.Round(time.Second), time.Second)
		retry = ", retry after " + timetext.Format(after)
	}
	return parent, retry
}

// retryAfter returns the retry time to announce for a denial, or 0 if retrying cannot help.
func retryAfter(d *dialect.Denial) time.Duration {
	if d.Reason != dialect.Limited && d.Reason != dialect.Unavailable {
		return 0
	}
	after := max(d.RetryAfter, time.Second)
	jitter := min(after/10, maxJitter)
	if after <= longWait { // SDKs do not retry after a longer time
		jitter = min(jitter, longWait-after)
	}
	return after + rand.N(jitter+1)
}

// Refuse returns the response to a request that Admit has denied, in the provider's format.
func Refuse(r *http.Request, f dialect.Format, d dialect.Denial) *http.Response {
	status, header, body := f.Refuse(d)
	header.Set(RefusedHeader, "true")
	return &http.Response{
		Status: fmt.Sprintf("%d %s", status, http.StatusText(status)), StatusCode: status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: header,
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), Request: r,
	}
}
