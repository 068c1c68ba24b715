package ledger

import (
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/lease"
)

// view is a key's account in an active limit, as it is at some time. Every grant, denial and report
// reads one, so they cannot disagree. Loading a view changes nothing in the ledger, and it is valid
// until the ledger changes.
type view struct {
	limit *Limit // advanced to t
	key   string
	t     budget.Instant
	// spec is the key's effective limit, lowered to amount unless that is 0.
	spec   budget.Limit
	amount budget.Credits
	// row is the account. It is read-only unless it is buf. Index is its number, or -1 if the key
	// has no account.
	row   *accounttable.Row
	index int32

	buf     accounttable.Row
	scratch account.Account
}

// views has unused views, so that concurrent readers allocate nothing.
var views = sync.Pool{New: func() any { return new(view) }}

// view returns key's account at t, or at present if that is later. The caller must release it.
func (l *Limit) view(key string, t budget.Instant) *view {
	t = max(t, l.now())
	v, _ := views.Get().(*view)
	v.load(l.fastViewAt(t), key, l.requestAmount, t)
	return v
}

func (v *view) release() {
	v.limit, v.key, v.row = nil, "", nil
	views.Put(v)
}

// load reads key's account in a limit whose window contains t.
func (v *view) load(l *Limit, key string, amount budget.Credits, t budget.Instant) {
	index, ok := l.table.Find(key)
	if !ok {
		index = -1
	}
	v.loadRow(l, key, index, amount, t)
}

func (v *view) loadRow(l *Limit, key string, index int32, amount budget.Credits, t budget.Instant) {
	v.limit, v.key, v.t, v.amount, v.index = l, key, t, amount, index
	v.spec, v.row = l.ownLimit(key), &v.buf
	if index < 0 {
		l.initRow(v.row, &v.spec, amount, t)
	} else if stored := l.table.Read(index, &v.buf); l.isCurrent(stored, &v.spec, amount, t) {
		v.row = stored
	} else {
		if stored != &v.buf {
			stored.CopyTo(&v.buf)
		}
		l.updateRow(v.row, &v.spec, amount, t)
	}
	if v.row.Limit.Kind != account.Bucket {
		v.spec.Amount = v.row.Limit.Amount
	}
}

// left returns what the account can grant.
func (v *view) left() budget.Credits { return v.limit.left(v.row, v.spec.Blocked, v.t) }

// left returns what an account can grant that was advanced to t.
func (l *Limit) left(r *accounttable.Row, blocked bool, t budget.Instant) budget.Credits {
	switch {
	case blocked || l.isOpening(t):
		return 0
	case l.load != nil:
		return max(0, r.Left()-l.load.At(t).Reserved)
	}
	return r.Left()
}

// isOpening reports whether the limit grants nothing at t, because it waits for older leases.
func (l *Limit) isOpening(t budget.Instant) bool { return l.Closed() || l.isStale(t) }

// used returns the usage that reports show. A token bucket is at most empty.
func (v *view) used() budget.Credits {
	if v.row.Limit.Kind == account.Bucket {
		return min(v.row.Used(), v.row.Limit.Burst)
	}
	return v.row.Used()
}

// reason returns why the account has too little left.
func (v *view) reason() Reason {
	switch {
	case v.spec.Blocked:
		return ReasonBlocked
	case v.limit.isOpening(v.t):
		return ReasonOpening
	}
	return ReasonUsedUp
}

// readyAt returns the first instant at which need credits are left, if nothing is granted or
// returned until then. It returns never if that takes an edit.
func (v *view) readyAt(need budget.Credits) budget.Instant {
	return v.readyAtFor(&v.row.Account, need)
}

// readyAtFor is readyAt for another state of the account.
func (v *view) readyAtFor(a *account.Account, need budget.Credits) budget.Instant {
	l, at := v.limit, v.t
	switch {
	case v.spec.Blocked:
		at = l.blockedUntil(v.key)
	case l.isStale(v.t):
		at = l.expectedWindowEnd()
	}
	if l.Closed() {
		at = max(at, l.nextWindowFrom(l.closedUntil))
		if l.load != nil { // the parts may be released before then
			return at
		}
	}
	need, changes := max(1, need), v.changes()
	for from := v.t; l.load != nil && l.load.At(from).Reserved > 0; {
		step := l.load.At(from)
		if ready := a.ReadyAt(need+step.Reserved, changes, &v.scratch); ready < step.Until {
			return max(at, ready)
		}
		from, at = step.Until, max(at, step.Until)
	}
	return max(at, a.ReadyAt(need, changes, &v.scratch))
}

// changes returns the scheduled edits of the account: the expiry of overrides, and the end of
// parts.
func (v *view) changes() (changes []account.Change) {
	l, limit := v.limit, v.row.Limit
	if l.load == nil && l.defaultOverride.Until() == 0 && l.settings.Expiring() == 0 {
		return nil
	}
	for t := v.t; ; {
		expiry := l.nextOverrideExpiry(v.key, t)
		t = min(expiry, l.nextLoadChange(t))
		if t == never {
			return changes
		}
		if t == expiry {
			spec := l.withoutExpiredOverrides(t).ownLimit(v.key)
			limit = accountLimit(&spec, v.amount)
		}
		if l.load != nil {
			step := l.load.At(t)
			limit.Held, limit.HeldRate = step.Charged, step.Refill
		}
		changes = append(changes, account.Change{At: t, Limit: limit})
	}
}

// resetAt returns when the account has its whole capacity again, apart from the parts that regions
// keep renewing. An open window lasts until its end, even if it is unused.
func (v *view) resetAt(a *account.Account) budget.Instant {
	return max(a.Window.End, v.readyAtFor(a, a.Limit.Capacity()-a.Limit.Held))
}

// wait returns the time until an instant, as clients are told it.
func (v *view) wait(until budget.Instant) time.Duration {
	return min(max(1, until.Sub(v.t)), budget.MaxWait)
}

// slotRetriesPerPeriod is how often in a period a denied holder asks for slots again, even if no
// lease ends earlier: slots may be released at any time.
const slotRetriesPerPeriod = 8

// retryAfter returns when an ask should be repeated for which the account has too little. Guess is
// true if that depends on an operator or on parts.
func (v *view) retryAfter(a *account.Account, ask lease.Ask) (_ time.Duration, guess bool) {
	l := v.limit
	if v.spec.Blocked {
		until := l.blockedUntil(v.key)
		return v.wait(until), until == never
	}
	at := v.readyAtFor(a, min(v.spec.Capacity(), max(1, ask.Need)+ask.Reserved))
	if at == never { // an override expires first, and the ask is too large afterwards
		at = l.nextOverrideExpiry(v.key, v.t)
	}
	// An account that is unused, but reserved for waiters, is ready when they have been served.
	pollAt := v.t.Add(l.spec.Span() / slotRetriesPerPeriod)
	if at <= v.t || l.spec.Concurrent() && !l.Closed() && pollAt < at {
		at = pollAt
	}
	at, guess = l.pollForParts(at, v.t)
	return v.wait(at), guess
}
