package unreplicated

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

const (
	// maxWait bounds the time for which one request queues a session. Waiters ask once a minute.
	maxWait = 2 * time.Minute
	// maxTurn caps the estimated time until a turn. maxPolledTurn caps it for a client that may get
	// no notice: the waiters ahead may give up, and credits would then be unused while it sleeps.
	maxTurn, maxPolledTurn = time.Minute, 2 * time.Second
)

// Record takes note of the leader's answer to a request: it queues the session, keeps its position
// or removes it. It returns the value of lease.Answer.Turn. Stream says that the client is
// connected to this node by a stream, so it gets notices. Only the answer's Outcome, Denial
// and Revision are read. A request without a session is ignored.
func (w *Waitlist) Record(req *lease.Request, a *lease.Answer, stream bool) time.Duration {
	id := req.Session
	if id == 0 || a.Denial == nil && !w.isQueued(id) {
		return 0
	}
	tx := w.begin()
	defer tx.end()
	r := w.waiters[id]
	if r != nil && req.Seq < r.seq {
		return 0
	}
	if r != nil && r.reneges(req) {
		tx.demote(id)
	}
	if a.Denial == nil {
		switch granted := r != nil && a.Outcome == lease.Granted; {
		case granted && r.keepsWaiting(req):
			r.deadline = max(r.deadline, tx.now.Add(min(req.Wait, maxWait)))
		case granted && askOf(req, r.denied).Want > 0:
			tx.served(r)
		default:
			tx.abandon(r)
		}
		return 0
	}
	w.recently.add(id, tx.now)
	accounts := tx.view.Accounts(id, a.Revision)
	if a.Denial.Limit >= len(accounts) {
		w.removeLocked(r)
		return 0
	}
	tx.recall(accounts[a.Denial.Limit].ID, id)
	if req.Wait <= 0 && !isImplicit(req) {
		tx.abandon(r)
		return 0
	}
	if accounts[a.Denial.Limit].NoRoom {
		if r != nil && a.Outcome == lease.Granted && askOf(req, r.denied).Want > 0 {
			tx.served(r)
		}
		return 0 // a denied waiter retries without that limit, and keeps its position for the others
	}
	return tx.enqueue(id, req, a, accounts, stream)
}

// isQueued reports whether a session waits. It does not take the state's lock.
func (w *Waitlist) isQueued(id lease.SessionID) bool {
	if !w.Waiting() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiters[id] != nil
}

// isImplicit reports whether a request comes from a client that does not say whether it waits.
func isImplicit(req *lease.Request) bool {
	return req.Wait <= 0 &&
		!slices.ContainsFunc(req.Asks, func(a lease.Ask) bool { return a.TTL > 0 })
}

// keepsWaiting reports whether a request that was not denied leaves the waiter's demand open, as a
// heartbeat or a return does.
func (r *waiter) keepsWaiting(req *lease.Request) bool {
	return (req.Wait > 0 || r.implicit) && askOf(req, r.denied).Want == 0
}

// reneges reports whether a request gives up most of what others were held back for.
func (r *waiter) reneges(req *lease.Request) bool {
	return r.blocking != nil && !r.keepsWaiting(req) &&
		2*askOf(req, r.blocking.index).Need < r.blocking.need
}

// askOf returns a request's ask of a limit, or the zero Ask.
func askOf(req *lease.Request, limit int) lease.Ask {
	for _, a := range req.Asks {
		if a.Limit == limit {
			return a
		}
	}
	return lease.Ask{}
}

// positionOf returns the position of a session's request.
func (tx *Tx) positionOf(id lease.SessionID, req *lease.Request) position {
	at := tx.nextPosition(id, min(req.Waited, budget.MaxWait))
	// Waited excludes the time in transit, which varies.
	if r := tx.list.waiters[id]; r != nil &&
		(isImplicit(req) || at.arrival.Sub(r.arrival).Abs() < claimTimeout) {
		at = r.position
	}
	if floor, ok := tx.list.demoted[id]; ok {
		at.arrival = max(at.arrival, floor)
	}
	return at
}

// nextPosition returns the position behind all sessions that have waited at least as long.
func (tx *Tx) nextPosition(id lease.SessionID, waited time.Duration) position {
	tx.list.tickets++
	return position{tx.now.Add(-waited), tx.list.tickets, id}
}

