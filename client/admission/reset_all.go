package admission

import (
	"cmp"
	"context"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/inline"
)

const (
	// MaxResets bounds the accounts that one call of ResetAll resets, each with a log entry.
	MaxResets = 512
	// accountsPerPage is the largest page that the cluster serves.
	accountsPerPage = 5_000
)

// ResetProgress is the result of ResetAll.
type ResetProgress struct {
	// Keys is the number of keys that were reset.
	Keys int
	// More says that the call has stopped at MaxResets, and should be repeated.
	More bool
}

// ResetAll resets every key of the inline limits with the name r.Budget or, if r.Limit is set, of
// those with its kind, period and alignment. It is not atomic. The caller needs the permission to
// change them.
func (s *Service) ResetAll(ctx context.Context, r Request) (ResetProgress, Decision) {
	began, d := s.now(), Decision{Outcome: Allowed}
	progress, err := s.resetAll(ctx, r)
	if err != nil {
		d = classifyShed(ctx, rejection(err))
	}
	return progress, s.observe(OpReset, began, d)
}

func (s *Service) resetAll(ctx context.Context, r Request) (progress ResetProgress, err error) {
	if r.Budget == "" {
		return progress, invalidf("budget: is empty, must name the inline limits")
	}
	// This comes before the list, so that the response does not reveal whether budgets exist.
	if err = s.authorizer.AuthorizeChange(ctx, r.Caller, r.Budget+"/*"); err != nil {
		return progress, err
	}
	var all []admin.BudgetStatus
	err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		// The cluster rate-limits ListBudgets. Requests with a new inline limit also call it.
		select {
		case s.resetListing <- struct{}{}:
			defer func() { <-s.resetListing }()
		case <-ctx.Done():
			return ctx.Err()
		}
		all, err = s.client.Admin().Budgets(ctx)
		return err
	})
	room := MaxResets
	for i := 0; i < len(all) && room > 0 && err == nil; i++ {
		if r.selects(all[i].Budget) {
			var n int
			n, err = s.resetKeys(ctx, r.Caller, all[i].Budget.Name, room)
			room, progress.Keys = room-n, progress.Keys+n
		}
	}
	progress.More = room == 0
	return progress, err
}

// selects reports whether ResetAll covers a budget.
func (r Request) selects(b budget.Budget) bool {
	if !inline.Is(b) || b.Limits[0].Concurrent() {
		return false
	}
	l := b.Limits[0]
	dir, _ := path.Split(b.Name)
	namespace := dir[:len(dir)-1]
	if r.Limit == nil {
		return namespace == r.Budget || namespace == InlineNamespace(r.Budget, l.Zone)
	}
	// With r.Limit, r.Budget already includes the zone.
	return namespace == r.Budget && l.Per == r.Limit.Per && l.Align == r.Limit.Align &&
		l.Kind == cmp.Or(r.Limit.Kind, budget.KindWindow)
}

// resetKeys resets up to most keys of a budget that have usage, and returns their number.
func (s *Service) resetKeys(
	ctx context.Context, by authz.Caller, name string, most int,
) (int, error) {
	if err := s.authorizer.AuthorizeChange(ctx, by, name); err != nil {
		return 0, err
	}
	keys, err := s.usedKeys(ctx, name, most)
	if err != nil {
		return 0, err
	}
	resets, ctx := errgroup.WithContext(ctx)
	resets.SetLimit(maxConcurrentPuts)
	for _, key := range keys {
		resets.Go(func() error {
			return s.reset(ctx,
				Request{Caller: by, Budget: name, Labels: map[string]string{KeyLabel: key}}).Err
		})
	}
	return len(keys), resets.Wait()
}

func (s *Service) usedKeys(ctx context.Context, name string, most int) (keys []string, err error) {
	isUsed := func(l admin.AccountLimit) bool { return l.Left < l.Amount || l.Spent > 0 }
	for query := (admin.AccountQuery{PageSize: accountsPerPage}); ; {
		var page admin.AccountPage
		err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
			page, err = s.client.Admin().Accounts(ctx, name, query)
			return err
		})
		for _, a := range page.Accounts {
			if len(keys) < most && slices.ContainsFunc(a.Limits, isUsed) {
				keys = append(keys, a.Key)
			}
		}
		if query.Cursor = page.Next; err != nil || page.Next == "" || len(keys) == most {
			return keys, err
		}
	}
}
