package randomlog

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// timed gives two in three asks the fields of cluster version 7, if that is in force. The others
// remain the asks of older clients.
func (l *log) timed(a *lease.Ask, limit budget.Limit) {
	if l.s.Version() < fsm.LatestVersion || l.r.IntN(3) == 0 {
		return
	}
	scales := []time.Duration{limit.Span() / 7, limit.Span(), limit.MaxTTL(), 2 * limit.MaxTTL()}
	a.TTL = min(budget.MaxPer, time.Duration(1+l.r.Int64N(int64(scales[l.r.IntN(len(scales))]))))
	if l.extends && limit.Align != "" {
		a.TTL = max(a.TTL, l.b.Regional.LeaseTTL())
	}
	a.Due = budget.Credits(l.r.Int64N(int64(a.Want) + 1))
	if l.r.IntN(8) == 0 {
		a.Reserved = budget.Credits(l.r.Int64N(int64(limit.Bound()) + 1))
	}
}

// reports draws at most one report of spent credits. Its lease may be over, or of the other sort.
func (l *log) reports(u *user) []lease.Spent {
	if l.s.Version() < fsm.LatestVersion || len(u.grants) == 0 || l.r.IntN(2) == 0 {
		return nil
	}
	g := u.grants[len(u.grants)-1-l.r.IntN(min(3, len(u.grants)))]
	r := lease.Spent{Lease: g.Lease, Window: g.Window,
		Amount: 1 + budget.Credits(l.r.Int64N(int64(g.Amount)))}
	if g.Timed == (l.r.IntN(16) > 0) {
		r.Early = min(budget.MaxPer, time.Duration(1+l.r.Int64N(2*int64(max(1, g.TTL)))))
	} else {
		r.Tick = max(l.r.IntN(budget.Ticks-1), l.firstTick(g))
	}
	if r.Tick >= budget.Ticks-1 {
		return nil
	}
	return []lease.Spent{r}
}

// firstTick returns a tick that does not end before a grant was made. The cluster trusts reports,
// so one of an earlier tick would free the credits too soon.
func (l *log) firstTick(g lease.Grant) int {
	if g.Timed {
		return 0 // it refuses the report
	}
	// The lease expires with its window, so this is at least the length of a window.
	span := max(1, int64(l.s.T().Add(g.TTL))/max(1, int64(g.Window)+1))
	return budget.Ticks - 1 - int(min(int64(g.TTL), span)*budget.Ticks/span)
}

// maxOpens is how many opening requests are remembered, to be sent again.
const maxOpens = 6

// openChild sends an opening request, which may close another child, or a copy of an earlier one.
func (l *log) openChild() {
	if l.parent == 0 {
		l.parent = l.do(0, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b", Parent: true}}).Session
		return
	}
	if len(l.opens) > 0 && l.r.IntN(3) == 0 {
		again := l.opens[l.r.IntN(len(l.opens))]
		l.do(l.wait(), fsm.Command{Acquire: &again})
		return
	}
	l.serial++
	u := &user{key: keys[l.r.IntN(len(keys))], seq: 1 + l.r.Uint64N(3)}
	open := &lease.Open{Parent: l.parent, Serial: l.serial, Key: u.key, Waits: l.r.IntN(2) == 0,
		Floor: l.serial - min(l.serial, l.r.Uint64N(maxOpens))}
	if n := len(l.users); n > 0 && l.r.IntN(2) == 0 {
		open.Close = []lease.SessionID{l.users[n-1].id}
	}
	r := lease.Request{Seq: u.seq, Revision: l.rev, Asks: l.asks(u), Open: open}
	l.opens = append(l.opens[max(0, len(l.opens)+1-maxOpens):], r)
	switch res := l.do(l.wait(), fsm.Command{Acquire: &r}); {
	case res.Code == fsm.CodeUnknownSession:
		l.parent = 0
	case res.Code == fsm.CodeChanged:
		l.rev = res.Revision
	case res.Session != 0:
		u.id, u.grants = res.Session, slices.Clone(res.Grants)
		l.users = append(l.users[max(0, len(l.users)+1-maxUsers):], u)
	}
}
