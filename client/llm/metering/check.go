package metering

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
)

// Check returns an error that names each metric of a budget, or of its ancestors, that no request
// draws on, so that its limits have no effect. It also reports a limit on money if prices is nil.
func Check(status *client.Status, prices Prices) error {
	var problems []error
	for _, name := range status.Names {
		if name == dialect.Microdollars && prices == nil {
			problems = append(problems, fmt.Errorf("budget %q has the metric %q, but no prices are "+
				"configured: its requests are rejected", status.Budget, name))
		}
		if drawsOn(status, name) {
			continue
		}
		if owner, limited := ownerOf(status, name); limited {
			problems = append(problems, unusedMetricError(owner, name))
		}
	}
	return errors.Join(problems...)
}

// CheckLimiter returns an error if a limiter's budget limits money, and the limiter has no access
// to the spend ledger.
func CheckLimiter(l Limiter, status *client.Status) error {
	_, ours := l.(internalapi.Accessor)
	if ours || !slices.Contains(status.Names, dialect.Microdollars) {
		return nil
	}
	return priceError{fmt.Errorf("budget %q limits dollars, so its limiter must be or embed a "+
		"*client.Limiter or a client.Key, and not a %T", status.Budget, l)}
}

// drawsOn reports whether requests draw on a metric of a budget.
func drawsOn(status *client.Status, metric string) bool {
	return slices.Contains(dialect.Metrics(), metric) || limitsConcurrency(status, metric)
}

func unusedMetricError(budget, metric string) error {
	return fmt.Errorf("budget %q: no request draws on the metric %q: use an amount in dollars such "+
		"as $50 without a metric, kind concurrency, or one of %s",
		budget, metric, strings.Join(dialect.Metrics(), ", "))
}

// ownerOf returns the budget with a limit that a cost name draws on, and false if the name is an
// unlimited metric. A name that is no limit's metric is taken for an input of a weighted limit.
func ownerOf(status *client.Status, name string) (owner string, limited bool) {
	for _, l := range status.Limits {
		switch {
		case l.Metric == name:
			return l.Budget, true
		case !slices.Contains(status.Names, l.Metric):
			owner, limited = l.Budget, true
		}
	}
	return owner, limited
}

// usageMetric matches the names of metrics that are meant to limit money, tokens or requests.
var usageMetric = regexp.MustCompile(
	`(?i)usd|dollar|cents|cost|spend|money|price|token|request|^(eur|gbp|[rt]p[smhd])$`)

// checkMetrics logs the error of Check, unless that was the last one logged for the budget. With
// Config.StrictMetrics it returns an error if an enforced limit that is meant for LLM requests
// would limit nothing. Other limits may be for the other users of a budget.
func (m *meter) checkMetrics(status *client.Status) error {
	err := Check(status, m.call.Prices)
	if err == nil {
		return nil
	}
	if m.engine.warnings.swap(status.Budget, err.Error()) != err.Error() {
		m.call.Logger.Warn("budget has a limit that cannot be applied", "error", err)
	}
	drawsOn := func(name string) bool { return drawsOn(status, name) }
	for _, l := range status.Limits {
		if m.call.StrictMetrics && !l.Shadow && slices.Contains(status.Names, l.Metric) &&
			!drawsOn(l.Metric) &&
			(usageMetric.MatchString(l.Metric) || !slices.ContainsFunc(status.Names, drawsOn)) {
			return priceError{unusedMetricError(l.Budget, l.Metric)}
		}
	}
	return nil
}
