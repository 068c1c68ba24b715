package fsm

import (
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
)

// sessionStep is how many sessions a usage report reads under the state's lock.
const sessionStep = 512

// UsageScan reads the pages of a query with the unconfirmed credits of the open sessions, while log
// entries are applied.
//
// It reads the most recently touched sessions together with each page, and has marked the latest
// state of all others by then. So no lease shows as used. A session that is touched after it was
// marked counts again, which only moves credits from UsageRow.Used to UsageRow.Uncertain.
type UsageScan struct {
	// Query has the cursor of the next page. The caller may change its page size and range of time.
	Query UsageQuery
	// recent is the lowest session.touchedSeq that is not marked.
	recent uint64
}

// ScanUncertain starts a scan. It reads the sessions in steps, each a call of view.
func ScanUncertain(view func(func(*State)), q UsageQuery) *UsageScan {
	u := &UsageScan{Query: q}
	var marks *usage.Store
	var idleBefore uint64
	for end := MaxSessions; end > 0; {
		view(func(s *State) {
			if marks == nil {
				marks, idleBefore = s.usage.NewOverlay(q), s.recentTouch()
				u.recent = idleBefore
			}
			if !s.mayHaveUncertain(q) {
				end = 0
				return
			}
			u.markAged(s, marks)
			// A removal moves the last session forward in the list, so going backward misses none.
			end = min(end, s.lru.list.Len())
			for first := max(0, end-sessionStep); end > first; end-- {
				if ss := *s.lru.list.Get(end - 1); ss.touchedSeq < idleBefore {
					u.mark(s, marks, ss)
				}
			}
		})
	}
	u.Query = marks.Attach(q)
	return u
}

// Next returns the next page, as State.Usage does. Query.Cursor is empty after the last one.
func (u *UsageScan) Next(s *State) (rows []UsageRow) {
	q := u.Query
	if s.mayHaveUncertain(q) {
		aged, recent := s.usage.NewOverlay(q), s.usage.NewOverlay(q)
		u.markAged(s, aged)
		for ss := s.lru.newest; ss != nil && ss.touchedSeq >= u.recent; ss = ss.older {
			u.mark(s, recent, ss)
		}
		u.Query = aged.Attach(q)
		q = recent.Attach(u.Query)
	}
	rows, u.Query.Cursor = s.Usage(q)
	return rows
}

// recentTouch returns the first of the latest sessionStep touches.
func (s *State) recentTouch() uint64 { return max(s.lru.touches, sessionStep) - sessionStep + 1 }

// markAged marks the sessions that are no longer recent. There are at most as many as were touched
// since the previous step.
func (u *UsageScan) markAged(s *State, to *usage.Store) {
	recent := s.recentTouch()
	for ss := s.lru.newest; ss != nil && ss.touchedSeq >= u.recent; ss = ss.older {
		if ss.touchedSeq < recent {
			u.mark(s, to, ss)
		}
	}
	u.recent = recent
}

func (u *UsageScan) mark(s *State, to *usage.Store, ss *session) {
	s.markUncertain(to, ss, func(n uint64) *ledger.Limit {
		if l := s.ledger.Limit(n); l != nil && l.Budget() == u.Query.Budget {
			return l
		}
		return nil
	})
}
