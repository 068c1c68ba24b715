package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// leastShares: the coordinator leases a leastShares-th of a limit ahead, however little is left.
	leastShares = 64
	// negligibleShares: a negligibleShares-th of a limit, over all holders, is not worth a request.
	negligibleShares = 128
)

// lastBalance is what the coordinator's last response said of a limit's account. The holder uses it
// to size its leases and to report the remaining quota. No admission depends on it.
type lastBalance struct {
	known bool
	// inferred says that the response had no balances, so left is only a guess.
	inferred bool
	// peak is a slowly decaying maximum of holders, which omits idle ones. It counts sixteenths.
	peak    uint16
	holders int32          // at least 1 if known
	left    budget.Credits // with what the holder has returned since; see resize if negative
	// at is when the response arrived. For a token bucket it is when the next credit began to refill,
	// plus the time for which the bucket has been full since. resetAt is when the whole limit is
	// available again, and nextAt when an exhausted one has a credit, or 0. Each is a Reading.Mono.
	at, resetAt, nextAt int64
	sent                int64 // the Reading.Mono at which the request was sent
}

// acceptBalances records the balances of a response to the attempt that was sent at sent.
func (h *Holder) acceptBalances(now, sent Reading, answer Answer) {
	if len(answer.Balances) != len(h.states) {
		h.inferBalances(now, answer)
		return
	}
	for i, b := range answer.Balances {
		l := &h.states[i]
		l.balance.holders = int32(min(max(1, b.Holders), math.MaxInt32))
		l.balance.peak = max(16*uint16(min(max(1, b.Holders), 4095)), l.balance.peak-l.balance.peak/16)
		l.setBalance(now, sent.Mono, b)
	}
}

// exchanged is what the latest request has given back of a limit, and has been granted.
type exchanged struct{ returned, granted budget.Credits }

// DirectDecision is a decision that the coordinator has made without the holder.
type DirectDecision struct {
	Sent int64 // a Reading.Mono
	// Overlapped says that the holder has accepted an answer since then.
	Overlapped bool
	// Refundable says that its charge is a reservation.
	Refundable bool
}

// Observe takes the balance of a limit from a direct decision, which has charged it n credits.
func (h *Holder) Observe(now Reading, d DirectDecision, limit int, n budget.Credits, b Balance) {
	now = h.observe(now)
	l := &h.states[limit]
	if !d.Refundable {
		l.noteOwnSpend(now.Mono, n)
	}
	if d.Sent >= l.balance.sent {
		// The decision may precede the latest request, whose credits have since moved between the
		// account and the holder. The holder's own balance tells which came first.
		if own := l.unleased(now); (d.Overlapped || h.request.outstanding) && b.Left != own-n {
			if h.request.outstanding {
				own -= n
			}
			b.Left = min(max(own, b.Left-l.exchanged.granted), b.Left+l.exchanged.returned)
		}
		l.setBalance(now, d.Sent, b)
		// The account has had credits again. That is no news of a limit that frees some all the time.
		if b.Left > l.denial.left && !l.throttles(l.policy.demand.mean()) {
			l.denial = denial{}
		}
	}
}

func (l *limitState) setBalance(now Reading, sent int64, b Balance) {
	left := min(max(0, b.Left), budget.MaxAmount)
	// A response omits the usage beyond a lowered bound. That usage counts until the reset.
	if left == 0 && now.Mono < l.balance.resetAt {
		left = min(0, l.balance.left)
	}
	l.balance = lastBalance{known: true, holders: l.balance.holders, peak: l.balance.peak, left: left,
		at: now.Mono, sent: sent}
	// A reset that is due now frees nothing more: regional parts hold the rest of the limit.
	if b.Reset > 1 || b.Reset > 0 && (left >= l.bound() || !l.timed) {
		l.balance.resetAt = after(sent, b.Reset)
	}
	if b.Next > 0 && b.Left <= 0 {
		l.balance.nextAt = after(now.Mono, b.Next)
	}
	if b.Next > 0 && l.refills { // a part of the next credit is refilled already
		l.balance.at -= int64(max(0, l.limit.RefillTime(1)-b.Next))
	}
	l.own.advance(now.Mono)
	l.own.freed = 0
}

