package configsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/reports/claims"
)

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
	s.mu.Lock()
	v, isFirst := s.pending, s.accepted == nil
	s.mu.Unlock()
	if v == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, v.timeout)
	defer cancel()
	if v != s.tried {
		s.tried, s.storeError = v, ""
	}
	err := s.store(ctx, v)
	if err == nil {
		s.warnAboutKeys(ctx, v)
	} else if isFirst && !isOutage(err) && !errors.Is(err, ErrNoRoom) {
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
	found := s.inspect(v, all, admin.ClaimsStatus{})
	lacksParent := func(name string) bool {
		parent := v.definitions[name].Budget.Parent
		return parent != "" && v.definitions[parent] == nil &&
			!slices.ContainsFunc(all, func(st admin.BudgetStatus) bool { return st.Budget.Name == parent })
	}
	_, err = plan.Validate(v.Files)
	if err != nil || slices.ContainsFunc(found.missing, lacksParent) {
		return invalidError{rejection}
	}
	s.publish(found)
	err = forEach(ctx, found.missing, keeper{s, v}.Create)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servesStored = err == nil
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
	// A restart writes nothing. Keys are compared in any case, because they take several writes.
	isStored := map[string]bool{}
	for _, st := range all {
		if d := v.definitions[st.Budget.Name]; d != nil && len(d.Keys) == 0 {
			own := s.sourceOf(v, d)
			isStored[st.Budget.Name] = documents.Current(st.Documents, own).Source == own
		}
	}
	return s.write(ctx, v, func(name string) bool { return !isStored[name] })
}

// joinFleet finds the process's fleet, and the budgets of that fleet which v lacks. Budgets that
// the fleet creates later are from a later version, so v does not drop them.
func (s *Syncer) joinFleet(v *version, all []admin.BudgetStatus) {
	maps.Copy(s.fleets, v.fleetsOf(s.kind, all))
	if len(s.fleets) == 0 {
		s.fleets[v.newFleet()] = true
	}
	v.dropped = map[string]bool{}
	for _, st := range all {
		if v.definitions[st.Budget.Name] == nil && slices.ContainsFunc(st.Documents, s.isOwn) {
			v.dropped[st.Budget.Name] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v.fleet = slices.Min(slices.Collect(maps.Keys(s.fleets)))
}

func (s *Syncer) isOwn(h documents.Header) bool { return h.Kind == s.kind && s.fleets[h.Fleet] }

// sourceOf returns the source of a definition, with the fleet if that is known by now.
func (s *Syncer) sourceOf(v *version, d *definition) documents.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	source := d.Source
	source.Fleet = v.fleet
	return source
}

// write stores the documents of the selected budgets, and activates v once the cluster has checked
// them.
func (s *Syncer) write(ctx context.Context, v *version, selected func(name string) bool) error {
	files, options := *v.Files, plan.Options{Sources: map[string]documents.Source{}}
	files.Budgets = nil
	for _, b := range v.Files.Budgets {
		if selected(b.Name) {
			files.Budgets = append(files.Budgets, b)
			options.Sources[b.Name] = s.sourceOf(v, v.definitions[b.Name])
		}
	}
	p, err := options.Prepare(ctx, s.client, &files, func() {})
	if err != nil {
		return err
	}
	p.Log(s.log)
	s.activatePending(v)
	if !v.unrecorded && slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Unrecorded }) {
		v.unrecorded = true
		s.log.Info("cannot record the source of the configuration's budgets: permission denied")
	}
	if err := p.Apply(ctx, s.client, plan.ApplyOptions{}); err != nil {
		return err
	}
	maps.DeleteFunc(v.unverified, func(name string, _ bool) bool { return selected(name) })
	if v.AfterStore == nil {
		return nil
	}
	return v.AfterStore(ctx)
}

// activatePending uses v, which the cluster has checked, unless it is not the pending version.
func (s *Syncer) activatePending(v *version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.rejected = false; s.pending == v {
		s.activateLocked(v)
	}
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
