package direct

import (
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// TraceCosts returns the field Costs of a trace event. The arguments have one entry for each limit.
func TraceCosts(limits []budget.Limit, cost []budget.Credits) string {
	pairs := make([]string, len(cost))
	for i, n := range cost {
		pairs[i] = limits[i].Metric + "=" + strconv.FormatInt(int64(n), 10)
	}
	return strings.Join(pairs, ",")
}
