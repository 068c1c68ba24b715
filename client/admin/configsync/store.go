package configsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/ownership"
	"github.com/leased-io/leased/transport/reports/claims"
)

// maxWriteAttempts bounds the retries when processes that start together write the same budgets.
const maxWriteAttempts = 10

// IsTemporary reports whether an error of Store is due to an outage or to the cluster version,
// which a new or upgraded cluster raises on its own.
func IsTemporary(err error) bool {
	return isOutage(err) || errors.Is(err, admin.ErrUnsupported)
}

// Store makes one attempt to write the pending version to the cluster, and logs the result.
func (s *Syncer) Store(ctx context.Context) error {
	select {
	case s.working <- struct{}{}:
		defer func() { <-s.working }()
		return s.storePending(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// PreventsStart reports whether an error of the first Store is a fault of the configuration. What
// the cluster has stored, such as another source's budget that the files do not fit, is not: the
// process then uses the stored definitions, and the Syncer tries again.
func (s *Syncer) PreventsStart(err error) bool {
	_, isInvalid := errors.AsType[invalidError](err)
	return err != nil && (isInvalid || s.Ready() != nil && !isRejectedByState(err))
}

// invalidError says that the files would be rejected by any cluster that lacks their parents.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

func isRejectedByState(err error) bool {
	_, isFileError := errors.AsType[plan.FileError](err)
	return isFileError || errors.Is(err, ErrNoRoom) || errors.Is(err, admin.ErrMisfit) ||
		errors.Is(err, admin.ErrFull) || errors.Is(err, admin.ErrConflict)
}

func (s *Syncer) storePending(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, StoreTimeout)
	defer cancel()
	s.mu.Lock()
	v, isFirst := s.pending, s.accepted == nil
	s.mu.Unlock()
	if v == nil {
		return nil
	}
	if v != s.tried {
		s.tried, s.storeError = v, ""
	}
	err := s.store(ctx, v)
	if err == nil {
		s.warnAboutKeys(ctx, v)
	} else if isFirst && !IsTemporary(err) && !errors.Is(err, ErrNoRoom) {
		err = s.serveStored(ctx, v, err)
	}
	s.finishStore(v, err)
	if s.retryAt = (time.Time{}); err != nil {
		if errors.Is(err, ErrNoRoom) { // every other pass is left for repairs
			s.retryAt = time.Now().Add(claims.Interval)
		} else if !isOutage(err) {
			s.retryAt = time.Now().Add(RetryPause)
		}
		s.warn(ctx, &s.storeError, "cannot write the configuration's budgets to the cluster", err)
		return err
	}
	s.storeError, s.listAt, s.keptAt = "", time.Time{}, map[string]time.Time{}
	s.log.Info("the configuration is in use")
	return nil
}

// serveStored creates the missing budgets of a rejected first version, so that the process can
// serve. It returns the rejection, as an invalidError if the files alone are its cause.
func (s *Syncer) serveStored(ctx context.Context, v *version, rejection error) error {
	all, err := s.client.Budgets(ctx)
	if err != nil {
		return rejection
	}
	exists := make(map[string]bool, len(all))
	for _, st := range all {
		exists[st.Budget.Name] = true
	}
	_, err = plan.Validate(v.Files)
	if err != nil || slices.ContainsFunc(v.Files.Budgets, func(b budget.Budget) bool {
		return !exists[b.Name] && b.Parent != "" && !exists[b.Parent] && v.definitions[b.Parent] == nil
	}) {
		return invalidError{rejection}
	}
	s.publish(s.inspect(v, all, admin.ClaimsStatus{}))
	var failed atomic.Bool
	_ = forEach(ctx, v.Files.Budgets, func(ctx context.Context, b budget.Budget) error {
		if !exists[b.Name] && (keeper{s, v}).Create(ctx, b.Name) != nil {
			failed.Store(true)
		}
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servesStored = !failed.Load() && ctx.Err() == nil
	return rejection
}

// finishStore selects the versions after an attempt to store v.
func (s *Syncer) finishStore(v *version, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		if s.accepted, s.found, s.missing = v, (findings{}), nil; s.pending == v {
			s.pending = nil
		}
		maps.DeleteFunc(s.created, func(name string, _ bool) bool { return v.definitions[name] == nil })
	case !isOutage(err):
		// Waiting for room is no rejection: the previous version's claims may be in the way.
		if v.rejected = !errors.Is(err, ErrNoRoom); s.accepted != nil && s.pending == v {
			s.activateLocked(s.accepted)
		}
	}
}

func (s *Syncer) store(ctx context.Context, v *version) error {
	// The claims come first, so that no other agent takes the new definitions for abandoned ones.
	if err := s.report(ctx); err != nil {
		return err
	}
	all, err := s.client.Budgets(ctx)
	if err != nil {
		return err
	}
	s.joinFleet(v, all)
	if err := s.makeRoom(ctx, v, all); err != nil {
		return err
	}
	if err := s.write(ctx, v, v.Files.Budgets, all); err != nil || v.AfterStore == nil {
		return err
	}
	return v.AfterStore(ctx)
}

// joinFleet finds the agent's fleet, and the budgets of that fleet which v lacks. Budgets that the
// fleet creates later are from a later version, so v does not drop them.
func (s *Syncer) joinFleet(v *version, all []admin.BudgetStatus) {
	if maps.Copy(s.fleets, v.fleetsOf(all)); len(s.fleets) == 0 {
		s.fleets[v.newFleet()] = true
	}
	v.dropped = map[string]bool{}
	for _, st := range all {
		if b := st.Budget; s.isOwn(b) && v.definitions[b.Name] == nil {
			v.dropped[b.Name] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v.fleet = slices.Min(slices.Collect(maps.Keys(s.fleets)))
}

func (s *Syncer) isOwn(b budget.Budget) bool { return s.fleets[fleetOf(b)] }

// write merges some of v's budgets into the cluster's, and activates v once the cluster has checked
// them. all are the cluster's budgets.
func (s *Syncer) write(
	ctx context.Context, v *version, budgets []budget.Budget, all []admin.BudgetStatus,
) error {
	err := s.writeOnce(ctx, v, budgets, all)
	for n := 1; n < maxWriteAttempts && errors.Is(err, admin.ErrConflict); n++ {
		if all, err = s.client.Budgets(ctx); err == nil {
			err = s.writeOnce(ctx, v, budgets, all)
		}
	}
	return err
}

func (s *Syncer) writeOnce(
	ctx context.Context, v *version, budgets []budget.Budget, all []admin.BudgetStatus,
) error {
	existing := make(map[string]budget.Budget, len(all))
	for _, st := range all {
		existing[st.Budget.Name] = st.Budget
	}
	if v.reapplied == nil {
		v.reapplied = map[string]bool{}
		for name, d := range v.definitions {
			v.reapplied[name] = len(existing[name].Sources) == 0 && existing[name].Owner.Digest == d.digest
		}
	}
	s.mu.Lock()
	isRepair := v == s.accepted
	s.mu.Unlock()
	files := *v.Files
	files.Budgets = slices.Clone(budgets)
	options := plan.Options{Writers: map[string]ownership.Writer{}, Reapplied: v.reapplied}
	for i, b := range budgets {
		d := v.definitions[b.Name]
		old, exists := existing[b.Name]
		w := s.writer(d)
		w.Yield = isRepair
		files.Budgets[i].Owner, options.Writers[b.Name] = s.ownerOf(v, d, old.Owner, !exists), w
	}
	p, err := options.Prepare(ctx, s.client, &files, func() {})
	if err != nil {
		return err
	}
	p.Log(s.log)
	s.activatePending(v)
	err = p.Apply(ctx, s.client, plan.ApplyOptions{})
	for i := range p.Steps {
		if step := &p.Steps[i]; step.Result != nil && step.Result.Created {
			s.noteCreated(step.Desired)
		}
	}
	if p.Unrecorded != nil && !v.cannotMark {
		v.cannotMark = true
		s.log.Info("cannot record the owner of the configuration's budgets", "error", p.Unrecorded)
	}
	return err
}

// activatePending uses v, which the cluster has checked, unless it is not the pending version.
func (s *Syncer) activatePending(v *version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.rejected = false; s.pending == v {
		s.activateLocked(v)
	}
}

// noteCreated remembers a budget that was created without an owner, to record that later.
func (s *Syncer) noteCreated(b budget.Budget) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.Owner.IsZero() {
		s.created[b.Name] = true
	}
}

// ownerOf returns the owner to write with a definition. The first fleet that has a budget keeps it.
// The result is zero in a gateway, and if the agent has not found its fleet yet.
func (s *Syncer) ownerOf(v *version, d *definition, old budget.Owner, isNew bool) budget.Owner {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch fleet := fleetOf(budget.Budget{Name: d.budget.Name, Owner: old}); {
	case v.fleet == "" || s.kind != ownership.Agent:
		return budget.Owner{}
	case fleet == "":
		// Only agents give a budget a derived name, so one of an earlier release has created it.
		old = budget.Owner{Source: d.source, Fleet: v.fleet + fleetSuffix(d.budget.Name),
			Created: isNew || s.created[d.budget.Name] || v.Path != ""}
	case fleet == v.fleet:
		old.Source = d.source
	}
	old.Digest = d.digest
	return old
}

// ignoreRace returns nil if another client has changed or deleted a budget first. The next
// inspection sees the result.
func ignoreRace(err error) error {
	if errors.Is(err, admin.ErrConflict) || errors.Is(err, admin.ErrUnknownBudget) {
		return nil
	}
	return err
}

// forEach calls do concurrently, and starts no further call after an error.
func forEach[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(maxConcurrent)
	for _, item := range items {
		calls.Go(func() error {
			if err := running.Err(); err != nil {
				return err
			}
			return do(ctx, item)
		})
	}
	return calls.Wait()
}
