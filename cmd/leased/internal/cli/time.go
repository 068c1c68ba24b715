package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// AddTimeRangeAliases lets a command that has --from and --to accept --since and --until, and the
// other way around.
func AddTimeRangeAliases(flags *pflag.FlagSet) {
	for _, names := range [][2]string{{"from", "since"}, {"to", "until"}} {
		name, alias := names[0], names[1]
		if flags.Lookup(name) == nil {
			name, alias = alias, name
		}
		f := flags.Lookup(name)
		f.Usage += "; alias: --" + alias
		flags.VarPF(f.Value, alias, "", "").Hidden = true
	}
}

// ParseTime reads the value of a flag such as --from: a time, which is in UTC unless it has a zone,
// or an age. Empty text is the zero time.
func ParseTime(flag, text string, now time.Time) (time.Time, error) {
	return ParseTimeIn(flag, text, now, budget.UTC)
}

// ParseTimeIn is ParseTime for times that are in a time zone unless they have an offset.
func ParseTimeIn(flag, text string, now time.Time, zone *budget.Zone) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	layouts := []string{"2006-01", time.DateOnly, "2006-01-02T15:04", "2006-01-02T15:04:05",
		"2006-01-02 15:04", time.DateTime, "2006-01-02T15:04Z07:00", time.RFC3339}
	for _, layout := range layouts {
		t, err := time.ParseInLocation(layout, text, zone.Time(0).Location())
		if err != nil {
			continue
		}
		if len(layout) <= len(time.DateOnly) && t.Unix() > 0 && t.Before(budget.MaxCalendar.UTC()) {
			// Clocks may skip or repeat midnight, so the day is found from a time in its middle.
			t = zone.Start(budget.AlignDay, budget.CalendarOf(t.Add(12*time.Hour))).UTC()
		}
		return t, nil
	}
	if age, err := budgetfile.ParsePer(text); err == nil && age > 0 {
		return now.Add(-age), nil
	}
	return time.Time{}, UsageErrorf("%s is %q: it must be a month (2026-03), a day "+
		"(2026-03-14), a time (2026-03-14T09:00:00Z) or an age (24h, 7d)", flag, text)
}
