package overview

import (
	"cmp"
	"slices"
)

// MaxRegional bounds Document.Regional.
const MaxRegional = 100

// Regional describes the regional limiters that one process has for one budget.
type Regional struct {
	Session uint64 `json:"session"` // the oldest one, if there are several limiters
	Budget  string `json:"budget"`
	// Client, Program and Host are as in Holder.
	Client  string `json:"client,omitempty"`
	Program string `json:"program,omitempty"`
	Host    string `json:"host,omitempty"`
	// AutonomyMS is how long the process could serve its demand without the cluster: its last report,
	// less HeardAgoMS.
	AutonomyMS int64 `json:"autonomy_ms"`
	HeardAgoMS int64 `json:"heard_ago_ms"`
	// UpperBound says that this leader has no report, so that AutonomyMS is when the parts expire.
	UpperBound bool `json:"upper_bound,omitempty"`
	// Stale says that reports are overdue: the process is cut off, or has crashed.
	Stale bool `json:"stale"`
	// Parts has the parts of each limit of which the process holds some.
	Parts []Parts `json:"parts"`
}

// Parts is a number of parts of a limit.
type Parts struct {
	LimitName
	Amount int64 `json:"amount"`
	Of     int64 `json:"of"` // the limit's capacity
}

// AddParts adds the parts of one of the process's limiters.
func (r *Regional) AddParts(p Parts) {
	i := slices.IndexFunc(r.Parts, func(q Parts) bool { return q.LimitName == p.LimitName })
	if i >= 0 {
		r.Parts[i].Amount += p.Amount
		return
	}
	r.Parts = append(r.Parts, p)
}

// LacksAutonomy reports whether the process could serve alone for less than a second.
func (r Regional) LacksAutonomy() bool { return r.AutonomyMS < 1000 }

// ByUrgency puts stale rows first, then those without autonomy. It orders the others by name, so
// that renewals do not move them.
func ByUrgency(a, b Regional) int {
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Budget, b.Budget),
		cmp.Compare(a.Host, b.Host), cmp.Compare(a.Session, b.Session))
}

func (r Regional) rank() int {
	switch {
	case r.Stale:
		return 0
	case r.LacksAutonomy():
		return 1
	}
	return 2
}