// inferBalances guesses the balances from a response that has none: see Answer.Balances. The
// coordinator grants at most half of what is left.
func (h *Holder) inferBalances(now Reading, answer Answer) {
	for _, ask := range h.request.asks {
		l := &h.states[ask.Limit]
		b := lastBalance{known: true, inferred: true, holders: 1, left: l.bound(), at: now.Mono}
		switch g, granted := grantFor(answer.Grants, ask.Limit); {
		case answer.Denial != nil && answer.Denial.Limit == ask.Limit:
			b.left, b.resetAt = 0, after(now.Mono, max(0, answer.Denial.RetryAfter))
		case granted && g.Amount-ask.Keep < ask.Want:
			b.left, b.resetAt = min(b.left, 2*g.Amount), after(now.Mono, max(0, g.TTL))
		}
		l.balance = b
	}
}

// bound returns the most that the limit can grant at once.
func (l *limitState) bound() budget.Credits { return l.capacity }

// holders returns how many sessions share the account.
func (l *limitState) holders() budget.Credits { return budget.Credits(max(1, l.balance.holders)) }

// peakHolders is like holders, but falls slowly.
func (l *limitState) peakHolders() budget.Credits {
	return max(l.holders(), (budget.Credits(l.balance.peak)+15)/16)
}

// unleased returns what the account had left at the last response, or the whole limit if its window
// has ended since.
func (l *limitState) unleased(now Reading) budget.Credits {
	if !l.balance.known || l.hasReset(now) {
		return l.bound()
	}
	return max(0, l.balance.left)
}

// hasReset reports whether a fixed window has ended since the last response.
func (l *limitState) hasReset(now Reading) bool {
	return l.balance.isFull(now) && (l.limit.Independent() || l.limit.FirstHit)
}

// isFull reports whether the whole limit is available again, unless others have used it since.
func (b *lastBalance) isFull(now Reading) bool { return b.resetAt != 0 && now.Mono >= b.resetAt }

// share returns how many credits the coordinator would lease to this holder beyond its need: see
// budget.Account.GrantSize.
func (l *limitState) share(now Reading) budget.Credits {
	return max(l.unleased(now)/2, l.bound()/leastShares) / l.holders()
}

// isHalfUnused reports whether the account and the holder together have half of the limit left.
func (l *limitState) isHalfUnused(now Reading) bool { return l.unleased(now)+l.live >= l.bound()/2 }

// negligible returns how many credits the holder may waste in one period. A calendar window has
// many leases in a period, so nothing is negligible there.
func (l *limitState) negligible() budget.Credits {
	if l.keepsCharge && !l.timed {
		return 0
	}
	return l.bound() / negligibleShares / l.holders()
}

// Quota is the holder's estimate of one limit's account. It is exact if no other holder uses the
// account, except that a busy sliding window may have freed credits since the last response.
type Quota struct {
	Limit     int // index as in Config.Limits; -1 if there are no limits
	Remaining budget.Credits
	// ResetAt is the Reading.Mono at which the whole limit is available again; 0 if that is unknown.
	ResetAt int64
}

// Quota returns the quota of the limit that allows the fewest further requests of a cost, among
// those that it draws on. If cost is nil, it is that with the smallest fraction left. Quota
// allocates nothing.
func (h *Holder) Quota(now Reading, cost Cost) Quota {
	now = h.observe(now)
	return h.tightest(now, cost)
}

// QuotaOf returns the quota of one limit.
func (h *Holder) QuotaOf(now Reading, limit int) Quota {
	now = h.observe(now)
	if limit < 0 || limit >= len(h.states) {
		return Quota{Limit: -1}
	}
	return h.quotaOf(now, limit)
}

// NextAt returns the Reading.Mono at which a limit has a credit again, if the last response had a
// Balance.Next, and otherwise 0.
func (h *Holder) NextAt(limit int) int64 { return h.states[limit].balance.nextAt }

