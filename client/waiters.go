package client

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// MaxWaiters is the maximum number of callers waiting on one Limiter or KeyedLimiter. Beyond it,
// Wait fails immediately with ErrOverloaded. Each waiter occupies a goroutine, and callers in a
// longer queue would not be served in time.
const MaxWaiters = 65_536

const (
	// maxActive bounds the waiters of one account that the leader knows of.
	maxActive = 256
	// maxUntrackedWait is after how long a queue counts towards the queue depth without a denial.
	maxUntrackedWait = time.Second
	// noDeadline is the deadline of a waiter whose context has none.
	noDeadline = time.Duration(math.MaxInt64)
)

// waiters has a FIFO queue for each account of a limiter that has waiting callers. The head of a
// queue asks for credits, and so do as many followers as the latest balance covers. The leader
// orders those among the waiters of all processes. A cache's mu may be held while mu is taken.
type waiters struct {
	queued, asking atomic.Int32 // the callers in queues, and the others whose item is in flight
	contended      atomic.Int32 // the queues that are contended

	mu     sync.Mutex
	queues map[string]*waitQueue // by handle.id; none is empty
}

// waitQueue has the waiting callers of one account.
type waitQueue struct {
	of      handle
	members int
	// ordered is sorted by arrival. The parked waiters are not in it, and block no caller.
	ordered, parked list[waiter]
	// contended says that new callers queue behind the others, and do not use the cache.
	contended bool
	tracked   bool     // its callers count towards the queue depth
	denial    Decision // the head's latest one, until a caller is admitted
	deniedAt  int64    // Mono
	order     uint64   // the pipeline.Result.Order of the latest admission
	recalling bool     // a recall may end the denial before its retry time

	// These describe ordered: the sum of all costs, that of the callers that only wait for a
	// decision, the number of those, and an upper bound on the deadlines of the others.
	total, due [budget.MaxLimits]budget.Credits
	deciders   int
	deadline   time.Duration
}

// turn is the place of a request among the waiters of an account.
type turn uint8

const (
	free   turn = iota // it overtakes no waiter
	first              // it is the head of the queue
	behind             // earlier callers go first
)

// turnOf returns the turn of a part. w is the waiter of its request, or nil. With behind, it also
// returns the denial of the head, if that has one.
func (t *waiters) turnOf(w *waiter, p *part) (turn, Decision) {
	member := w.isIn(p)
	if !member && t.contended.Load() == 0 {
		return free, Decision{}
	}
	outage := p.exact && p.knowsOutage()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch q := t.queues[p.id]; {
	case member && q.ordered.first() == w:
		return first, Decision{}
	case q == nil || !q.contended || q.ordered.first() == nil ||
		outage && q.allNeedClusterBefore(w) ||
		member && (w.active && !p.exact || w.parked && w.since <= q.ordered.first().since):
		return free, Decision{}
	default:
		return behind, q.standingDenial()
	}
}

// allNeedClusterBefore reports whether only the cluster can serve the waiters ahead of w, which may
// be nil. In an outage they are about to park.
func (q *waitQueue) allNeedClusterBefore(w *waiter) bool {
	ahead := q.ordered.first()
	for ahead != nil && ahead != w && ahead.needsCluster {
		ahead = ahead.place.after()
	}
	return ahead == nil || ahead == w
}

// standingDenial returns the head's denial with what is left of its retry time, or zero.
func (q *waitQueue) standingDenial() Decision {
	d := q.denial
	if d.RetryAfter > 0 {
		age := time.Duration(q.of.clock.now().Mono - q.deniedAt)
		d.RetryAfter, d.balance.reset = max(minRetryAfter, d.RetryAfter-age), d.balance.reset-age
	}
	return d
}

// isContended reports whether a new caller of an account has to queue.
func (t *waiters) isContended(id string) bool {
	if t.contended.Load() == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.queues[id] != nil && t.queues[id].contended
}

// mayAsk reports whether a waiter's item is due. The cluster is reachable, so those that were
// parked in an outage get their places back first.
func (t *waiters) mayAsk(w *waiter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q, next := w.queue, w.queue.parked.first(); next != nil; {
		other := next
		if next = other.place.after(); !other.decides {
			q.unlink(other)
			other.parked, other.active, w.active = false, false, false
			q.count(other, 1)
			q.insert(other)
			t.setContendedLocked(q, true)
			q.ordered.first().signal()
		}
	}
	if w.inLeaderQueue {
		return w.notified.Load() || w.queue.of.clock.now().Mono >= w.retryAt
	}
	w.active = w.active || w.queue.ordered.first() == w
	return w.active
}

