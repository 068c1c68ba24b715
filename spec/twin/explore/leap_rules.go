package explore

// leapParams are the constants of a configuration of CalendarLeap.
type leapParams struct {
	windowParams

	MaxLease int   // longest duration in an answer, at most W
	LeapBy   []int // by how much a leap may advance calendar time, ascending
	Later    []int // by how much it may be announced earlier than it must be, ascending
	Slow     []int // by how much one command may slow calendar time down, ascending
	Counted  bool  // the rules of cluster version 9
	RewindBy []int // by how much a rewind may set calendar time back
}

// leapRules is what safety hangs on beyond WindowLease's rules, which hold as they are. Each
// ablation replaces one of them. t is the elapsed time of a command's effect, x the calendar
// that is in force after it.
type leapRules struct {
	// ResumeOff, K1: the offset that a new leader goes on with.
	ResumeOff func(m *leapModel, off int16) []int16
	// LeapAts, K2: when a leap that is announced by a command may take effect.
	LeapAts func(m *leapModel, t int, announced leap) []int
	// TTL, K3: the duration in the answer to a new grant.
	TTL func(m *leapModel, t int, x calendar) int
	// DupTTL, K4: the duration in the answer to a retry.
	DupTTL func(m *leapModel, t int, x calendar) int
	// MaySlow, K5: whether a command may take as much from calendar time.
	MaySlow func(s *leapState, slow, t int) bool
	// MayAnnounce, K6: whether a leap may be announced beside the one that is.
	MayAnnounce func(announced leap) bool

	// The other rules matter only with Counted.

	// NoneOut, K2: whether a leap may take effect before its announced instant.
	NoneOut func(s *leapState, t int) bool
	// CountsRetry, K2: whether the answer to a retry is counted like a grant.
	CountsRetry bool
	// Releases, K2: whether a return of back credits releases a lease.
	Releases func(e grant, back int8) bool
	// MaySettle, K2: whether the holder of request k has stopped using its lease.
	MaySettle func(m *leapModel, s *leapState, k int) bool
	// GrantTTL, K7: TTL for a new grant. If it is not positive, the window is stale.
	GrantTTL func(m *leapModel, t int, x calendar) int
	// Rewound, K8: the offset after the announced rewind, which takes effect at an instant.
	Rewound func(m *leapModel, s *leapState, at int) int
}

// theLeapRules are the rules of the specification.
func theLeapRules() leapRules {
	return leapRules{
		ResumeOff:   resumeOffset,
		LeapAts:     leapAfterNotice,
		TTL:         ttlToBoundary,
		DupTTL:      ttlToBoundary,
		MaySlow:     slowToStanding,
		MayAnnounce: oneLeapAtATime,
		NoneOut:     allLeasesEnded,
		CountsRetry: true,
		Releases:    returnsAll,
		MaySettle:   holderIsGone,
		GrantTTL:    ttlToTrueEnd,
		Rewound:     rewindInWindow,
	}
}

// K1. The offset is replicated, and so is the leap. A leader's wall clock that is ahead would
// be a leap without notice, one that is behind would enter a window twice.
func resumeOffset(_ *leapModel, off int16) []int16 { return []int16{off} }

// K2. A leap is at least the longest lease away from the command that announces it: the leases
// that are out know nothing of it, and are over by then.
func leapAfterNotice(m *leapModel, t int, _ leap) []int {
	ats := make([]int, 0, len(m.p.Later))
	for _, later := range m.p.Later {
		ats = append(ats, t+m.p.MaxLease+later)
	}
	return ats
}

// K3. A lease ends at the window's end, as if nothing slowed calendar time down; after the
// longest lease; or at the leap, if one is announced: whichever comes first. K4. So does what
// the answer to a retry gives, since that is a lease that begins now.
func ttlToBoundary(m *leapModel, t int, x calendar) int {
	ttl := min(m.p.MaxLease, m.toEnd(t, x))
	if x.leap != noLeap {
		ttl = min(ttl, int(x.leap.At)-t)
	}
	return ttl
}

// K5. A correction backwards takes no more from calendar time than has elapsed since the last
// command: it stands still, at most.
func slowToStanding(s *leapState, slow, t int) bool { return slow <= t-int(s.T) }

// K6. A second leap that comes nearer would break the promise to those that were capped at
// the first.
func oneLeapAtATime(announced leap) bool { return announced == noLeap }

// K2. A leap takes effect as soon as no lease is outstanding.
func allLeasesEnded(s *leapState, t int) bool { return s.lastOut() <= t }

// K2. A holder may spend what it does not return.
func returnsAll(e grant, back int8) bool { return back == e.G }

// K2. Only the holder can tell that it has stopped.
func holderIsGone(m *leapModel, s *leapState, k int) bool {
	for a, key := range m.p.KeyOf {
		if key == k && s.Cli[a].St != gone {
			return false
		}
	}
	return true
}

// K7. A new lease ends before calendar time plus the announced leap leaves the window.
func ttlToTrueEnd(m *leapModel, t int, x calendar) int {
	if m.p.Counted && x.leap.By > 0 {
		return min(m.r.TTL(m, t, x), m.toEnd(t, x)-int(x.leap.By))
	}
	return m.r.TTL(m, t, x)
}

// K8. A rewind changes the position within the window, and keeps its number.
func rewindInWindow(m *leapModel, s *leapState, at int) int {
	target := at + int(s.Off+s.Leap.By)
	return target + (m.window.win(s.cal())-m.window.win(target))*m.p.W - at
}
