package twin

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The checker formats its own numbers, because it shares no code with what it checks.

// inlineCeiling is the amount of a shared inline limit, whose requests carry their own amounts.
const inlineCeiling = 1 << 52

// microdollars is the metric of budgets in dollars.
const microdollars = "microdollars"

// Name returns the budget and key, such as `api, key "ann"`.
func (a Account) Name() string {
	if a.Key == "" {
		return a.Budget
	}
	return fmt.Sprintf("%s, key %q", a.Budget, a.Key)
}

// Period returns the limit's period, such as "1m", "30d" or "calendar month".
func (a Account) Period() string {
	if a.Align != "" {
		return "calendar " + a.Align
	}
	return formatPeriod(time.Duration(a.Per))
}

// Amount returns a number of credits, such as "1,200", or "$0.80" for a budget in dollars.
func (a Account) Amount(n int64) string {
	if a.Metric != microdollars {
		return grouped(n)
	}
	decimals := fmt.Sprintf("%06d", n%million)
	return "$" + grouped(n/million) + "." + decimals[:2] + strings.TrimRight(decimals[2:], "0")
}

// Quantity returns an Amount with its unit, such as "1,200 tokens" or "$0.80".
func (a Account) Quantity(n int64) string {
	if a.Metric == microdollars {
		return a.Amount(n)
	}
	return a.Amount(n) + " " + cmp.Or(a.Metric, "credits")
}

// formatPeriod omits trailing units that are zero, and writes whole days as such.
func formatPeriod(per time.Duration) string {
	const day = 24 * time.Hour
	if per >= day && per%day == 0 {
		return fmt.Sprintf("%dd", per/day)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(per.String())
}

func formatElapsed(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return formatPeriod(d.Round(time.Second))
}

func formatWall(wall int64) string { return time.Unix(0, wall).UTC().Format(time.RFC3339) }

// grouped writes a comma before every three digits.
func grouped(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func plural(n int64, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

func count(n int64, noun string) string { return grouped(n) + " " + plural(n, noun, noun+"s") }

// countWere returns "1 event was" or "2 events were".
func countWere(n int64, noun string) string { return count(n, noun) + plural(n, " was", " were") }

// enumerate joins names as in a sentence: "a, b and c".
func enumerate(names []string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// maxExamples bounds the files or budgets that one line of the summary names.
const maxExamples = 3

// examples enumerates the first maxExamples names, and counts the others.
func examples(names []string) string {
	if more := len(names) - maxExamples; more > 0 {
		names = append(names[:maxExamples:maxExamples], grouped(int64(more))+" more")
	}
	return enumerate(names)
}
