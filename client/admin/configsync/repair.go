package configsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client/admin"
)

// listPausePerBudget bounds the leader's work for each agent of a cluster that keeps changing.
const listPausePerBudget = time.Millisecond

// repairs are the findings that no running agent objects to.
type repairs struct {
	rewrite []string
	remove  []staleDocument
}

// check inspects and repairs the cluster if that may be necessary.
func (s *Syncer) check(ctx context.Context) {
	s.mu.Lock()
	v, isActive, now, last := s.accepted, s.accepted == s.active, s.cluster, s.found
	s.mu.Unlock()
	if v == nil || !isActive || time.Now().Before(s.listAt) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, v.timeout)
	defer cancel()
	var err error
	due := now.BudgetsVersion != last.at.BudgetsVersion ||
		len(last.missing) > 0 || s.repairError != "" || len(s.unfinished()) > 0
	if !due { // only claims may have expired
		var r repairs
		r, err = s.unclaimed(ctx, last)
		due = len(r.rewrite)+len(r.remove) > 0
	}
	if due {
		err = s.repair(ctx, v, now)
	}
	if err == nil {
		s.repairError = ""
		return
	}
	if !isOutage(err) {
		s.listAt = time.Now().Add(RetryPause)
	}
	s.warn(ctx, &s.repairError, "cannot repair the configuration's budgets", err)
}

func (s *Syncer) repair(ctx context.Context, v *version, now admin.ClaimsStatus) error {
	all, err := s.client.Budgets(ctx)
	if err != nil {
		return err
	}
	s.listAt = time.Now().Add(time.Duration(len(all)) * listPausePerBudget)
	f := s.inspect(v, all, now)
	s.publish(f)
	// Agents claim before they write, so claims are read after the budgets.
	r, err := s.unclaimed(ctx, f)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Concat(f.missing, s.unfinished()), func(name string) bool {
		return v.definitions[name] == nil // a later version is in use by now
	})
	_, err = s.remove(ctx, r.remove)
	return errors.Join(err, s.createMissing(ctx, v, missing), s.rewrite(ctx, v, r.rewrite))
}

// unclaimed returns the repairs that are due.
func (s *Syncer) unclaimed(ctx context.Context, f findings) (r repairs, err error) {
	var query []uint64
	for _, digest := range f.outdated {
		query = append(query, claimOf(digest))
	}
	for _, d := range f.stale {
		query = append(query, d.claim)
	}
	if len(query) == 0 {
		return r, nil
	}
	status, err := s.client.ReportClaims(ctx, 0, nil, query)
	if err != nil || !status.Complete {
		return r, err
	}
	for name, digest := range f.outdated {
		if !status.Held[claimOf(digest)] {
			r.rewrite = append(r.rewrite, name)
		}
	}
	for _, d := range f.stale {
		if status.Held[d.claim] {
			delete(s.keptAt, d.budget)
		} else if time.Since(s.keptAt[d.budget]) >= recheckKeptAfter {
			r.remove = append(r.remove, d)
		}
	}
	return r, nil
}

// createMissing creates deleted budgets again. The agent is not ready while the cluster rejects
// that.
func (s *Syncer) createMissing(ctx context.Context, v *version, names []string) error {
	err := forEach(ctx, names, keeper{s, v}.Create)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.missing, s.found.missing = nil, nil
	} else if !isOutage(err) {
		s.missing = fmt.Errorf("a budget of %s is not in the cluster", s.name)
	}
	return err
}

// rewrite replaces the documents of versions that no process runs.
func (s *Syncer) rewrite(ctx context.Context, v *version, names []string) error {
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	err := s.write(ctx, v, func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	})
	if err == nil {
		s.log.Info("replaced the definitions of another version of the files", "count", len(names),
			"budgets", sample(names))
	}
	return err
}
