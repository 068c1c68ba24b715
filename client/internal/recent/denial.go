package recent

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// maxFresh bounds how long a denial is repeated. Other clients may return credits at any time, and
// the notice of that may be lost.
const maxFresh = time.Second

// denial is a key's latest answer if that was a denial. The zero value is none.
type denial struct {
	set, guess bool
	unspent    bool // see direct.Answer
	limit      int32
	epoch      uint64
	until      int64 // when the limit has enough, or when to ask again if that is a guess
	freshUntil int64 // until when it is repeated without a request
}

// Denial is a denial that still applies.
type Denial struct {
	// Limit is the index of the limit that denied the request.
	Limit int
	// Balance is that limit's balance, whose Reset counts from now.
	Balance direct.Balance
	// RetryAfter is 0 if it is unknown.
	RetryAfter time.Duration
}

// Epoch returns a positive number that changes with each call of Invalidate.
func (t *Table) Epoch() uint64 { return t.epoch.Load() + 1 }

// Invalidate makes Fresh ignore all denials so far, and those of requests that are in flight.
func (t *Table) Invalidate() { t.epoch.Add(1) }

func (t *Table) denialOf(o Observation, cost []budget.Credits) denial {
	a := o.Answer
	if a.Verdict != direct.Denied {
		return denial{}
	}
	limit, balance := &t.limits[a.Limit], &a.Balances[a.Limit]
	fresh := min(a.Duration, budget.MaxPer)
	switch {
	case o.Refunding, a.Recalling:
		fresh = 0
	case balance.Blocked:
	case a.Guess:
		fresh = 0
	case limit.Refills(): // the duration may include charges that a confirmation ends early
		fresh = min(fresh, Apply(*limit, balance).RefillTime(max(0, cost[a.Limit]-balance.Left)))
	}
	// The cluster decided after the send, so freshUntil is not too late, and until is not too early.
	return denial{set: true, guess: a.Guess, unspent: a.Unspent, limit: int32(a.Limit),
		epoch:      o.Epoch,
		until:      o.At + int64(min(a.Duration, budget.MaxPer)),
		freshUntil: o.Sent + int64(min(fresh, maxFresh))}
}

// Fresh returns the denial that the cluster would repeat for a cost, if the key has one.
func (t *Table) Fresh(key string, cost []budget.Credits, now int64) (Denial, bool) {
	p := t.lock(key)
	defer p.mu.Unlock()
	i := p.find()
	if i < 0 {
		return Denial{}, false
	}
	e, accounts := &p.entries[i], t.accountsOf(p, i)
	if d := &e.denial; !d.set || now >= d.freshUntil || d.epoch != t.Epoch() {
		return Denial{}, false
	}
	// Another cost may have another retry time, except in a single fixed window.
	anyCost := len(cost) == 1 && !t.limits[0].Timed() &&
		cost[0] <= Apply(t.limits[0], &accounts[0].Balance).Bound()
	for j, n := range cost {
		if n != accounts[j].cost && !anyCost {
			return Denial{}, false
		}
	}
	return t.deny(e, accounts, cost, now)
}

// EndDenial makes Fresh ignore a key's denial.
func (t *Table) EndDenial(key string) {
	p := t.lock(key)
	defer p.mu.Unlock()
	if i := p.find(); i >= 0 {
		p.entries[i].denial.freshUntil = 0
	}
}

// deny returns an entry's denial, and reports whether it covers a cost. Where credits come back
// gradually or can be recalled, a smaller cost than the denied one may fit at any time.
func (t *Table) deny(
	e *entry, accounts []account, cost []budget.Credits, now int64,
) (Denial, bool) {
	i := int(e.denial.limit)
	a, n := &accounts[i], cost[i]
	d := Denial{Limit: i, Balance: a.Balance}
	d.Balance.Reset = max(0, a.Reset-time.Duration(max(0, now-e.at)))
	if !e.denial.guess {
		d.RetryAfter = time.Duration(e.denial.until - now)
	}
	if a.Blocked { // a block may have denied a cost that does not draw on the limit
		return d, n > 0 || a.cost == 0
	}
	return d, n > 0 && (n >= a.cost || !t.limits[i].Timed() && !e.denial.unspent && n > a.Left)
}

// Apply returns a limit as it applies to the key of a balance.
func Apply(limit budget.Limit, b *direct.Balance) budget.Limit {
	if b.Amount != 0 {
		limit.Amount, limit.Burst = b.Amount, b.Burst
	}
	limit.Blocked, limit.KeyBlocked = b.Blocked, b.KeyBlocked
	return limit
}
