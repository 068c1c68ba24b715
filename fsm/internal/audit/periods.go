package audit

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	// storedAmount matches the start of formatLimit's result, after an optional metric. Its groups are
	// the text before the period, the metric, the period, the kind and the alignment.
	storedAmount = regexp.MustCompile(
		`((?:(\w+)[ =])?\d+ per )([\w.]+)( sliding| bucket| slots)?(?: align (\w+))?`)
	// storedCredit matches the field of a credit or reset. Its groups are the metric and the period.
	storedCredit = regexp.MustCompile(`^remaining\.(.+)/([^/]+)$`)
)

// Describe returns a line for each change, which calls an aligned limit by its calendar unit.
//
// Plans, keys and credits record only a nominal period, such as 30d. The unit comes from the
// definition that was in force at the time, so edits must have the records with the action
// "budget", the newest first. A period stays nominal if edits lacks that definition.
func (r Record) Describe(edits []Record) []string {
	lines := make([]string, len(r.Changes))
	for i, c := range r.Changes {
		if m := storedCredit.FindStringSubmatch(c.Field); m != nil {
			unit := calendarUnit(definition(edits, r.Budget, m[1], r.ID), m[2], true)
			c.Field = "remaining." + m[1] + "/" + unit
		}
		// The old values of an edit belong to the definition before it.
		c.Old = r.withCalendarUnits(edits, c.Field, c.Old, max(r.ID, 1)-1)
		c.New = r.withCalendarUnits(edits, c.Field, c.New, r.ID)
		lines[i] = c.String()
	}
	return lines
}

// withCalendarUnits rewrites the periods in the value that a field had after the record with an ID.
func (r Record) withCalendarUnits(edits []Record, field, value string, id uint64) string {
	section, metric, _ := strings.Cut(field, ".")
	if section != "limits" && section != "overrides" && section != "plans" &&
		!strings.HasPrefix(field, batchKeyPrefix) {
		return value
	}
	return storedAmount.ReplaceAllStringFunc(value, func(text string) string {
		m := storedAmount.FindStringSubmatch(text)
		prefix, per, kind, align := m[1], m[3], m[4], m[5]
		metric = cmp.Or(m[2], metric) // a list of overrides names its metric once
		if kind != "" {
			return text
		}
		if align != "" {
			return prefix + align
		}
		return prefix + calendarUnit(definition(edits, r.Budget, metric, id), per, false)
	})
}

// definition returns a metric's limits after the record with an ID, or "" if edits lacks them. It
// assumes that no later edit was evicted.
func definition(edits []Record, budgetName, metric string, id uint64) string {
	for _, e := range edits {
		if e.Budget != budgetName || e.ID > id {
			continue
		}
		for _, c := range e.Changes {
			if c.Field == "limits."+metric {
				return c.New
			}
		}
	}
	return ""
}

// calendarUnit returns the alignment of a definition's fixed windows of a period. It returns the
// period if one of them is unaligned or, with anyKind, if a limit of another kind has that period.
func calendarUnit(definition, per string, anyKind bool) string {
	unit := per
	for _, m := range storedAmount.FindAllStringSubmatch(definition, -1) {
		if m[3] != per || m[4] != "" && !anyKind {
			continue
		}
		if unit = m[5]; unit == "" {
			return per
		}
	}
	return unit
}
