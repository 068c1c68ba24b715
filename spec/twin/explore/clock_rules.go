package explore

import "slices"

// clockParams are the constants of a configuration of ClusterClock.
type clockParams struct {
	Rate      []int // units that a server's clock may advance in a tick, ascending
	Ahead     []int // how far the median of the wall clocks may be ahead; empty: no wall clocks
	Lag       []int // how far the log's wall time for its last stamp may be behind
	Margin    int   // what a leader subtracts from the downtime that wall clocks measure
	Jump      int   // the age that a reading of an earlier boot appears to have
	MaxNow    int   // bounds: ticks,
	MaxTerm   int   // terms,
	MaxLen    int   // entries of a log,
	MaxStored int   // and servers with a stored reading
}

// clockRules is what the clock's contract hangs on. Each ablation replaces one of them.
type clockRules struct {
	// Valid, R3: whether entry i of a log has effect.
	Valid func(l *clockLog, i int) bool
	// OnReceive, R2: a server's age after it has received or appended a stamped entry.
	OnReceive func(v *server) int8
	// SameBoot and SameLog, R2: whether a restarted server may use its stored reading.
	SameBoot, SameLog func(v *server) bool
	// CaughtUp, R2: whether a new leader may use a voter's age.
	CaughtUp func(leader, voter *server) bool
}

// theClockRules are the rules of the specification.
func theClockRules() clockRules {
	return clockRules{
		Valid:     validInEpoch,
		OnReceive: func(*server) int8 { return 0 },
		SameBoot:  func(v *server) bool { return v.Disk.Boot },
		SameLog: func(v *server) bool {
			return v.Disk.Index == v.Log.Len && v.Disk.Term == v.Log.last().Term
		},
		CaughtUp: func(leader, voter *server) bool {
			return slices.ContainsFunc(voter.Log.Entries[:voter.Log.Len], func(e clockEntry) bool {
				return e.Term == leader.Term
			})
		},
	}
}

// R3. A command whose epoch is not the last one opened has no effect: its stamp was read under
// one leadership and appended under another, and clocks of two leaders do not compare.
func validInEpoch(l *clockLog, i int) bool {
	for j := i; j >= 0; j-- {
		if l.Entries[j].Bar {
			return l.Entries[i].Epoch == l.Entries[j].Epoch
		}
	}
	return false
}

// lastEffective returns the last entry that has effect, or a barrier if there is none.
func (m *clockModel) lastEffective(l *clockLog) clockEntry {
	for i := int(l.Len) - 1; i >= 0; i-- {
		if !l.Entries[i].Bar && m.r.Valid(l, i) {
			return l.Entries[i]
		}
	}
	return clockEntry{Bar: true}
}

// onReady, R2, returns where a new leader's clock may start: at the log's time plus the greatest
// age that was reported, or plus the downtime by the wall clocks if that is greater.
func (m *clockModel) onReady(s *clockState, leader *server) (starts []int8) {
	last, downtimes := m.lastEffective(&leader.Log), []int8{0}
	if !last.Bar {
		for _, ahead := range m.p.Ahead {
			for _, lag := range m.p.Lag {
				downtimes = append(downtimes, int8(m.lMax()*int(s.Now-last.Read)+ahead+lag-m.p.Margin))
			}
		}
	}
	for i := range s.Srv {
		if voter := &s.Srv[i]; m.r.CaughtUp(leader, voter) {
			for _, downtime := range downtimes {
				starts = append(starts, last.Stamp+max(leader.Age, voter.Age, downtime))
			}
		}
	}
	slices.Sort(starts)
	return slices.Compact(starts)
}

// Ablation: no epoch check.
func validInAnyEpoch(*clockLog, int) bool { return true }

// noPause bounds the exploration to stamps that are appended at once, to have larger bounds
// on the rest.
func noPause(s, n clockState) bool {
	for i := range s.Srv {
		if s.Srv[i].Hand == (hand{}) {
			continue
		}
		if n.Srv[i].Hand != (hand{}) {
			return false
		}
		if s.Srv[i].Lead && n.Srv[i].Log.Len != s.Srv[i].Log.Len+1 {
			return false
		}
	}
	return true
}
