package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// rig is a holder with clocks that keep time together, a coordinator that grants what the test
// says, and everything the holder reported.
type rig struct {
	*testing.T
	h      *Holder
	now    Reading
	leases ID
	window budget.Window
	events []trace.Event
}

// perMinute returns limits of a minute, one per amount, by the metrics a, b, c ...
func perMinute(amounts ...budget.Credits) []budget.Limit {
	limits := make([]budget.Limit, len(amounts))
	for i, n := range amounts {
		limits[i] = budget.Limit{
			Metric: string(rune('a' + i)), Kind: budget.KindWindow, Amount: n, Per: time.Minute,
		}
	}
	return limits
}

func newRig(t *testing.T, limits ...budget.Limit) *rig {
	t.Helper()
	r := &rig{T: t, now: Reading{Mono: 5_000, Wall: 1 << 60}}
	r.h = NewHolder(Config{
		Session: 7, Revision: 3, Limits: limits, DriftPPM: DefaultMaxClockDriftPPM,
		Sink: func(e trace.Event) { r.events = append(r.events, e) },
	})
	return r
}

func (r *rig) tick(d time.Duration) {
	r.now.Mono += int64(d)
	r.now.Wall += int64(d)
}

func (r *rig) admits(want Verdict, cost ...budget.Credits) {
	r.Helper()
	if got := r.h.Admit(r.now, cost); got != want {
		r.Fatalf("Admit(%v) = %v, want %v", cost, got, want)
	}
}

// blocks is admits for a blocking caller.
func (r *rig) blocks(want Verdict, cost ...budget.Credits) {
	r.Helper()
	if got := r.h.Offer(r.now, cost, Blocking); got != want {
		r.Fatalf("Offer(%v, Blocking) = %v, want %v", cost, got, want)
	}
}

// asks polls a request that must be due.
func (r *rig) asks() Request {
	r.Helper()
	req, ok := r.h.Poll(r.now)
	if !ok {
		r.Fatalf("no request is due: %+v", r.h.Status(r.now))
	}
	return req
}

func (r *rig) asksNothing() {
	r.Helper()
	if req, ok := r.h.Poll(r.now); ok {
		r.Fatalf("unexpected request %+v", req)
	}
}

// answers has the outstanding request sent, and answered rtt later.
func (r *rig) answers(rtt time.Duration, a Answer) {
	r.Helper()
	id := r.h.StartAttempt(r.now)
	r.tick(rtt)
	r.h.Accept(r.now, id, a)
}

// grants makes an answer that grants amounts to limits 0, 1, ...; none where zero.
func (r *rig) grants(ttl time.Duration, amounts ...budget.Credits) Answer {
	a := Answer{Outcome: Granted}
	for i, n := range amounts {
		if n > 0 {
			r.leases++
			a.Grants = append(a.Grants, Grant{
				Lease: r.leases, Limit: i, Window: r.window, Amount: n, TTL: ttl,
			})
		}
	}
	return a
}

// holds makes the holder miss and be granted amounts, with an answer in no time.
func (r *rig) holds(ttl time.Duration, amounts ...budget.Credits) {
	r.Helper()
	cost := make(Cost, len(amounts))
	for i, n := range amounts {
		if n > 0 {
			cost[i] = r.h.states[i].live + 1
		}
	}
	if v := r.h.Offer(r.now, cost, Head); v != Pending {
		r.Fatalf("Offer(%v, Head) = %v, want pending", cost, v)
	}
	r.asks()
	r.answers(0, r.grants(ttl, amounts...))
	r.h.SetBacklog(nil)
}

func (r *rig) live(want ...budget.Credits) {
	r.Helper()
	for i, l := range r.h.Status(r.now).Limits {
		if l.Live != want[i] {
			r.Fatalf("limit %d has %d live credits, want %d", i, l.Live, want[i])
		}
	}
}

// took returns the events of a kind and forgets all.
func (r *rig) took(kind trace.Kind) []trace.Event {
	var found []trace.Event
	for _, e := range r.events {
		if e.Kind == kind {
			found = append(found, e)
		}
	}
	r.events = nil
	return found
}

// sizes returns the asks with only their limit, their amounts and what they keep.
func sizes(asks []Ask) (plain []Ask) {
	for _, a := range asks {
		a.TTL, a.Due, a.Spare, a.Standby = 0, 0, false, false
		plain = append(plain, a)
	}
	return plain
}

// limitOf returns a limit of any kind, with its defaults.
func limitOf(kind budget.Kind, amount budget.Credits, per time.Duration) budget.Limit {
	return budget.Budget{Name: "b", Limits: []budget.Limit{
		{Metric: "a", Kind: kind, Amount: amount, Per: per}}}.Canonical().Limits[0]
}

// serves answers a request for the only limit as a coordinator would that has enough, and leaves
// the account with the balance b.
func (r *rig) serves(req Request, rtt time.Duration, b Balance) {
	r.Helper()
	a := Answer{Outcome: Granted}
	if len(req.Asks) > 0 {
		a = r.grants(time.Minute, req.Asks[0].Want+req.Asks[0].Keep)
		if r.h.Limits()[0].Timed() {
			a.Grants[0].TTL, a.Grants[0].Timed = req.Asks[0].TTL, true
		}
	}
	a.Balances = []Balance{b}
	r.answers(rtt, a)
}

// decides has a blocking caller take n credits of the only limit. It returns the request that this
// took, or false if the holder had them.
func (r *rig) decides(n budget.Credits, rtt time.Duration, b Balance) (Request, bool) {
	r.Helper()
	if r.h.Offer(r.now, Cost{n}, Blocking) == Admitted {
		return Request{}, false
	}
	r.h.SetBacklog(Cost{n})
	r.h.SetWaiters(Waiters{Due: Cost{n}, Since: r.now.Mono})
	r.waiting(Pending, n)
	req := r.asks()
	r.serves(req, rtt, b)
	r.waiting(Admitted, n)
	r.h.SetBacklog(nil)
	return req, true
}

// idles lets d pass without callers, serves the requests that the holder makes, and returns them.
func (r *rig) idles(d time.Duration, b Balance) (sent []Request) {
	r.Helper()
	for d > 0 {
		if req, due := r.h.Poll(r.now); due {
			if sent = append(sent, req); len(sent) > 1000 {
				r.Fatalf("the holder does not stop asking: %+v", req)
			}
			r.serves(req, 0, b)
			continue
		}
		wait, _ := r.h.WakeAfter(r.now)
		r.tick(min(d, wait))
		d -= wait
	}
	return sent
}
