package configsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/ownership"
	"github.com/leased-io/leased/transport/reports/claims"
)

// recheckKeptAfter is how often a dropped budget is checked again while it has settings of others,
// which may expire.
const recheckKeptAfter = time.Hour

// ErrNoRoom is returned by Store when the cluster is full of dropped budgets that cannot be deleted
// yet.
var ErrNoRoom = errors.New("the cluster has no room for the new budgets")

// remove deletes dropped budgets that no agent claims. If the fleet has not created one, or another
// source has it too, remove only releases the fleet's ownership.
func (s *Syncer) remove(ctx context.Context, v *version, dropped []admin.BudgetStatus) error {
	var mu sync.Mutex // guards removed, s.keptAt and v.dropped
	var removed []string
	err := forEach(ctx, dropped, func(ctx context.Context, st admin.BudgetStatus) (err error) {
		b, keep := st.Budget, false
		deletes := b.Owner.Created && !slices.ContainsFunc(b.Sources, isOtherKind)
		if deletes {
			keep, err = s.hasSettings(ctx, st)
		}
		switch {
		case keep || err != nil:
		case deletes:
			err = s.client.DeleteBudget(ctx, b.Name, admin.IfRevision(st.Revision))
		default:
			b.Owner = budget.Owner{Fleet: b.Owner.Fleet}
			if len(b.Sources) > 0 {
				b.Sources = []budget.Source{{Kind: string(ownership.Agent)}}
			}
			_, err = s.client.PutBudget(ctx, b, admin.IfRevision(st.Revision))
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case keep:
			s.keptAt[b.Name] = time.Now()
			s.log.Info("a dropped budget stays while it has settings that are not from the files",
				"budget", b.Name)
		case errors.Is(err, admin.ErrMisfit), errors.Is(err, admin.ErrNotAllowed):
			delete(v.dropped, b.Name)
			s.log.Warn("a dropped budget stays", "budget", b.Name, "error", err)
			return nil
		case err == nil && deletes:
			delete(s.keptAt, b.Name)
			removed = append(removed, b.Name)
		}
		return ignoreRace(err)
	})
	s.logRemoved(removed)
	return err
}

func (s *Syncer) logRemoved(names []string) {
	if slices.Sort(names); len(names) > 0 {
		s.log.Warn("deleted budgets that the files no longer have", "count", len(names),
			"budgets", sample(names))
	}
}

// hasCredits reports whether some account has a reset or credit, which a deletion would end.
func hasCredits(st admin.BudgetStatus) bool {
	return slices.ContainsFunc(st.Limits, func(l admin.LimitUsage) bool {
		return l.CreditedAccounts > 0
	})
}

func isOtherKind(s budget.Source) bool { return s.Kind != string(ownership.Agent) }

// isOthers reports whether anybody but the agents has written a setting. A default metric without a
// source is one that an edit has implied.
func isOthers(o ownership.Origin) bool {
	return len(o.Sources) == 0 && o.Setting != "default_metric" ||
		slices.ContainsFunc(o.Sources, isOtherKind)
}

// hasSettings reports whether a dropped budget has an edit, an override, credits, or key settings
// that are not known to be from the files.
func (s *Syncer) hasSettings(ctx context.Context, st admin.BudgetStatus) (bool, error) {
	b, hasRecords := st.Budget, len(st.Budget.Sources) > 0
	switch {
	case len(st.Overrides) > 0 || hasCredits(st), !hasRecords && b.Owner.Digest == "",
		hasRecords && slices.ContainsFunc(ownership.Origins(b), isOthers):
		return true, nil
	case st.Idle || !b.Keyed:
		return false, nil
	}
	records := map[string]string{}
	if hasRecords {
		for k, err := range s.client.KeyRecords(ctx, b.Name) {
			if err != nil {
				break // the keys count as those of others
			}
			records[k.Key] = k.Record
		}
	}
	for k, err := range s.client.Keys(ctx, b.Name) {
		if errors.Is(err, admin.ErrNotAllowed) {
			return true, nil
		}
		k.Record = records[k.Key]
		if err != nil || slices.ContainsFunc(ownership.KeyOrigins(b, k), isOthers) {
			return err == nil, err
		}
	}
	return false, nil
}

