package fsm

import (
	"cmp"

	"github.com/leased-io/leased/core/budget"
)

// A restored cluster has no accounts for the leases of the lost one. So a limit is closed until
// those leases have ended, and then for as long as it would count them. A limit that is removed
// while it is closed leaves a tombstone with the end of that closure.
//
// From version 8 on, the removed limit also records when the leases end, and is kept as long as its
// tombstone. Its successor counts from there. Earlier versions count from the tombstone, which
// extends the closure with every replacement.

// lostLeasesEnd returns when the leases end that a tombstone stands for, or 0 if there is none.
func (s *State) lostLeasesEnd(name tombstone) budget.Instant {
	end, until := budget.Instant(0), s.tombstones[name]
	for _, l := range s.retiredAs[name] {
		end = max(end, l.lostLeasesEnd)
	}
	return min(cmp.Or(end, until), until)
}

// noteLostLeases updates limit.lostLeasesEnd of a limit that was just created or changed.
func (s *State) noteLostLeases(l *limit, created bool) {
	if !s.version.has(featureBoundedClosure) || l.emptyUntil == 0 {
		return
	}
	if created {
		l.lostLeasesEnd = s.lostLeasesEnd(tombstone{l.budget, l.Metric})
	} else if l.lostLeasesEnd == 0 { // it was closed before version 8
		return
	}
	if until := s.origin.countsUntil(l.budget, l.Limit); until > 0 {
		l.lostLeasesEnd = max(l.lostLeasesEnd, until.Add(-l.Memory()))
	}
}

// extendClosure keeps a closed token bucket that was just changed closed until it has refilled, at
// its new rate, from the end of the lost leases. That end is unknown before version 8.
func (s *State) extendClosure(l *limit) {
	if l.Refills() && l.lostLeasesEnd > 0 && !s.origin.resumes(l.Limit) {
		l.emptyUntil = max(l.emptyUntil, l.lostLeasesEnd.Add(l.Memory()))
	}
}

// leaveTombstone passes the closure of a limit that has just retired on to its successors.
func (s *State) leaveTombstone(l *limit) {
	if l.emptyUntil <= s.t {
		l.lostLeasesEnd = 0
		return
	}
	name := tombstone{l.budget, l.Metric}
	until := max(s.tombstones[name], l.emptyUntil)
	s.tombstones[name], s.purgeAt = until, min(s.purgeAt, until)
	if s.version.has(featureBoundedClosure) {
		l.lostLeasesEnd, l.gone.keep = cmp.Or(l.lostLeasesEnd, until), max(l.gone.keep, until)
	}
}

// shortenClosures caps the tombstones, and the leases that closed limits wait for, at an instant.
func (s *State) shortenClosures(latest budget.Instant) {
	for name, until := range s.tombstones { // in any order, like the limits
		s.tombstones[name] = min(until, latest)
		s.purgeAt = min(s.purgeAt, s.tombstones[name])
	}
	for _, l := range s.limits {
		l.lostLeasesEnd = min(l.lostLeasesEnd, latest)
	}
}
