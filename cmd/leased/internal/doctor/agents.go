package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/inline"
	"github.com/leased-io/leased/cmd/leased/internal/nodestatus"
)

const (
	// recentUse is how long after its last request an old agent is assumed to be running.
	recentUse = 30 * time.Second
	// upgradeDelay is how long current agents may take to notice a new cluster version.
	upgradeDelay = 3 * time.Second
	// agentsTimeout bounds the queries of checkAgents, and maxSplitLimits its findings.
	agentsTimeout  = 3 * time.Second
	maxSplitLimits = 5
)

// checkAgents reports inline limits that are counted twice: by current agents in the shared budget,
// and by agents of 0.3.0 or earlier in a budget per amount. Agents do not report their release, so
// the evidence is recent use of the latter. Other checks report a cluster that does not respond.
func checkAgents(ctx context.Context, c *admin.Client, reports []report) (checks []Check) {
	at := slices.IndexFunc(reports, func(r report) bool {
		return r.doc != nil && r.doc.Leader != ""
	})
	if at < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, agentsTimeout)
	defer cancel()
	all, err := c.Budgets(ctx)
	if err != nil {
		return nil
	}
	inUse := map[string]bool{}
	for _, b := range all {
		inUse[b.Budget.Name] = !b.Idle
	}
	for _, b := range all {
		shared := inline.Successor(b.Budget)
		if b.Idle || !inUse[shared] || len(checks) == maxSplitLimits {
			continue
		}
		if user := recentUser(ctx, c, reports[at].Endpoint, b); user != "" {
			checks = append(checks, finding("agents", "", fmt.Sprintf("%s runs 0.3.0 or earlier and "+
				"counts an inline limit in %s, while current agents count it in %s: a key can get "+
				"twice its limit", user, b.Budget.Name, shared),
				fmt.Sprintf("upgrade all agents; this finding ends %s after the last old one has stopped",
					recentUse)))
		}
	}
	return checks
}

// recentUser describes an old agent that has recently leased from, been denied by or created a
// budget per amount, or returns "". Current agents use such a budget too, before the cluster's
// upgrade and for keys with settings.
func recentUser(
	ctx context.Context, c *admin.Client, endpoint string, b admin.BudgetStatus,
) string {
	name := b.Budget.Name
	d, _, err := nodestatus.Overview(ctx, c, endpoint, name)
	if err != nil {
		return ""
	}
	now, window, created := time.UnixMilli(d.WallMS), recentUse, recentUse
	records, _ := c.Audit(ctx, admin.AuditQuery{Since: now.Add(-recentUse)}) // optional evidence
	for _, r := range records {
		switch {
		case r.Action == "budget.create" && r.Budget == name:
			created = min(created, now.Sub(r.Time))
		case r.Action == "cluster.upgrade" && len(r.Changes) > 0 && r.Changes[0].Old != "1":
			window = min(window, now.Sub(r.Time)-upgradeDelay) // a new cluster starts at version 1
		}
	}
	for _, h := range d.Holders {
		if h.Budget != name || h.AskedAgoMS >= window.Milliseconds() {
			continue
		}
		key, err := c.Exact().GetBudget(ctx, name, h.Key)
		if err == nil && len(key.Limits) > 0 &&
			key.Limits[0].Limit.InForce() == b.Budget.Limits[0].Amount {
			return fmt.Sprintf("an agent on host %q", h.Host)
		}
	}
	denied := false
	for _, denial := range d.Denials {
		denied = denied || denial.Budget == name && denial.LastAgoMS < window.Milliseconds()
	}
	counts, err := c.KeyCounts(ctx, name)
	if err == nil && counts.Keys+b.OverridesTotal == 0 && (denied || created < window) {
		return "an agent"
	}
	return ""
}
