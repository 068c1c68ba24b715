package admission

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/reports/claims"
)

// This file tracks which versions of a declaration are running, so that a rollout converges.

const (
	// claimTTL lets a client, which claims every 3 seconds, miss one request.
	claimTTL = 7 * time.Second
	// unmarkedClaimTTL is for clients that never claim. It covers a typical rollout.
	unmarkedClaimTTL = 5 * time.Minute
	// maxVersions bounds the claims of a service. Each may need one entry of the query.
	maxVersions = claims.MaxClaims / 2
	// listPausePerBudget bounds the leader's work for each agent of a cluster that keeps changing.
	listPausePerBudget = time.Millisecond
	versionLen         = 16
)

// codeVersion is one version of a budget's declaration.
type codeVersion struct{ budget, version string }

func versionOf(b budget.Budget) codeVersion {
	data, _ := json.Marshal(b) //nolint:errchkjson // a budget cannot fail
	sum := sha256.Sum256(data)
	return codeVersion{b.Name, hex.EncodeToString(sum[:versionLen/2])}
}

func (v codeVersion) claim() uint64 { return claims.Of("code " + v.budget + " " + v.version) }

// ClaimFor reports that a caller still runs with versions of its declarations, by budget name. It
// returns the budgets whose stored version no process runs, which the caller should declare
// with DeclareRenew. It skips budgets that the caller may not read, and does not call the cluster.
func (s *Service) ClaimFor(
	ctx context.Context, caller authz.Caller, versions map[string]string,
) (renew []string, d Decision) {
	if _, err := s.authorizer.Authenticate(ctx, caller); err != nil {
		return nil, rejection(err)
	}
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		v := codeVersion{name, versions[name]}
		if len(name) > budget.MaxNameLen || len(v.version) != versionLen {
			return nil, rejection(invalidf("versions: has %.128q for budget %.128q, "+
				"must have the version from the budget's declaration", v.version, name))
		}
		if s.AuthorizeRead(ctx, caller, name) == nil && s.versions.hold(v, claimTTL) {
			renew = append(renew, name)
		}
	}
	return renew, Decision{Outcome: Allowed}
}

// versionClaims reports the versions of a service's callers to the leader, in one call per
// claims.Interval. Its goroutine runs only while it has a version.
type versionClaims struct {
	client    *client.Client
	reporting sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	cancel  context.CancelFunc // nil unless the goroutine runs
	expires map[codeVersion]time.Time
	// unclaimed has the stored versions that no process runs, by budget. It may be out of date.
	unclaimed map[string]string
}

// hold claims a version, and reports whether an unclaimed version is stored in its place.
func (c *versionClaims) hold(v codeVersion, ttl time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	if c.cancel == nil {
		ctx, cancel := context.WithCancel(context.Background())
		c.cancel, c.expires = cancel, map[codeVersion]time.Time{}
		c.reporting.Go(func() { c.run(ctx) })
	}
	old, known := c.expires[v]
	if until := time.Now().Add(ttl); until.After(old) && (known || len(c.expires) < maxVersions) {
		c.expires[v] = until
	}
	return c.unclaimed[v.budget] != "" && c.unclaimed[v.budget] != v.version
}

func (c *versionClaims) run(ctx context.Context) {
	r := claimReporter{admin: c.client.Admin(), agent: rand.Uint64() | 1} //nolint:gosec // no secret
	tick := time.NewTicker(claims.Interval)
	defer tick.Stop()
	for {
		held := c.expire()
		unclaimed := r.report(ctx, held) // an empty report withdraws the earlier claims
		c.mu.Lock()
		c.unclaimed = unclaimed
		done := c.closed || len(held)+len(c.expires) == 0
		if done {
			c.cancel()
			c.cancel = nil
		}
		c.mu.Unlock()
		if done {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// expire drops the expired versions, and returns the others.
func (c *versionClaims) expire() []codeVersion {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.expires, func(_ codeVersion, at time.Time) bool { return now.After(at) })
	return slices.Collect(maps.Keys(c.expires))
}

func (c *versionClaims) close() {
	c.mu.Lock()
	c.closed = true
	if c.cancel != nil {
		c.cancel()
	}
	c.mu.Unlock()
	c.reporting.Wait()
}

// claimReporter is the state of the goroutine of versionClaims.
type claimReporter struct {
	admin *admin.Client
	agent uint64
	// stored has each budget's version as of the cluster's budgetsVersion.
	stored         map[string]string
	budgetsVersion uint64
	listAt         time.Time
}

// report sends the claims, and returns the unclaimed versions that are stored in their place. The
// next report makes up for a failure.
func (r *claimReporter) report(ctx context.Context, held []codeVersion) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, claims.Interval)
	defer cancel()
	var own, query []uint64
	others := map[string]string{}
	for _, v := range held {
		own = append(own, v.claim())
		if stored := r.stored[v.budget]; stored != "" && stored != v.version {
			others[v.budget] = stored
			query = append(query, codeVersion{v.budget, stored}.claim())
		}
	}
	status, err := r.admin.ReportClaims(ctx, r.agent, own, query)
	if err != nil || len(held) == 0 {
		return nil
	}
	if status.BudgetsVersion != r.budgetsVersion && !time.Now().Before(r.listAt) {
		if all, err := r.admin.Budgets(ctx); err == nil {
			r.stored, r.budgetsVersion = map[string]string{}, status.BudgetsVersion
			r.listAt = time.Now().Add(time.Duration(len(all)) * listPausePerBudget)
			for _, st := range all {
				r.stored[st.Budget.Name] = documents.Current(st.Documents, codeSource).Version
			}
		}
	}
	maps.DeleteFunc(others, func(name, version string) bool {
		return !status.Complete || status.Held[codeVersion{name, version}.claim()]
	})
	return others
}
