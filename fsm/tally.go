package fsm

import (
	"fmt"
	"math/bits"

	"github.com/leased-io/leased/core/budget"
)

// Tally says what has become of the credits of one limit since this replica began, or was restored
// from a snapshot. What was charged by then counts as granted.
//
// It puts two counts of the same credits side by side: what sessions were told, where they were
// told it, and what the accounts are charged. So it finds credits that a session has and no account
// is charged, and those that came back twice. It costs a few additions, however many keys there
// are, and is no part of the replicated state.
type Tally struct {
	// Granted and Returned are what sessions were told.
	Granted, Returned budget.Credits
	// Spent was settled, or written off, since nobody can return it any more. Expired was neither when
	// its leases were over, and may have been spent. Out may still be spent or returned. All three are
	// what the accounts were charged.
	Spent, Expired, Out budget.Credits
}

// Unaccounted returns the audit of a limit, which is always 0.
func (t Tally) Unaccounted() budget.Credits {
	return t.Granted - t.Spent - t.Returned - t.Expired - t.Out
}

// tally has what a limit counts for its Tally.
type tally struct {
	granted, returned budget.Credits
	// expired is what was out at the end of each window. over is what no account is charged any more,
	// since it no longer counts.
	expired, over budget.Credits
	sizes         *LeaseSizes // of the metric; nil before the first grant
	// timedOut is what sessions may still return of timed leases. It counts as expired at the end of
	// the window in which it expires.
	timedOut budget.Charges
}

// tallied returns the limit's Tally. Slots are never spent. Those of a lease that is over stay Out
// until somebody asks for their account.
func (l *limit) tallied() Tally {
	t := Tally{Granted: l.tally.granted, Returned: l.tally.returned}
	charged := l.charged()
	if l.Concurrent() {
		t.Expired, t.Out = l.tally.over, charged
		return t
	}
	t.Expired, t.Out = l.tally.expired, l.out()+l.tally.timedOut.Sum
	t.Spent = charged + l.tally.over - t.Expired - t.Out
	return t
}

// Tallies returns what will have become of the credits of a budget's limits at now, of all keys
// together, in the order of Use. There are none if there is no such budget.
func (s *State) Tallies(name string, now budget.Instant) (all []Tally) {
	if p := s.budgets[name]; p != nil {
		for _, l := range p.states {
			all = append(all, l.at(max(now, s.t)).tallied())
		}
	}
	return all
}

// charged returns what all accounts are charged, of each window that is remembered.
func (l *limit) charged() budget.Credits {
	sum := l.accounts.charged() + l.accounts.chargedTimed()
	for _, window := range l.past {
		sum += window.charged() + window.chargedTimed()
	}
	return sum
}

// out returns what sessions may still return of the leases that end with the current window.
func (l *limit) out() budget.Credits { return l.accounts.charged() - l.writtenOff }

// timedOut returns what each limit's tally has of timed leases, as the sessions hold them.
func (s *State) timedOut() map[*limit]budget.Charges {
	out := map[*limit]budget.Charges{}
	for ss := range s.holders() { // in any order, since charges are sorted
		for _, h := range ss.Leases {
			l := s.limits[h.Limit]
			if h.timed() && h.Amount > 0 && l != nil && l.Timed() && h.Expires > l.start() {
				charges := out[l]
				charges.Add(h.Expires, h.Amount)
				out[l] = charges
			}
		}
	}
	return out
}

// endWindow notes what is out when a window ends. Its accounts may be forgotten, until
// endForgetting.
func (l *limit) endWindow() {
	l.tally.expired += l.out()
	l.beginForgetting()
}

// beginForgetting and endForgetting go around whatever forgets accounts whose charges are over.
func (l *limit) beginForgetting() { l.tally.over += l.charged() }

func (l *limit) endForgetting() { l.tally.over -= l.charged() }

// Unaccounted returns the sum of the audits of all limits, as absolute values, those that retired
// included. It is always 0.
func (s *State) Unaccounted() (sum budget.Credits) {
	for _, l := range s.limits { // in any order
		sum += max(l.tallied().Unaccounted(), -l.tallied().Unaccounted())
	}
	return sum
}

// LeaseSizes counts leases by size: entry i those of up to 4^i credits, and the last one all larger
// ones.
type LeaseSizes struct {
	Leases  [12]uint64
	Credits uint64 // of all
}

// maxSized bounds the metrics whose leases are counted by size. Those of others are counted
// together, under the empty name.
const maxSized = 50

// noteGrant counts a lease that a session was granted. Of its credits, kept were leased before.
func (s *State) noteGrant(l *limit, amount, kept budget.Credits) {
	l.tally.granted += amount - kept
	if l.tally.sizes == nil {
		l.tally.sizes = s.sizesOf(l.Metric)
	}
	sizes := l.tally.sizes
	sizes.Leases[min((bits.Len64(uint64(amount-1))+1)/2, len(sizes.Leases)-1)]++
	sizes.Credits += uint64(amount)
}

func (s *State) sizesOf(metric string) *LeaseSizes {
	if s.sizes[metric] == nil && len(s.sizes) >= maxSized {
		metric = ""
	}
	if s.sizes[metric] == nil {
		s.sizes[metric] = &LeaseSizes{}
	}
	return s.sizes[metric]
}

// LeaseSizes returns the sizes of the leases that were granted since this replica began, by metric.
func (s *State) LeaseSizes() map[string]LeaseSizes {
	all := make(map[string]LeaseSizes, len(s.sizes))
	for metric, sizes := range s.sizes {
		all[metric] = *sizes
	}
	return all
}

// audited: each limit's audit is 0, and what it takes from running sums is what the accounts say.
func audited(s *State) error {
	for _, l := range s.limits {
		t := l.tallied()
		if t.Unaccounted() != 0 || t.Out < 0 {
			return fmt.Errorf("limit %d: %d credits are not accounted for: %+v",
				l.serial, t.Unaccounted(), t)
		}
		for i, window := range l.tables() {
			var sum, timed budget.Credits
			for _, a := range window.all() {
				sum, timed = sum+a.Used, timed+a.Timed.Sum
			}
			if sum != window.charged() || timed != window.chargedTimed() {
				return fmt.Errorf("limit %d %d windows ago: accounts are charged %d+%d, and %d+%d in all",
					l.serial, i, sum, timed, window.charged(), window.chargedTimed())
			}
		}
	}
	return nil
}
