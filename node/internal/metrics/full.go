package metrics

import (
	"strings"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
)

// sharedTables are the tables of the state that clients share.
var sharedTables = [...]string{"accounts", "reservations", "sessions"}

// countFull counts a command that a table had no room for.
func (m *Metrics) countFull(r *fsm.Result) {
	for i, table := range sharedTables {
		if strings.HasPrefix(r.Detail, table+":") {
			m.full[i].Add(1)
		}
	}
}

// Full returns how many commands and direct decisions were refused, by the table that had no room
// for them.
func (m *Metrics) Full() map[string]uint64 {
	all := map[string]uint64{}
	for i, table := range sharedTables {
		all[table] = m.full[i].Load()
	}
	all["accounts"] += m.direct.counts[direct.Full].Load()
	return all
}
