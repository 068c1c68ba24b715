package metering

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/client/wallet"
)

// account is one of the limiters that a request is charged to.
type account struct {
	limiter Limiter
	status  client.Status // as of the request's arrival, or of the latest budget change that it saw
	// upstream is true if the budget models the provider's own limits. See Config.UpstreamBudget.
	upstream bool

	cost        client.Cost         // to reserve; after settle, what was used
	reservation *client.Reservation // nil while nothing is reserved

	internal internalapi.Limiter // of limiter; set with wallet
	wallet   *wallet.Wallet      // see setStatus
	money    wallet.Request      // to reserve
	funds    *wallet.Reservation // set with reservation, if the account uses the spend ledger
	shadow   *recorder.Outcome   // set while the shadow report lacks the funds

	background bool            // the request is for a background response
	hold       deferred.Hold   // names reservation in the cluster, if background is set
	quote      *deferred.Quote // the account's share of a batch job or a background response
}

// accounts returns the accounts of a request in acquisition order, which is the same in every
// process: by budget and key, with the upstream's last. It returns nil if nothing limits it.
func (c *Call) accounts(ctx context.Context, family string) []*account {
	return c.accountsOf(c.Limiters(ctx, family))
}

func (c *Call) accountsOf(limiters []Limiter) []*account {
	var accounts []*account
	for _, l := range limiters {
		if l != nil {
			a := &account{limiter: l}
			a.setStatus(l.Status())
			a.upstream = c.SingleLimiter || a.status.Budget == c.UpstreamBudget
			accounts = append(accounts, a)
		}
	}
	slices.SortFunc(accounts, compareAccounts)
	same := func(a, b *account) bool { return compareAccounts(a, b) == 0 }
	return slices.CompactFunc(accounts, same)
}

func compareAccounts(a, b *account) int {
	switch {
	case a.upstream && !b.upstream:
		return 1
	case b.upstream && !a.upstream:
		return -1
	case a.status.Budget != b.status.Budget:
		return cmp.Compare(a.status.Budget, b.status.Budget)
	}
	return cmp.Compare(a.name(), b.name())
}

// name returns the account's key or labels; it is empty if the budget has only one account.
func (a *account) name() string {
	labels := a.status.Labels
	if key, plain := labels[admission.KeyLabel]; len(labels) == 0 || plain && len(labels) == 1 {
		return cmp.Or(a.status.Key, key)
	}
	var pairs []string
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, label+"="+labels[label])
	}
	return strings.Join(pairs, ",")
}

// has reports whether the budget declares a metric, as far as that is known.
func (a *account) has(metric string) bool { return slices.Contains(a.status.Names, metric) }

// blocked reports whether the status shows a blocked limit.
func (a *account) blocked() bool {
	return slices.ContainsFunc(a.status.Limits,
		func(l client.LimitStatus) bool { return l.Blocked && !l.Shadow })
}

// exhausted reports whether the status shows a limit that is blocked, or used up for a long time.
func (a *account) exhausted() bool {
	denied, isDenied := errors.AsType[*client.DeniedError](a.status.Reason)
	return isDenied && (denied.Blocked || denied.RetryAfter > minFutileWait) || a.blocked()
}

// limitsConcurrency reports whether a request takes one slot of a metric: the metric has slots, and
// is not one that measures usage.
func limitsConcurrency(status *client.Status, metric string) bool {
	return slices.ContainsFunc(status.Limits, func(l client.LimitStatus) bool {
		return l.Metric == metric && l.Kind == budget.KindSlots
	}) && !slices.Contains(dialect.Metrics(), metric)
}

func hasSlots(status *client.Status) bool {
	return slices.ContainsFunc(status.Limits,
		func(l client.LimitStatus) bool { return l.Kind == budget.KindSlots })
}

// release cancels the reservations of accounts. It does not modify them.
func release(accounts []*account) {
	for _, a := range accounts {
		a.reservation.Cancel()
		a.funds.Cancel()
	}
}

// tryReserveTimeout is how long tryReserve waits for a Limiter that has no TryReserve.
const tryReserveTimeout = time.Second

// tryReserver is a Limiter that can also decide without waiting for credits.
type tryReserver interface {
	TryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
}

var (
	_ tryReserver = (*client.Limiter)(nil)
	_ tryReserver = client.Key{}
	_ tryReserver = (*admission.Account)(nil)
)

// tryReserve reserves a cost if that is possible within about one round trip.
func (a *account) tryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error) {
	if l, ok := a.limiter.(tryReserver); ok {
		return l.TryReserve(ctx, cost)
	}
	ctx, cancel := context.WithTimeout(ctx, tryReserveTimeout)
	defer cancel()
	r, err := a.limiter.Reserve(ctx, cost)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.Join(err, client.ErrPending)
	}
	return r, err
}

// clamp reduces the cost to the limit that it exceeds, and reports whether anything was reduced.
// The request is then sent when the whole limit is available, and its excess usage becomes debt.
func (a *account) clamp(excess *client.TooLargeError) bool {
	if a.cost[excess.Metric] == int64(excess.Cost) { // the metric has no weights
		a.cost[excess.Metric] = int64(excess.Amount)
		return true
	}
	reduced := false
	for name, n := range a.cost {
		if n > 1 && excess.Amount < excess.Cost {
			hi, lo := bits.Mul64(uint64(n), uint64(excess.Amount))
			scaled, _ := bits.Div64(hi, lo, uint64(excess.Cost))
			a.cost[name], reduced = max(int64(scaled), 1), true
		}
	}
	return reduced
}