// enqueue queues a denied session, and returns the value of lease.Answer.Turn.
func (tx *Tx) enqueue(
	id lease.SessionID, req *lease.Request, a *lease.Answer, accounts []Account, stream bool,
) time.Duration {
	at, d := tx.positionOf(id, req), a.Denial
	r := tx.list.waiterLocked(at)
	if r == nil {
		return 0
	}
	tx.list.leaveAllLocked(r)
	r.position, r.seq, r.denied, r.implicit = at, req.Seq, d.Limit, isImplicit(req)
	r.demands, r.reserves, r.blocking, r.notBefore = nil, false, nil, 0
	r.ttl = askOf(req, d.Limit).TTL
	for _, ask := range req.Asks {
		needed := ask.Need > 0 && a.Outcome == lease.Denied
		if ask.Limit < len(accounts) && (needed || ask.Limit == d.Limit) {
			r.demands = append(r.demands,
				demand{accounts[ask.Limit], ask.Limit, max(1, ask.Need), max(1, ask.Want)})
			r.reserves = r.reserves || needed && !r.implicit
		}
	}
	// A retry has no demands if it has other asks than the request that was denied.
	if len(r.demands) == 0 || slices.ContainsFunc(r.demands, tx.blockedByParts) {
		tx.list.removeLocked(r)
		return 0
	}
	denied := &accounts[d.Limit]
	if denied.Shared {
		r.notBefore = tx.now.Add(d.RetryAfter)
	}
	tx.place(r)
	turn := tx.turnOf(r)
	r.deadline = tx.now.Add(min(req.Wait, maxWait))
	switch {
	case r.implicit:
		r.deadline = tx.now.Add(min(max(turn, d.RetryAfter), maxWait) + maxPolledTurn)
		if !denied.Limit.Refills() || d.Guess {
			return 0
		}
		return min(turn, maxPolledTurn)
	case denied.Shared, denied.Limit.Concurrent() && !stream:
		return 0
	case stream: // the notice comes first
		return max(turn, d.RetryAfter) + batchInterval(denied.Limit) + claimTimeout
	}
	return max(min(turn, maxPolledTurn), d.RetryAfter)
}

// turnOf estimates the time until a waiter is served, if those ahead of it claim their needs.
func (tx *Tx) turnOf(r *waiter) (turn time.Duration) {
	for _, e := range r.entries {
		amount := e.need
		for _, ahead := range e.queue.front() {
			if ahead == e || amount > budget.MaxAmount {
				break
			}
			// A blocking waiter retries once a prefetch ahead may have taken its credits, to recall them.
			if w := ahead.waiter; !r.reserves || w.reserves || w.implicit {
				amount += ahead.need
			}
		}
		// Each whole bound that the waiters ahead need takes one more horizon.
		bound, horizon := max(1, e.Limit.Capacity()-tx.view.Parts(e.ID, tx.now)), e.Limit.MaxTTL()
		rounds := (amount - 1) / bound
		wait := min(tx.readyAt(&e.Account, amount-rounds*bound, tx.now).Sub(tx.now), maxTurn)
		if time.Duration(rounds) > maxTurn/horizon {
			return maxTurn
		}
		turn = max(turn, wait+time.Duration(rounds)*horizon)
	}
	return min(turn, maxTurn)
}

// place puts a waiter into the queue of the account that will be ready last. So that its limits do
// not deny it in turn for ever, it also reserves its needs in its other accounts, except:
//
//   - in a parent's account while a limit of a lower level holds it up. A key that has exhausted
//     its own limit must not block its siblings.
//   - in an account that can refill entirely while another one holds it up.
func (tx *Tx) place(r *waiter) {
	if len(r.demands) == 1 {
		tx.join(r, &r.demands[0])
		return
	}
	waits := make([]time.Duration, len(r.demands))
	last := 0
	for i := range r.demands {
		if waits[i] = tx.waitFor(r, &r.demands[i]); waits[i] > waits[last] {
			last = i
		}
	}
	for i := range r.demands {
		d, reserve := &r.demands[i], r.reserves
		for j := range r.demands {
			limit := d.Limit.MaxTTL()
			if r.demands[j].Level < d.Level {
				limit = min(limit, claimTimeout)
			}
			reserve = reserve && (i == j || waits[j] <= limit)
		}
		if reserve || i == last {
			tx.join(r, d)
		} else {
			tx.list.leaveLocked(r.entryFor(d.index))
		}
	}
}

// waitFor returns how long it takes until an account has a waiter's need beside what is reserved.
// It is 0 if the need is there when the waiter can claim it.
func (tx *Tx) waitFor(r *waiter, d *demand) time.Duration {
	at := tx.now.Add(r.lead(d.Limit))
	left := tx.left(&d.Account, at)
	amount := d.need + tx.list.queues[d.ID].reserved(&d.Account, r.position, left)
	if amount <= left {
		return 0
	}
	return max(1, tx.readyAt(&d.Account, amount, at).Sub(at))
}
