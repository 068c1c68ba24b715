package fsm

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// A reset forgets an account's usage, but holders can still spend their leases. So it charges their
// unconfirmed credits again, and recalls them. A holder's returns are refunded, and its first
// report cancels what it had spent. What no holder answers for stays charged like any other lease.

// resetReportTimeout is for how long after a reset a holder's report cancels spent credits. A later
// one may be of a holder that was cut off, and has spent them since the reset.
const resetReportTimeout = 5 * time.Second

// carriedCredits is what a reset has left charged of one session's leases of one limit. It is
// immutable, so snapshots share it.
type carriedCredits struct {
	Amount budget.Credits `cbor:"1,keyasint"` // positive
	End    budget.Instant `cbor:"2,keyasint"` // of the last of those leases
	// LastLease is the newest lease from before the reset.
	LastLease lease.ID `cbor:"3,keyasint"`
	// ReportBy is the deadline of the holder's first report, or 0 after that report.
	ReportBy budget.Instant `cbor:"4,keyasint"`
}

// carryLeases charges key's account, which was just reset, the credits that sessions may still
// spend, and recalls them. Open is the account's charge for leases before the reset. It caps the
// sum, so that leases which a credit has cancelled stay so.
func (s *State) carryLeases(l *ledger.Limit, key string, open budget.Credits) {
	for _, id := range s.leaseholdersOf(l, key) {
		ss := s.sessions[id]
		for i, rec := range ss.Asked {
			granter := s.ledger.Limit(rec.Limit) // an edit may have replaced it by l
			if granter == nil || !l.SharesAccounts(granter) {
				continue
			}
			if own, err := ss.KeyFor(granter); err != nil || own != key {
				continue
			}
			c := s.unconfirmedCredits(ss, granter, rec.HeldBelow)
			if c.Amount = min(c.Amount, open); c.Amount == 0 && rec.Carried == nil {
				continue
			}
			open -= c.Amount
			l.Carry(key, c.Amount, c.End)
			ss = s.writable(ss)
			ss.Asked[i].setCarried(c)
		}
	}
	s.reset = append(s.reset, unreplicated.AccountID{Limit: l.Serial(), Key: key})
}

// unconfirmedCredits returns what a session may still spend of a limit. It is 0 if the holder sends
// no reports, because that one could never confirm what it had spent before the reset.
func (s *State) unconfirmedCredits(
	ss *session, l *ledger.Limit, heldBelow budget.Credits,
) carriedCredits {
	timeout := min(resetReportTimeout, l.Spec().Per) // the account may forget the charge after that
	c := carriedCredits{LastLease: s.last.Lease, ReportBy: s.t.Add(timeout)}
	for _, held := range ss.Leases {
		if held.Limit == l.Serial() && s.ledger.Spendable(held) && l.ChargeEnd(held) > s.t {
			c.Amount = min(c.Amount+held.Amount+held.Unreturned, max(0, heldBelow-1))
			c.End = max(c.End, l.ChargeEnd(held))
		}
	}
	return c
}

func (rec *limitRecord) setCarried(c carriedCredits) {
	rec.Carried = nil
	if c.Amount > 0 {
		rec.Carried = &c
	}
}

// returnCarried refunds n returned credits of a lease, as far as a reset has carried them.
func (s *State) returnCarried(ss *session, l *ledger.Limit, id lease.ID, n budget.Credits) {
	if rec := ss.limitRecord(l.Serial()); rec != nil && rec.Carried != nil &&
		id <= rec.Carried.LastLease {
		s.refundCarried(ss, rec, *rec.Carried, n)
	}
}

// confirmCarried takes a report that a holder may still spend held credits. If it answers a reset,
// the other carried credits count as spent before that reset.
func (s *State) confirmCarried(ss *session, rec *limitRecord, held budget.Credits) {
	if rec.Carried != nil && s.t < rec.Carried.ReportBy {
		c := *rec.Carried
		c.ReportBy = 0
		s.refundCarried(ss, rec, c, max(0, c.Amount-held))
	}
}

// refundCarried refunds up to n credits of c, and stores the rest in rec.
func (s *State) refundCarried(ss *session, rec *limitRecord, c carriedCredits, n budget.Credits) {
	n = min(n, c.Amount)
	if l := s.ledger.Limit(rec.Limit); l != nil {
		if key, err := ss.KeyFor(l); err == nil {
			l.RefundCarried(key, n, c.End)
		}
	}
	c.Amount -= n
	rec.setCarried(c)
}

// leaseholderIndex finds the sessions that may hold leases of an account, so that a reset after
// each login does not read all sessions. It is a cache that the first reset builds: it may list too
// many sessions, but never too few. The zero value is not built.
type leaseholderIndex struct {
	byAccount map[accountName][]lease.SessionID
	// room is how many more entries the index takes before it is dropped.
	room int
}

type accountName struct{ budget, key string }

// minIndexRoom keeps the leaseholderIndex of a few sessions from being rebuilt all the time.
const minIndexRoom = 1024

// add lists a session that has a record of a limit.
func (x *leaseholderIndex) add(ss *session, l *ledger.Limit) {
	if x.byAccount == nil || l == nil || ss.reserves {
		return
	}
	if key, err := ss.KeyFor(l); err == nil {
		name := accountName{l.Budget(), key}
		x.byAccount[name] = append(x.byAccount[name], ss.ID)
	}
	x.room--
	if x.room == 0 || ss.ID == 0 { // a child session gets its ID later
		*x = leaseholderIndex{}
	}
}

// leaseholdersOf returns at least the sessions with a record of key's account, in ascending order.
func (s *State) leaseholdersOf(l *ledger.Limit, key string) []lease.SessionID {
	x := &s.leaseholders
	if x.byAccount == nil {
		*x = leaseholderIndex{map[accountName][]lease.SessionID{}, math.MaxInt}
		for _, ss := range s.sessions { // in any order
			for _, rec := range ss.Asked {
				x.add(ss, s.ledger.Limit(rec.Limit))
			}
		}
		x.room = len(s.sessions) + minIndexRoom
	}
	name := accountName{l.Budget(), key}
	ids := slices.DeleteFunc(x.byAccount[name],
		func(id lease.SessionID) bool { return s.sessions[id] == nil })
	slices.Sort(ids)
	if ids = slices.Compact(ids); ids != nil {
		x.byAccount[name] = ids
	}
	return ids
}