// makeRoom deletes dropped budgets ahead of time if the cluster has no room for those of v. An idle
// budget has nothing to lose, so it need not wait until the leader has heard from every agent.
func (s *Syncer) makeRoom(ctx context.Context, v *version, all []admin.BudgetStatus) error {
	missing := maps.Clone(v.definitions)
	for _, st := range all {
		delete(missing, st.Budget.Name)
	}
	need := len(missing)
	if need == 0 {
		return nil
	}
	// The dry run checks the permission before anything is deleted. Its count includes budgets that
	// the agent cannot see.
	first := missing[slices.Min(slices.Collect(maps.Keys(missing)))].budget
	put := []admin.BudgetChange{{Budget: first, Dependent: true}}
	free, err := s.client.CheckChanges(ctx, put, nil)
	if need -= min(free.Budgets, fsm.MaxBudgets-len(all)); err != nil || need <= 0 {
		return err
	}
	candidates, err := v.roomCandidates(all)
	if err != nil || len(candidates) < need {
		return err // or else the plan reports that the files do not fit
	}
	victims, err := s.removable(ctx, candidates, need)
	if err != nil {
		return err
	}
	if len(victims) < need {
		return fmt.Errorf("%w: %d budgets that the files no longer have are still in use", ErrNoRoom,
			len(candidates)-len(victims))
	}
	s.activatePending(v) // or else requests would create the deleted budgets again
	err = forEach(ctx, victims, func(ctx context.Context, st admin.BudgetStatus) error {
		err := s.client.DeleteBudget(ctx, st.Budget.Name, admin.IfRevision(st.Revision))
		if errors.Is(err, admin.ErrConflict) {
			return fmt.Errorf("%w: %w", ErrNoRoom, err)
		}
		return ignoreRace(err)
	})
	if err == nil {
		s.logRemoved(namesOf(victims))
	}
	return err
}

// roomCandidates returns the budgets that may make room for v. It fails if the cluster would reject
// v even without them, so that nothing is deleted in vain.
func (v *version) roomCandidates(all []admin.BudgetStatus) ([]admin.BudgetStatus, error) {
	parents := map[string]bool{}
	for _, b := range v.Files.Budgets {
		parents[b.Parent] = true
	}
	candidates := leaves(all, func(b budget.Budget) bool {
		return !parents[b.Name] && (v.dropped[b.Name] && b.Owner.Created ||
			b.Owner.IsZero() && v.definitions[b.Name] == nil && v.hasPrefix(b.Name))
	})
	return candidates, plan.CheckResult(v.Files, all, namesOf(candidates))
}

func namesOf(budgets []admin.BudgetStatus) (names []string) {
	for _, st := range budgets {
		names = append(names, st.Budget.Name)
	}
	return names
}

// removable returns the candidates whose deletion is due. If those are fewer than n, it adds idle
// ones that an agent may use without a known claim: first the fleet's, then those without an owner.
func (s *Syncer) removable(
	ctx context.Context, candidates []admin.BudgetStatus, n int,
) (found []admin.BudgetStatus, err error) {
	query := make([]uint64, len(candidates))
	for i, st := range candidates {
		query[i] = claims.OfBudget(st.Budget.Name)
	}
	status, err := s.client.ReportClaims(ctx, 0, nil, query)
	var unconfirmed, unowned []admin.BudgetStatus
	for i := 0; i < len(candidates) && err == nil; i++ {
		st := candidates[i]
		isOwn := st.Budget.Owner.Created
		isDue := isOwn && status.Complete
		keep := status.Held[query[i]] || hasCredits(st) || !isDue && !st.Idle
		if !keep && isOwn {
			keep, err = s.hasSettings(ctx, st)
		}
		switch {
		case keep:
		case isDue:
			found = append(found, st)
		case isOwn:
			unconfirmed = append(unconfirmed, st)
		default:
			unowned = append(unowned, st)
		}
	}
	others := slices.Concat(unconfirmed, unowned)
	return append(found, others[:min(len(others), max(0, n-len(found)))]...), err
}
