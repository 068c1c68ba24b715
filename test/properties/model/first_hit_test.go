package model

import (
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
)

// A first-hit window starts when the cluster grants the first request after the previous window.
// The model cannot see that grant, but it lies between the start of a request and the admission. So
// each charge has an earliest and a latest end, which differ by the round trip unless an earlier
// request may have started the window: one that was pending, cancelled, or at a window's boundary.
//
// Exemption: a limiter repays a debt in the background, which can start a window at any time. The
// model does not bound such a window until the debt must have been repaid.

// firstHitEnds returns the earliest and the latest end of the window of a new charge.
func (l *limit) firstHitEnds(key string, r *request) (earliest, latest time.Time) {
	a := l.accounts[key]
	earliest, latest = r.start.Add(l.Per), r.end.Add(l.Per)
	ends := map[*request]time.Time{}
	for _, c := range a.charges {
		ends[c.request] = c.latestEnd
	}
	for _, q := range a.requests {
		end, admitted := ends[q]
		if !admitted {
			end = q.end.Add(l.Per)
		}
		isOver := q.judged && end.Add(l.lag()+r.end.delay-q.end.delay).Before(r.start)
		isDenied := q.judged && q.isPlain() && q.is(decides) && errors.Is(q.err, client.ErrDenied)
		if !isOver && !isDenied && q.start.Add(l.Per).Before(earliest) {
			earliest = q.start.Add(l.Per)
		}
	}
	if l.mayRepay(key, r) {
		earliest = r.start
	}
	if n := len(a.charges); n > a.cancelled && r.end.Before(a.charges[n-1].windowEnd) {
		previous := a.charges[n-1] // it is in the same window, unless it was inherited
		if !previous.request.start.Before(l.created) {
			latest = previous.latestEnd.Add(r.end.delay - previous.request.end.delay)
		}
	}
	return earliest, latest
}

// debt is the usage of a request that may exceed what was admitted.
type debt struct {
	n  int64
	at instant
}

func (w *world) noteDebt(r *request, n int64) {
	w.indebted, r.debt = true, debt{max(n, r.debt.n), w.now()}
}

// mayRepay reports whether the repayment of an earlier debt may have started the window of r.
func (l *limit) mayRepay(key string, r *request) bool {
	a, amount, owed := l.accounts[key], int64(l.Amount), int64(0)
	for _, s := range slices.Concat(a.former, []setting{l.setting(key)}) {
		amount = min(amount, int64(s.amount))
	}
	amount = max(1, amount)
	for _, q := range a.requests {
		owed += q.debt.n * q.weight
	}
	repaidAfter := time.Duration(1+(owed+amount-1)/amount)*l.Per + l.lag()
	return slices.ContainsFunc(a.requests, func(q *request) bool {
		if q == r || q.debt.n == 0 {
			return false
		}
		p := q.process
		since := slices.MaxFunc([]time.Time{q.debt.at.Time, q.end.Time, p.syncedAt, p.resumedAt},
			time.Time.Compare)
		return !q.judged || p.isolated || p.revoked != "" ||
			!since.Add(repaidAfter+r.end.delay-q.debt.at.delay).Before(r.start)
	})
}
