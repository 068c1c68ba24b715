// Package inline maps the limits that come with requests to budgets.
//
// The fixed or sliding windows of one namespace and period have one shared budget, and each request
// carries its amount. Other limits have a budget per amount.
package inline

import (
	"fmt"
	"strings"

	"github.com/leased-io/leased/budget"
)

const (
	// Metric is the metric of an inline limit.
	Metric = "requests"
	// Suffix ends the name of every budget of an inline limit.
	Suffix = ":inline"
)

// PerAmount returns the keyed budget that enforces one limit with its amount. Its name consists of
// the namespace and the limit, so all processes derive the same one.
func PerAmount(namespace string, l budget.Limit) budget.Budget {
	b := keyed(l.ZeroBlocks())
	l = b.Limits[0]
	b.Name = fmt.Sprintf("%s/%s-%d-per-%s", namespace, l.Kind, l.InForce(), l.ID().Period())
	if l.Refills() && l.Burst != l.Amount {
		b.Name += fmt.Sprintf("-burst-%d", l.Burst)
	}
	b.Name += Suffix
	return b
}

// Shared returns the keyed budget for all amounts of a limit. It reports false if the limit needs a
// budget of its own: it is no window, blocks, or has an amount that a request cannot carry.
func Shared(namespace string, l budget.Limit) (budget.Budget, bool) {
	if l.Lasts() || l.Blocked || l.Amount < 1 || l.Amount > budget.RequestAmountCeiling {
		return budget.Budget{}, false
	}
	l.Amount = budget.RequestAmountCeiling
	b := keyed(l)
	b.Name = namespace + "/" + string(b.Limits[0].Kind) + "-per-" + b.Limits[0].ID().Period() + Suffix
	return b, true
}

// Is reports whether a budget has the name and the limit of a result of PerAmount or Shared.
func Is(b budget.Budget) bool {
	namespace, found := namespaceOf(b)
	if !found {
		return false
	}
	shared, _ := Shared(namespace, b.Limits[0])
	return b.Name == shared.Name || b.Name == PerAmount(namespace, b.Limits[0]).Name
}

// IsUnedited reports whether a budget is exactly a result of PerAmount or Shared.
func IsUnedited(b budget.Budget) bool {
	namespace, found := namespaceOf(b)
	if !found {
		return false
	}
	shared, _ := Shared(namespace, b.Limits[0])
	return b.Equal(shared) || b.Equal(PerAmount(namespace, b.Limits[0]))
}

func namespaceOf(b budget.Budget) (string, bool) {
	end := strings.LastIndexByte(b.Name, '/')
	if end <= 0 || !strings.HasSuffix(b.Name, Suffix) || len(b.Limits) != 1 {
		return "", false
	}
	return b.Name[:end], true
}

func keyed(l budget.Limit) budget.Budget {
	l.Metric = Metric
	return budget.Budget{Keyed: true, Limits: []budget.Limit{l}}.Canonical()
}
