package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/spendwatch"
)

// spendWatch serves the spend route and the spend alerts.
type spendWatch struct {
	reports *spendwatch.Reporter
	alerts  *spendwatch.Alerter
	started bool // alerts is running
}

func (g *Gateway) newSpendWatch() spendWatch {
	cluster := g.client.Admin()
	return spendWatch{reports: spendwatch.NewReporter(cluster),
		alerts: spendwatch.NewAlerter(cluster, g.log)}
}

// alertedBudgets returns the budgets to check for spend alerts, and the threshold.
func (g *Gateway) alertedBudgets() (names []string, percent int) {
	rt := g.routing.Load()
	if rt.Prices == nil || rt.SpendAlertPercent == 0 {
		return nil, 0
	}
	for _, l := range rt.allLimits() {
		if !slices.Contains(names, l.Budget) {
			names = append(names, l.Budget)
		}
	}
	return names, rt.SpendAlertPercent
}

// startSpendAlerts starts the alerter once a configuration needs it. The caller must be Open, or
// hold g.reloading.
func (g *Gateway) startSpendAlerts() {
	if names, _ := g.alertedBudgets(); len(names) > 0 && !g.watch.started {
		g.watch.started = true
		g.workers.start(func(ctx context.Context) { g.watch.alerts.Run(ctx, g.alertedBudgets) })
	}
}

// serveSpend responds with the balances of the request's virtual key. It charges no budget.
func (g *Gateway) serveSpend(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed: use GET", http.StatusMethodNotAllowed)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	c := &caller{gateway: g, routing: g.routing.Load()}
	c.call.Format = dialect.OpenAI // of errors
	report, denial := c.readSpend(r)
	if denial != nil {
		c.refuse(w, r, *denial)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(report) // the caller may be gone
}

func (c *caller) readSpend(r *http.Request) (report spendwatch.Report, denial *dialect.Denial) {
	g := c.gateway
	if g.keys == nil {
		return report, &dialect.Denial{Reason: dialect.NotFound,
			Message: "the gateway reports spend only to virtual keys, which it does not use"}
	}
	if c.key, denial = authenticate(r, g.keys); denial != nil {
		return report, denial
	}
	c.identify(r)
	var scopes []spendwatch.Scope
	for _, l := range c.routing.limits {
		scopes = c.appendScope(scopes, l, "")
	}
	for _, d := range c.routing.deployments {
		if d.limit != nil {
			scopes = c.appendScope(scopes, d.limit, d.Name)
		}
	}
	report, err := g.watch.reports.Report(r.Context(), c.key.Name, scopes)
	switch {
	case errors.Is(err, spendwatch.ErrBusy):
		denial = &dialect.Denial{Reason: dialect.Limited, Message: err.Error(), RetryAfter: time.Second}
	case err != nil:
		g.log.Warn("failed to read the spend of a key", "error", err) // it names the nodes
		denial = &dialect.Denial{Reason: dialect.Unavailable,
			Message: "cannot read the spend from the cluster"}
	}
	return report, denial
}

// appendScope appends the caller's accounts in a limit, unless the caller lacks a label that the
// limit needs. The deployment is empty if the limit applies to all.
func (c *caller) appendScope(
	scopes []spendwatch.Scope, l *limit, deploymentName string,
) []spendwatch.Scope {
	s := spendwatch.Scope{Budget: l.Budget, Caller: map[string]string{}, Request: map[string]string{}}
	for _, name := range c.gateway.labelsOf(l).required {
		source, configured := c.routing.Each.sourceOf(name)
		switch value := c.label(name, c.routing.deployments[0], ""); {
		case source.kind == fromModel, !configured && name == labelModel:
			s.Request[name] = ""
		case !configured && name == labelDeployment:
			s.Request[name] = deploymentName
		case value != "":
			s.Caller[name] = value
		case l.MissingLabel == MissingLabelShare:
			s.Request[name] = unknownValue
		default:
			return scopes
		}
	}
	return append(scopes, s)
}
