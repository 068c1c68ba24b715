package errtext

import (
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// storedName matches a fixed window in a rejection, `m/30d/window` or `"m" per 30d`. It also
// matches any other quoted string, so that a name within one is skipped.
var storedName = regexp.MustCompile(
	`(\w+)/(\d+[mhd])/window\b|"(\w+)" per (\d+[mhd])\b|"(?:[^"\\]|\\.)*"`)

// NameLimits replaces a nominal period in a message by its calendar unit, if all limits that the
// name may mean are aligned. Quoted text is the user's, such as a key or an id, and stays as it
// is. The limits are the canonical ones of the budget that the message is about.
func NameLimits(message string, limits []budget.Limit) string {
	return storedName.ReplaceAllStringFunc(message, func(text string) string {
		m := storedName.FindStringSubmatch(text)
		metric, period := m[1]+m[3], m[2]+m[4]
		per, _ := budget.ParsePer(period) // 0 for quoted text
		name := budget.Selector{Metric: metric, Per: per}
		if m[1] != "" { // the quoted form has no kind
			name.Kind = budget.KindWindow
		}
		found, err := name.Select(limits)
		unaligned := func(i int) bool { return limits[i].Align == "" }
		if per == 0 || err != nil || slices.ContainsFunc(found, unaligned) {
			return text
		}
		i := strings.LastIndex(text, period)
		return text[:i] + string(limits[found[0]].Align) + text[i+len(period):]
	})
}
