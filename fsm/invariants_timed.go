package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// timedChargesOK: timed charges are well formed and in the latest account of their key. Their table
// and their limit know how long they last, and together with the other charges they are within the
// largest limit that was in force (TLA+: InBudget).
func timedChargesOK(s *State) error {
	for _, l := range s.limits {
		if l.timedUntil != 0 && (!l.Timed() || !s.version.has(featureTimedLeases) || l.timedUntil < 0 ||
			l.WindowAt(l.timedUntil-1)-l.window > budget.MaxTimedWindows) {
			return fmt.Errorf("limit %d in window %d has timed leases until %d, at version %d",
				l.serial, l.window, l.timedUntil, s.version)
		}
		for i, window := range l.tables() {
			if window.len() > 0 && (window.timedUntil < 0 || window.timedUntil > l.timedUntil ||
				window.timedUntil > 0 &&
					l.WindowAt(window.timedUntil-1)-l.window+budget.Window(i) > budget.MaxTimedWindows) {
				return fmt.Errorf("limit %d has timed leases until %d, and %d windows ago until %d",
					l.serial, l.timedUntil, i, window.timedUntil)
			}
			for key, a := range window.all() {
				if err := s.checkTimed(l, key, a, window.timedUntil); err != nil {
					return fmt.Errorf("limit %d key %q %d windows ago: %w", l.serial, key, i, err)
				}
			}
		}
	}
	return nil
}

// checkTimed checks the timed charges of one account, which end by until.
func (s *State) checkTimed(l *limit, key string, a *budget.Account, until budget.Instant) error {
	sum, before := budget.Credits(0), max(0, a.At)
	for _, o := range a.Timed.List {
		if o.Until <= before || o.Until > until || o.N < 1 || o.N > budget.MaxAmount-sum {
			return fmt.Errorf("%+v is charged after %d, and none may be after %d", o, before, until)
		}
		sum, before = sum+o.N, o.Until
	}
	if sum != a.Timed.Sum {
		return fmt.Errorf("timed charges add up to %d, and their sum is %d", sum, a.Timed.Sum)
	}
	if sum == 0 {
		return nil
	}
	if found, _ := l.find(key); found != a {
		return fmt.Errorf("a later account hides the timed charges %+v", a.Timed)
	}
	if l.Refills() || l.gone != nil {
		return nil // noOverGrant checks buckets
	}
	now, peak := l.present(key, s.t), budget.Credits(0)
	for _, window := range l.tables() {
		if older := window.get(key); older != nil {
			peak = max(peak, older.Peak)
		}
	}
	if all := now.Charged() + l.trailing(key, s.t); all > peak {
		return fmt.Errorf("%d credits count, of at most %d", all, peak)
	}
	return nil
}

// timedBooks: what sessions may return or settle of timed leases is charged until their expiry, and
// the limits' tallies agree with the sessions.
func timedBooks(s *State) error {
	held := map[leasedUntil]budget.Credits{}
	for ss := range s.holders() {
		for _, h := range ss.Leases {
			l := s.limits[h.Limit]
			if h.Expires == 0 && h.Granted == 0 && h.Rest == 0 {
				continue
			}
			if h.Granted < 0 || h.Granted >= h.Expires || h.Until != 0 || h.Amount+h.Rest < 1 ||
				min(h.Amount, h.Rest) < 0 || max(h.Amount, h.Rest) > budget.MaxAmount ||
				l != nil && h.Expires > l.timedUntil {
				return fmt.Errorf("session %d holds %+v", ss.ID, h)
			}
			if !s.returnable(h) {
				continue
			}
			key, err := ss.keyIn(s.keysOf(l))
			if err != nil {
				return fmt.Errorf("session %d holds %+v: %w", ss.ID, h, err)
			}
			charge := leasedUntil{accountOf{h.Limit, key}, h.Expires}
			held[charge] += h.Amount + h.Rest
			if a, _ := l.find(key); a == nil || a.Timed.At(h.Expires) < held[charge] {
				return fmt.Errorf("session %d holds %+v, which key %q is not charged: %+v", ss.ID, h, key, a)
			}
		}
	}
	out := s.timedOut()
	for _, l := range s.limits {
		if !slices.Equal(l.tally.timedOut.List, out[l].List) {
			return fmt.Errorf("limit %d counts %+v as out, and sessions hold %+v",
				l.serial, l.tally.timedOut, out[l])
		}
	}
	return nil
}