// join moves a waiter to the queue of a part, or updates it there. It reports false if there are
// too many waiters.
func (t *waiters) join(w *waiter, p *part, parked bool) bool {
	if w.queue != nil && w.queue.of != p.handle {
		w.queue.of.waiters.leave(w, false)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	q := w.queue
	if q == nil {
		if t.queued.Load() >= MaxWaiters {
			return false
		}
		q = t.addLocked(w, p.handle)
	} else if w.parked != parked {
		q.unlink(w)
	} else {
		q.count(w, -1)
	}
	w.cost, w.until, w.decides, w.parked = p.buf, w.deadline, !p.waitPolicy().waitsForCredits(), parked
	w.exact, w.needsCluster = p.exact, p.grant.needsCluster
	switch q.count(w, 1); {
	case w.place.of != nil:
	case parked:
		q.parked.push(w, &w.place)
	default:
		q.insert(w)
		w.active = w.inLeaderQueue || !q.contended && q.members <= maxActive
	}
	if q.tracked || time.Duration(w.since-q.oldest().since) >= maxUntrackedWait {
		q.track(w)
	}
	return true
}

// insert gives a waiter its place in the order of arrival.
func (q *waitQueue) insert(w *waiter) {
	after := q.ordered.tail
	for after != nil && after.of.since > w.since {
		after = after.prev
	}
	q.ordered.insert(w, &w.place, after)
}

// addLocked makes a waiter a member of the queue of an account, in neither of its lists.
func (t *waiters) addLocked(w *waiter, of handle) *waitQueue {
	q := t.queues[of.id]
	if q == nil {
		if q = (&waitQueue{of: of}); t.queues == nil {
			t.queues = map[string]*waitQueue{}
		}
		t.queues[of.id] = q
	}
	w.queue, q.members = q, q.members+1
	t.queued.Add(1)
	of.client.sessions.putTicket(w.ticket, w)
	return q
}

func (q *waitQueue) oldest() *waiter {
	if w := q.ordered.first(); w != nil {
		return w
	}
	return q.parked.first()
}

// count adds a waiter to the sums of the queue, or subtracts it.
func (q *waitQueue) count(w *waiter, sign int) {
	if w.parked {
		return
	}
	addCost(q.total[:], w.cost[:], budget.Credits(sign))
	if w.decides {
		addCost(q.due[:], w.cost[:], budget.Credits(sign))
		q.deciders += sign
	} else if sign > 0 {
		q.deadline = max(q.deadline, w.until)
	}
}

func addCost(sum, cost lease.Cost, sign budget.Credits) {
	for i, n := range cost {
		sum[i] += sign * n
	}
}

// unlink takes a waiter out of its list, and wakes the next head.
func (q *waitQueue) unlink(w *waiter) {
	if q.count(w, -1); w.parked {
		q.parked.remove(&w.place)
		return
	}
	wasHead := q.ordered.first() == w
	q.ordered.remove(&w.place)
	if head := q.ordered.first(); head == nil {
		q.deadline, q.denial = 0, Decision{}
		q.of.waiters.setContendedLocked(q, false)
	} else if wasHead {
		head.signal()
	}
}

func (t *waiters) setContendedLocked(q *waitQueue, contended bool) {
	switch {
	case contended && !q.contended:
		t.contended.Add(1)
	case !contended && q.contended:
		t.contended.Add(-1)
	}
	q.contended = contended
}

// leave removes a waiter from its queue. done says that it waits in no other.
func (t *waiters) leave(w *waiter, done bool) {
	q := w.queue
	if done {
		w.withdraw()
	}
	q.of.client.sessions.putTicket(w.ticket, nil)
	t.mu.Lock()
	q.unlink(w)
	w.depth.Leave()
	if q.members--; q.members == 0 {
		delete(t.queues, q.of.id)
	}
	w.queue, w.depth = nil, nil
	t.queued.Add(-1)
	t.mu.Unlock()
	if l := q.of.lookup(); l != nil {
		l.waiterLeft()
	}
}

// activate follows the admission of w. It lets the followers ask that fit into the balances,
// unless those are older than the latest ones.
func (t *waiters) activate(w *waiter, balances []direct.Balance, order uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := w.queue
	if order < q.order {
		return
	}
	q.denial, q.order = Decision{}, order
	var sum [budget.MaxLimits]budget.Credits
	next := q.ordered.first()
	for n := 0; next != nil && n < maxActive; n, next = n+1, next.place.after() {
		if next == w {
			continue
		}
		for i := range balances {
			if sum[i] += next.cost[i]; sum[i] > balances[i].Left {
				return
			}
		}
		if !next.active {
			next.active = true
			next.signal()
		}
	}
	t.setContendedLocked(q, next != nil)
}

// passTurn lets the next follower ask too, because w may give up before its answer. Otherwise each
// head of a long queue could get its turn too late.
func (t *waiters) passTurn(w *waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if next := w.place.after(); next != nil && !w.parked && !next.active {
		next.active = true
		next.signal()
	}
}

// wakeHead has the head of an account's queue look at its cache again. With notify, it also sends
// its item.
func (t *waiters) wakeHead(id string, notify bool) {
	if t.queued.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.queues[id]; q != nil && q.ordered.first() != nil {
		if notify {
			q.ordered.first().notified.Store(true)
		}
		q.ordered.first().signal()
	}
}

// wakeAll has the waiters of the accounts that match make a new attempt, because their terms, their
// session or the leader have changed.
func (t *waiters) wakeAll(matches func(handle) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range t.queues {
		if matches == nil || matches(q.of) {
			q.each((*waiter).notify)
		}
	}
}

// wakeAccount is wakeAll for one account.
func (t *waiters) wakeAccount(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.queues[id]; q != nil {
		q.each((*waiter).notify)
	}
}

func (q *waitQueue) each(visit func(*waiter)) {
	for _, w := range [...]*waiter{q.ordered.first(), q.parked.first()} {
		for ; w != nil; w = w.place.after() {
			visit(w)
		}
	}
}

// count returns the number of waiting callers.
func (t *waiters) count() int { return int(t.queued.Load() + t.asking.Load()) }
