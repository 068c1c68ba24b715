package admission

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/internal/inline"
)

const (
	// A budget is checked again after firstHitRecheck, or after firstHitRetry if its conversion was
	// forbidden.
	firstHitRecheck, firstHitRetry = 30 * time.Second, time.Second
	// maxFirstHitChecks bounds the cached checks. A full cache is emptied.
	maxFirstHitChecks = 4096
)

var errFirstHitOperation = invalidf("limit.first_hit: is true, must be false except in a single " +
	"check, a batch, a peek, a reset, or a reservation that does not wait")

// runFirstHit is dispatch for a request with FirstHit. The cluster decides it like any other inline
// limit, once the stored budget has budget.Limit.FirstHit.
func (s *Service) runFirstHit(ctx context.Context, op Operation, r Request, h handler) Decision {
	switch {
	case r.MaxWait > 0 || op != OpCheck && op != OpPeek && op != OpReserve && op != OpReset:
		return rejection(errFirstHitOperation)
	case r.Limit == nil || cmp.Or(r.Limit.Kind, budget.KindWindow) != budget.KindWindow ||
		r.Limit.Align != "":
		return rejection(invalidf(
			"limit.first_hit: is true, must be false unless kind is window, without align"))
	case len(r.Labels) > 1 || len(r.Labels) == 1 && r.Labels[KeyLabel] == "":
		return rejection(invalidf("key: must be omitted or have 1..%d bytes, without other labels",
			budget.MaxKeyLen))
	}
	r.FirstHit = false
	// This authorizes the caller, and says whether the request can carry its amount.
	resolved, err := s.resolveInline(ctx, r)
	if err == nil && resolved.amount > 0 {
		r.Limit = new(*r.Limit)
		r.Limit.FirstHit = true
		err = s.ensureFirstHit(ctx, op, resolved)
	}
	if err != nil {
		return classifyShed(ctx, rejection(err))
	}
	return s.dispatch(ctx, r, h)
}

// firstHitChecks caches the results of convertToFirstHit. The zero value is empty.
type firstHitChecks struct {
	running singleflight.Group

	mu      sync.Mutex
	results map[string]firstHitResult // by the caller's permission and the budget's name
}

type firstHitResult struct {
	forbidden error // nil unless the budget needs a conversion that is not allowed
	until     time.Time
}

// ensureFirstHit converts the budget of a resolved request, if a request without FirstHit has
// created it. A common window could otherwise end a lockout just after it began. The conversion
// changes the windows of all callers, so only one that may change or charge the budget causes it.
func (s *Service) ensureFirstHit(ctx context.Context, op Operation, r Request) error {
	grants, err := s.authorizer.Authenticate(ctx, r.Caller)
	if err != nil || r.readOnly {
		return nil // the operation reports the error, or is served offline
	}
	mayChange, id := grants.MayChange(r.Budget, ""), "change "+r.Budget
	if !mayChange {
		if op == OpReset || !grants.MayLease(r.Budget, budget.LabelsOf(r.Labels)) {
			return nil
		}
		id = "lease " + r.Budget
	}
	last, known := s.firstHit.get(id)
	switch {
	case time.Now().Before(last.until), isDown(s.client):
		return last.forbidden
	case overload.IsNonBlocking(ctx) && known:
		return last.forbidden
	case overload.IsNonBlocking(ctx):
		return overload.Err
	case known: // other requests use the last result meanwhile
		s.firstHit.put(id, last.forbidden)
	}
	_, err, _ = s.firstHit.running.Do(id, func() (any, error) {
		return nil, callCluster(context.WithoutCancel(ctx), s.client, callTimeout,
			func(ctx context.Context) error {
				return s.convertToFirstHit(ctx, *r.Declared, mayChange)
			})
	})
	switch {
	case err == nil, errors.Is(err, client.ErrNotAllowed):
		s.firstHit.put(id, err)
	case known, isDown(s.client): // the outage policy decides
		return last.forbidden
	}
	return err
}

// convertToFirstHit sets FirstHit in the stored version of a shared budget. The edit keeps the
// usage, the settings of keys and an operator's changes. Usage counts until its old window ends, so
// no key gains credits.
func (s *Service) convertToFirstHit(
	ctx context.Context, shared budget.Budget, mayChange bool,
) error {
	ctx, stop := s.client.UntilOutage(ctx)
	defer stop()
	stored, err := s.client.Admin().GetBudget(ctx, shared.Name, "")
	if errors.Is(err, client.ErrUnknownBudget) || errors.Is(err, client.ErrNotAllowed) {
		return nil // the request creates it, or the service may read only single keys
	} else if err != nil {
		return err
	}
	b, own := stored.Budget, shared.Limits[0].ID()
	i := slices.IndexFunc(b.Limits, func(l budget.Limit) bool { return l.ID() == own })
	if i < 0 || b.Limits[i].FirstHit {
		return nil
	}
	if !mayChange && !inline.IsUnedited(b) {
		return errs.Errorf(client.ErrNotAllowed, "limit.first_hit: an operator has edited "+
			"budget %q, so converting its windows needs the permission change", b.Name)
	}
	b.Limits = slices.Clone(b.Limits)
	b.Limits[i].FirstHit = true
	if b.Validate() != nil {
		return nil // an operator has added sharing, which needs common windows
	}
	_, err = s.client.Admin().PutBudget(ctx, b, admin.IfRevision(stored.Revision))
	if errors.Is(err, client.ErrConflict) { // usually another agent has converted it
		return nil
	}
	return err
}

func (c *firstHitChecks) get(id string) (firstHitResult, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	result, found := c.results[id]
	return result, found
}

func (c *firstHitChecks) put(id string, forbidden error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.results == nil || len(c.results) >= maxFirstHitChecks {
		c.results = map[string]firstHitResult{}
	}
	ttl := firstHitRecheck
	if forbidden != nil {
		ttl = firstHitRetry
	}
	c.results[id] = firstHitResult{forbidden, time.Now().Add(ttl)}
}
