package budgetfile

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// zeroWidth removes the invisible characters that text copied from a spreadsheet may contain.
var zeroWidth = strings.NewReplacer("\ufeff", "", "\u200b", "")

// ParseSelector parses a limit name, METRIC[/PER[@ZONE]][/KIND]. PER is a period that ParsePer
// accepts, a unit alone, such as "h", or a calendar unit, such as "month". KIND may precede PER.
// If a name has several periods, or several kinds, the last of each applies. ParseSelector also
// accepts the forms that messages print, such as "requests per day (Asia/Tokyo)". The error is a
// *FieldError.
func ParseSelector(name string) (budget.Selector, error) {
	slashed, prose := fromProse(zeroWidth.Replace(name))
	rest, zone, hasZone := strings.Cut(slashed, "@")
	parts := strings.Split(rest, "/")
	// A zone may contain slashes, but none ends with the name of a kind.
	if i := strings.LastIndexByte(zone, '/'); i >= 0 && isKind(strings.TrimSpace(zone[i+1:])) {
		zone, parts = zone[:i], append(parts, zone[i+1:])
	}
	s := budget.Selector{Metric: strings.TrimSpace(parts[0]), Zone: strings.TrimSpace(zone),
		Prose: prose}
	valid := s.Metric != "" && hasZone == (s.Zone != "")
	for _, text := range parts[1:] {
		text = strings.TrimSpace(text)
		if per, align, ok := parseSelectorPeriod(text); !ok {
			s.Kind = budget.KindNamed(text)
			valid = valid && (text == "" || isKind(text))
		} else if per != 0 {
			s.Per, s.Align = per, align
		}
	}
	if !valid {
		return budget.Selector{}, &budget.FieldError{Field: "limit", Value: budget.Quote(name),
			Allowed: "METRIC[/PER[@ZONE]][/KIND], such as tokens/1m/window or requests/month"}
	}
	return s, nil
}

// proseForms are the ways in which messages name a limit, each with its METRIC/PER/KIND form.
var proseForms = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{regexp.MustCompile(`^([^\s/]+) at a time$`), "$1/slots"},
	{regexp.MustCompile(`^([^\s/]+) in any (.+)$`), "$1/$2/sliding"},
	{regexp.MustCompile(`^([^\s/]+) in a burst(?: \(refills at \S+ per (.+)\))?$`), "$1/$2/bucket"},
	{regexp.MustCompile(`^([^\s/]+) per ([^(,]+),? ` + proseKind + `$`), "$1/$2/$3"},
	{regexp.MustCompile(`^([^\s/]+) per (.+) \(` + proseKind + `\)$`), "$1/$2/$3"},
	{regexp.MustCompile(`^([^\s/]+) per (.+) \((\S+), ` + proseKind + `\)$`), "$1/$2@$3/$4"},
	{regexp.MustCompile(`^([^\s/]+) per (.+) (?:\((\S+)\)|zone (\S+))$`), "$1/$2@$3$4"},
	{regexp.MustCompile(`^([^\s/]+) per (.+)$`), "$1/$2"},
}

const proseKind = `(window|sliding|bucket|slots|concurrency)`

// fromProse converts a name in one of the proseForms, and returns any other name unchanged.
func fromProse(name string) (slashed string, prose bool) {
	text := strings.Join(strings.Fields(name), " ")
	for _, form := range proseForms {
		if form.pattern.MatchString(text) {
			return form.pattern.ReplaceAllString(text, form.name), true
		}
	}
	return name, false
}

// parseSelectorPeriod parses a calendar unit, a duration, or a unit of time without a number.
func parseSelectorPeriod(text string) (time.Duration, budget.Align, bool) {
	if align := budget.Align(strings.ToLower(text)); nominalPeriod(align) > 0 {
		return nominalPeriod(align), align, true
	}
	per, err := ParsePer(text)
	if err != nil {
		per, err = ParsePer("1" + text)
	}
	return per, "", err == nil
}

func isKind(text string) bool {
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket, budget.KindSlots}
	return slices.Contains(kinds, budget.KindNamed(text))
}
