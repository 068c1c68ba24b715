package twin

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Summary returns the first lines of the text report. The first one is the verdict in a sentence.
// Each other line has a heading, such as "Period" or "Not checked", followed by a colon.
func (r *Report) Summary() []string {
	lines := []string{r.headline()}
	add := func(heading string, sentences ...string) {
		for _, s := range sentences {
			lines = append(lines, heading+": "+strings.TrimSuffix(s, ".")+".")
		}
	}
	if r.Violation != nil {
		add("Violation", r.Violation.Text)
	}
	add("Missing", r.Reasons...)
	add("Period", r.period())
	if f := r.Fullest; f != nil && f.Admitted > 0 {
		usage := f.describe()
		if r.Checkpoint > 0 {
			usage += ", not counting usage before the period"
		}
		add("Busiest", usage)
	}
	if f := r.FullestInterval; f != nil {
		add("Busiest at any time", f.describe())
	}
	if r.Credited > 0 {
		add("Credited", "resets and credits raised the limits by "+count(r.Credited, "credit"))
	}
	add("Assumed", r.Assumed...)
	add("Not checked", r.Unchecked...)
	add("Outside the bound", r.Outside...)
	if r.Proved != nil && len(r.Proved.Theorems) > 0 {
		add("Proof", r.Proved.describe())
	}
	return lines
}

// headline is the verdict in a sentence, which is qualified unless the verdict covers everything.
func (r *Report) headline() string {
	scope := fmt.Sprintf("%s (%s, %s)", count(r.Requests, "recorded admission"),
		count(int64(len(r.Nodes)), "node"), count(int64(len(r.Fleet)), "client"))
	switch r.Verdict {
	case Invalid:
		return "INVALID: the check found a violation after " + scope + "."
	case Unknown:
		return "UNKNOWN: the check found no violation in " + scope + ", but evidence is missing."
	}
	var caveats []string
	if len(r.Unchecked) > 0 {
		caveats = append(caveats, "the check is partial")
	}
	if len(r.Assumed) > 0 {
		caveats = append(caveats, "the bound assumes correct wall clocks")
	}
	if len(r.Outside) > 0 {
		caveats = append(caveats, "other usage was outside the bound")
	}
	if len(caveats) > 0 {
		scope += ", but " + enumerate(caveats)
	}
	return "VALID: no limit was exceeded in " + scope + "."
}

func (r *Report) period() string {
	text := formatElapsed(time.Duration(r.ClusterTime)) + " of cluster time (the files have no dates)"
	if r.Entries == 0 {
		text = "none"
	}
	if !r.From.IsZero() && !r.To.IsZero() {
		from, to, layout := r.From.UTC(), r.To.UTC(), time.DateTime
		if from.Format(time.DateOnly) == to.Format(time.DateOnly) {
			layout = time.TimeOnly
		}
		text = fmt.Sprintf("%s to %s UTC (%s)", from.Format(time.DateTime), to.Format(layout),
			formatElapsed(to.Sub(from)))
	}
	if r.Checkpoint > 0 {
		text += ", from a checkpoint"
	}
	return text
}

func (t *WindowTally) describe() string {
	return accountName(t.Budget, t.Key) + ", " + t.usage(t.Admitted)
}

// usage compares an amount with the window's bound.
func (t *WindowTally) usage(admitted int64) string {
	window := "one window of " + formatPeriod(time.Duration(t.Per))
	if t.Align != "" {
		window = "one calendar " + t.Align
	}
	return formatUsage(admitted, t.Bound, t.Metric) + " in " + window
}

func (t *IntervalTally) describe() string {
	return accountName(t.Budget, t.Key) + ", " + t.usage()
}

func (t *IntervalTally) usage() string {
	interval := "in a sliding window of " + formatPeriod(time.Duration(t.Per))
	switch t.Kind {
	case KindBucket:
		interval = "of a token bucket's burst"
	case KindSlots:
		interval = "held at once"
	}
	return formatUsage(t.Admitted, t.Bound, t.Metric) + " " + interval
}

func accountName(budget, key string) string {
	if key == "" {
		return budget
	}
	return fmt.Sprintf("%s, key %q", budget, key)
}

// inlineCeiling is the amount of a shared inline limit, whose requests carry their own amounts.
const inlineCeiling = 1 << 52

// formatUsage returns "80 of 100 requests", or "$0.80 of $1.00". The checker formats its own
// numbers, because it shares no code with what it checks.
func formatUsage(used, bound int64, metric string) string {
	if metric == "microdollars" {
		return formatDollars(used) + " of " + formatDollars(bound)
	}
	if bound >= inlineCeiling {
		return grouped(used) + " " + metric
	}
	return grouped(used) + " of " + grouped(bound) + " " + metric
}

// formatAmount returns "1,200", or "$0.80".
func formatAmount(n int64, metric string) string {
	if metric == "microdollars" {
		return formatDollars(n)
	}
	return grouped(n)
}

// formatDollars returns an exact amount with two to six decimals.
func formatDollars(microdollars int64) string {
	decimals := fmt.Sprintf("%06d", microdollars%million)
	return "$" + grouped(microdollars/million) + "." + decimals[:2] +
		strings.TrimRight(decimals[2:], "0")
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

// grouped writes a comma before every three digits.
func grouped(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return grouped(n) + " " + noun + "s"
}

// countWere returns "1 slot was" or "2 slots were".
func countWere(n int64, noun string) string {
	if n == 1 {
		return count(n, noun) + " was"
	}
	return count(n, noun) + " were"
}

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
