package twin

import (
	"time"

	"github.com/leased-io/leased/trace"
)

// untilCleared is the time that a denial tells if somebody has to clear the block.
const untilCleared = int64(1600 * 24 * time.Hour)

// endsBlock reports whether a denial's retry time is the end of a block of its key.
func (m *model) endsBlock(l *limit, e *trace.Event) bool {
	until := m.T + e.TTL
	return e.TTL == untilCleared || until == l.lapses[""] || until == l.settingsOf(e.Key).lapse ||
		until == l.lapses[l.overriddenBy(e.Key)]
}

// denyBlocked refuses a request because its limit is blocked: nothing is left until an override
// ends, or is cleared.
func (m *model) denyBlocked(l *limit, e *trace.Event) *Violation {
	if e.Amount != 0 || e.TTL < 1 || !m.endsBlock(l, e) {
		return refuse("Deny", "Blocked", "a denial says that %d credits are left, and more in %d ns; "+
			"limit %d is blocked, and that does not end then", e.Amount, e.TTL, l.serial)
	}
	m.counts.of(l, denies, 1)
	m.counts.refused(deniedByNone)
	return nil
}