func (h *Holder) tightest(now Reading, cost Cost) Quota {
	if len(h.states) == 1 {
		return h.quotaOf(now, 0)
	}
	tightest, least := Quota{Limit: -1}, budget.Headroom{}
	for i := range h.states {
		l := &h.states[i]
		room := budget.Headroom{Cost: l.bound(), Per: l.limit.Per}
		if cost != nil {
			if i >= len(cost) || cost[i] <= 0 {
				continue
			}
			room.Cost = cost[i]
		}
		q := h.quotaOf(now, i)
		if room.Remaining = q.Remaining; tightest.Limit < 0 || room.Less(least) {
			tightest, least = q, room
		}
	}
	return tightest
}

// tightestSoFar is tightest for the average of the costs that the holder has admitted.
func (h *Holder) tightestSoFar(now Reading) Quota {
	var spent amounts
	for i := range h.states {
		spent[i] = h.states[i].tally.Spent
	}
	if q := h.tightest(now, spent[:len(h.states)]); q.Limit >= 0 {
		return q
	}
	return h.tightest(now, nil)
}

func (h *Holder) quotaOf(now Reading, i int) Quota {
	l := &h.states[i]
	l.expire(now, &h.rec)
	q := Quota{Limit: i}
	if l.limit.Blocked {
		return q
	}
	b, left := &l.balance, l.unleased(now)
	switch {
	case b.inferred:
		left = 0
	case !b.known:
	case l.limit.Refills():
		left += l.refill(now)
	case b.resetAt != 0 && now.Mono >= b.resetAt && !l.concurrent && l.parts == nil:
		left = l.bound() - l.live
	default:
		left += l.own.freedOf(l.bound()-left-l.live, now.Mono)
	}
	if p := l.parts; p != nil { // parts stay charged, however long the account refills
		left = min(left, max(0, l.bound()-l.live-p.pool.Size())) + p.pool.Free()
	}
	q.Remaining = min(max(0, left+l.live-l.debt), l.bound())
	if l.paced {
		q.Remaining = min(q.Remaining, l.pacer.available(&l.limit, now.Mono, 0))
		if q.Remaining < l.limit.Burst {
			q.ResetAt = after(now.Mono, l.limit.RefillTime(l.limit.Burst-q.Remaining))
		}
		return q
	}
	q.ResetAt = l.resetAt(now, q.Remaining, h.request.rtt.Smoothed)
	if p := l.parts; p != nil && p.pool.Free() < p.pool.Size() {
		q.ResetAt = max(q.ResetAt, min(p.pool.AllFreeAt(), after(now.Mono, l.limit.Memory())))
	}
	return q
}

// refill returns what a token bucket has gained since the last response. A bucket is full when the
// account and the holder together have its burst, and gains nothing then. So refill must be called
// before each spend, or later refills would hide that spend.
func (l *limitState) refill(now Reading) budget.Credits {
	b, amount, per := &l.balance, uint64(max(1, l.limit.Amount)), uint64(max(1, l.limit.Per))
	gained := mulDiv(uint64(max(0, elapsed(b.at, now.Mono))), amount, per)
	room := min(max(0, l.bound()-l.live+l.debt-max(0, b.left)), budget.MaxAmount)
	if gained < uint64(room) {
		return budget.Credits(gained)
	}
	b.at = max(b.at, now.Mono-int64(mulDiv(uint64(room), per, amount))-1) // rounded up
	return room
}

// resetAt returns Quota.ResetAt. The coordinator counts leased credits until their lease ends, but
// the holder knows that it has spent them by now.
func (l *limitState) resetAt(now Reading, remaining budget.Credits, rtt time.Duration) int64 {
	told := after(l.balance.resetAt, rtt)
	switch {
	case l.limit.Refills() && remaining < l.bound():
		missing := l.bound() - remaining
		if !l.balance.known || l.balance.inferred || l.parts != nil || l.debt > 0 {
			return after(now.Mono, l.limit.RefillTime(missing))
		}
		return after(l.balance.at, l.limit.RefillTime(l.refill(now)+missing))
	case l.limit.Refills() || l.concurrent || l.balance.resetAt == 0 || told <= now.Mono:
		return 0
	case l.limit.TrailingWindows() > 0:
		return min(told, after(now.Mono, l.limit.Memory()))
	}
	return told
}
