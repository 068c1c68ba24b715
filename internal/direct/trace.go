package direct

import (
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

var labelEscaper = strings.NewReplacer("%", "%25", ",", "%2C")

// TraceKey returns the fields Key and Labels that stand for a valid Part.Key in a trace event.
func TraceKey(partKey string) (key, labels string) {
	if !HasLabels(partKey) {
		return partKey, ""
	}
	decoded, _ := AppendLabels(nil, partKey)
	pairs := make([]string, len(decoded))
	for i, l := range decoded {
		pairs[i] = l.Name + "=" + labelEscaper.Replace(l.Value)
	}
	return "", strings.Join(pairs, ",")
}

// TraceCosts returns the field Costs of a trace event. The arguments have one entry for each limit.
func TraceCosts(limits []budget.Limit, cost []budget.Credits) string {
	pairs := make([]string, len(cost))
	for i, n := range cost {
		pairs[i] = limits[i].Metric + "=" + strconv.FormatInt(int64(n), 10)
	}
	return strings.Join(pairs, ",")
}
