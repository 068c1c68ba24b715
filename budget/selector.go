package budget

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/money"
)

// Selector is a parsed limit name, METRIC[/PER[@ZONE]][/KIND]. A zero field matches every limit.
// ParseSelector of the top-level package budget parses what String formats.
type Selector struct {
	Metric string
	Per    time.Duration
	Kind   Kind
	// Align is set if the period is written as a calendar unit. Per is then its nominal length.
	Align Align
	// Zone is the time zone of an aligned limit, or NoZone for a limit that is not aligned.
	Zone string
	// Prose is set for a name in the form of messages, "METRIC per PERIOD", which omits the kind of a
	// fixed window and the zone UTC. String does not format it.
	Prose bool
}

// NoZone is the zone that selects only limits that are not aligned. No time zone has this name.
const NoZone = "none"

// Selector returns the metric, period and kind of a canonical limit. It also matches the limits
// that differ from l only in alignment or zone.
func (l Limit) Selector() Selector { return Selector{Metric: l.Metric, Per: l.Per, Kind: l.Kind} }

// ExactSelector returns a selector that matches only l among the limits of its budget. Plans,
// overrides and credits refer to a limit by it. It has a zone only if l is Ambiguous.
func (l Limit) ExactSelector(limits []Limit) Selector {
	s := l.Selector()
	if l.Ambiguous(limits) {
		s.Zone = cmp.Or(l.Zone, NoZone)
	}
	return s
}

// Selector returns the selector of the limit that the amount is for.
func (a LimitAmount) Selector() Selector {
	return Selector{Metric: a.Metric, Per: a.Per, Kind: a.Kind, Zone: a.Zone}
}

// String formats the fields that are set. State digests cover the result for selectors without
// Align and Zone, because the state machine's rejections contain it.
func (s Selector) String() string {
	name := s.Metric
	if s.Per != 0 {
		name += "/" + s.period()
	}
	if s.Zone != "" {
		name += "@" + s.Zone
	}
	if s.Kind != "" {
		name += "/" + string(s.Kind)
	}
	return name
}

func (s Selector) period() string {
	if s.Align != "" {
		return string(s.Align)
	}
	return FormatPer(s.Per)
}

// Matches reports whether a limit has the selector's metric, period, kind and zone. It ignores the
// case of the zone. "30d" matches a calendar month, and "day" an unaligned 24 hours. A month has no
// fixed length, so "month" matches only aligned windows, unless the selector names a kind.
func (s Selector) Matches(id LimitID) bool {
	if s.Align == AlignMonth && id.Zone == "" && s.Kind == "" {
		return false
	}
	return (s.Metric == "" || s.Metric == id.Metric) && (s.Per == 0 || s.Per == id.Per) &&
		(s.Kind == "" || s.Kind == id.Kind) &&
		(s.Zone == "" || strings.EqualFold(s.Zone, cmp.Or(id.Zone, NoZone)))
}

// Select returns the indexes of the canonical limits that match. A calendar unit prefers aligned
// limits, and a Prose name prefers the fixed window and UTC. The metric "dollars" means
// "microdollars", unless a limit has that metric. If no limit matches, the error is a *FieldError
// that lists the names of all.
func (s Selector) Select(limits []Limit) ([]int, error) {
	want := s
	if s.Metric == money.Unit(money.Metric) &&
		!slices.ContainsFunc(limits, func(l Limit) bool { return l.Metric == s.Metric }) {
		want.Metric = money.Metric
	}
	var found []int
	best := 0
	for i, l := range limits {
		if rank := s.rank(l); want.Matches(l.ID()) && rank >= best {
			if rank > best {
				found, best = nil, rank
			}
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		return nil, s.mismatch(limits)
	}
	return found, nil
}

// rank orders the limits that match s. Select returns those of the highest rank.
func (s Selector) rank(l Limit) int {
	switch {
	case s.Prose && l.Align == s.Align && l.Zone == UTCZone:
		return 3
	case l.Align == s.Align && (s.Align != "" || s.Prose && l.Kind == KindWindow):
		return 2
	case s.Prose && l.Kind == KindWindow:
		return 1
	}
	return 0
}

// Find is like Select, but fails unless there is exactly one limit. Of limits that differ only in
// alignment, a duration selects the unaligned one.
func (s Selector) Find(limits []Limit) (int, error) {
	found, err := s.Select(limits)
	if err != nil {
		return -1, err
	}
	if len(found) == 1 {
		return found[0], nil
	}
	otherKind := func(i int) bool { return limits[i].Kind != limits[found[0]].Kind }
	unaligned := slices.IndexFunc(found, func(i int) bool { return limits[i].Align == "" })
	if s.Per == 0 || unaligned < 0 || slices.ContainsFunc(found, otherKind) {
		return -1, s.mismatch(limits)
	}
	return found[unaligned], nil
}

func (s Selector) mismatch(limits []Limit) error {
	names := make([]string, len(limits))
	for i, l := range limits {
		names[i] = l.Name(limits)
	}
	allowed := allowedLimitName + strings.Join(names, ", ")
	if len(limits) == 0 {
		allowed = "none, because the budget has no limits"
	}
	return &FieldError{Field: "limit", Value: Quote(s.String()), Allowed: allowed}
}

const allowedLimitName = "the name of exactly one of the limits "
