package backup

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/budget"
)

// Phase is the position of a long fixed window in its period. A ledger has one for each limit whose
// windows do not follow from the backup's cluster time. Only a restored cluster has such limits.
type Phase struct {
	// Budget, Metric and Per name the limit. A restore ignores a phase that names none.
	Budget string        `json:"budget" cbor:"1,keyasint"`
	Metric string        `json:"metric" cbor:"2,keyasint"`
	Per    time.Duration `json:"per_ns" cbor:"3,keyasint"`
	// Elapsed is the time since the window began, and less than Per.
	Elapsed time.Duration `json:"elapsed_ns" cbor:"4,keyasint,omitempty"`
}

// Validate returns the first field that is out of its range.
func (p Phase) Validate() error {
	return cmp.Or(inRange("len(budget)", len(p.Budget), 1, budget.MaxNameLen),
		inRange("len(metric)", len(p.Metric), 1, maxText),
		inRange("per_ns", p.Per, budget.LongPeriod, budget.MaxPer),
		inRange("elapsed_ns", p.Elapsed, 0, p.Per-1))
}
