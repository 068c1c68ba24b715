package budget

import (
	"slices"
	"time"
)

// LimitID identifies a limit: no two limits of a valid budget have equal IDs. Whether a limit keeps
// its accounts across an edit is a stricter test: see Limit.Same.
type LimitID struct {
	Metric string
	Kind   Kind
	Per    time.Duration // nominal if the limit is aligned
	// Zone is the time zone of an aligned limit, and otherwise empty. The ID needs no alignment,
	// because each calendar unit has its own nominal period.
	Zone string
}

// ID returns the identity of a canonical limit.
func (l Limit) ID() LimitID { return LimitID{l.Metric, l.Kind, l.Per, l.Zone} }

// Period returns the period as users read it: the calendar unit of an aligned limit, such as
// "month", or else a duration, such as "30d".
func (id LimitID) Period() string { return Selector{Per: id.Per, Align: id.align()}.period() }

func (id LimitID) align() Align {
	if id.Zone != "" {
		for _, a := range [...]Align{AlignMinute, AlignHour, AlignDay, AlignWeek, AlignMonth} {
			if a.period() == id.Per {
				return a
			}
		}
	}
	return ""
}

// Name returns the name of l among the canonical limits of its budget, such as
// "requests/month/window". The name has a zone only if l is Ambiguous.
func (l Limit) Name(limits []Limit) string { return l.uniqueSelector(limits).String() }

// ShortName is like Name, but omits the kind unless a limit of another kind has the same metric and
// period.
func (l Limit) ShortName(limits []Limit) string {
	s, anyKind := l.uniqueSelector(limits), Selector{Metric: l.Metric, Per: l.Per}
	otherKind := func(m Limit) bool { return m.Kind != l.Kind && anyKind.Matches(m.ID()) }
	if !slices.ContainsFunc(limits, otherKind) {
		s.Kind = ""
	}
	return s.String()
}

func (l Limit) uniqueSelector(limits []Limit) Selector {
	s := l.Selector()
	s.Align = l.ID().align()
	if l.Ambiguous(limits) {
		s.Zone = l.Zone
	}
	return s
}
