package budgetfile

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// units are the names of units of time that people write, beside those of Go.
var units = map[string]time.Duration{
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

// part is a number with its unit, as in "1 hour 30 minutes".
var part = regexp.MustCompile(`^(\d{1,15}) ?([a-zA-Z]+) ?`)

// ParsePer parses a period with a unit: 30s, 1h30m, 1d, 1w, 1min or "2 hours". For other input it
// returns an error that matches ErrPer. If the input is ambiguous, the error names both readings.
func ParsePer(s string) (time.Duration, error) {
	if per, err := budget.ParsePer(s); err == nil {
		return per, nil
	}
	if hint := twoPeriods(s); hint != "" {
		return 0, fmt.Errorf("%w: %s", budget.ErrPer, hint)
	}
	var per time.Duration
	for rest := s; ; {
		m := part.FindStringSubmatch(rest)
		if m == nil {
			return 0, budget.ErrPer
		}
		n, _ := strconv.ParseInt(m[1], 10, 64)
		unit, known := units[strings.ToLower(m[2])]
		if !known {
			unit, known = units[strings.TrimSuffix(strings.ToLower(m[2]), "s")]
		}
		if !known || n > int64((1<<63-1-per)/unit) {
			return 0, budget.ErrPer
		}
		per += time.Duration(n) * unit
		if rest = rest[len(m[0]):]; rest == "" {
			return per, nil
		}
	}
}

var (
	noUnit      = regexp.MustCompile(`^\d+$`)
	monthOrNot  = regexp.MustCompile(`^(\d+) ?M$`)
	ofMonths    = regexp.MustCompile(`(?i)^(\d+ ?)?(mo|months?)$`)
	unitWithout = regexp.MustCompile(`(?i)^(minute|hour|day|week)$`)
)

// twoPeriods returns what a text may mean that could be two periods, or "".
func twoPeriods(s string) string {
	switch {
	case noUnit.MatchString(s) && strings.Trim(s, "0") != "":
		return fmt.Sprintf("ambiguous, could mean %ss or %sm: add a unit", s, s)
	case monthOrNot.MatchString(s):
		n := monthOrNot.FindStringSubmatch(s)[1]
		return fmt.Sprintf("ambiguous, could mean %s minutes (%sm) or months", n, n)
	case ofMonths.MatchString(s):
		return "months differ in length: write 30d, or align: month"
	case unitWithout.MatchString(s):
		unit := strings.ToLower(s)
		return fmt.Sprintf("ambiguous, could mean a duration of one %s (1%s) or a calendar "+
			"period (align: %s)",
			unit, unit[:1], unit)
	}
	return ""
}

// nominalPeriod returns the period of a limit with an alignment, or 0 if the alignment is invalid.
func nominalPeriod(align budget.Align) time.Duration {
	return budget.Budget{Limits: []budget.Limit{{Align: align}}}.Canonical().Limits[0].Per
}
