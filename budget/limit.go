package budget

import (
	"cmp"
	"strconv"
	"time"
)

// Limit is one rate limit of a budget: at most Amount credits of Metric per Per, enforced by the
// algorithm that Kind selects.
//
// Within a budget, a limit is identified by its ID. A limit keeps its accounts when its amount or
// burst changes. Any other change replaces it with a new limit: see Same.
type Limit struct {
	// Metric names what is counted, such as "requests" or "tokens".
	Metric string `json:"metric" cbor:"1,keyasint"`
	// Kind is KindWindow, KindSliding, KindBucket or KindSlots. The default is KindWindow.
	Kind Kind `json:"kind" cbor:"2,keyasint"`
	// Amount is the number of credits per period: 1..MaxAmount. To allow none, set Blocked.
	Amount Credits `json:"amount" cbor:"3,keyasint"`
	// Per is the period: MinPer..MaxPer.
	Per time.Duration `json:"per" cbor:"4,keyasint"`
	// Slots is the number of sub-windows into which a sliding window divides its period: 1..MaxSlots.
	// It is 0 for the other kinds.
	Slots int `json:"slots,omitempty" cbor:"5,keyasint,omitempty"`
	// Burst is the capacity of a token bucket: 1..MaxAmount. It is 0 for the other kinds. See Paced
	// for small bursts.
	Burst Credits `json:"burst,omitempty" cbor:"6,keyasint,omitempty"`
	// Lease is the span of a bucket's windows. Leave it 0: the cluster chooses it with Adopt. It stays
	// 0 for the other kinds.
	Lease time.Duration `json:"-" cbor:"7,keyasint,omitempty"`
	// Align makes a fixed window start on a calendar minute, day or month in the time zone named by
	// Zone. Per is then the nominal window length. If Align is empty, windows are consecutive
	// intervals of cluster time.
	Align Align  `json:"align,omitempty" cbor:"8,keyasint,omitempty"`
	Zone  string `json:"zone,omitempty" cbor:"9,keyasint,omitempty"`
	// Blocked means that nothing is granted, regardless of the amount. Budget files express it as an
	// amount of 0, and a client that puts a budget can do the same. Accounts keep following the
	// previous amount, which takes effect again only when the limit is unblocked.
	Blocked bool `json:"blocked,omitempty" cbor:"10,keyasint,omitempty"`
	// KeyBlocked is set with Blocked when the cluster reports a limit for a key that is blocked,
	// or has an override of 0. Shadow mode enforces that. A definition ignores the field.
	KeyBlocked bool `json:"-" cbor:"-"`
	// FirstHit starts each key's fixed window at its first request, like a counter with a TTL. A reset
	// ends the window. It excludes Align.
	FirstHit bool `json:"first_hit,omitempty" cbor:"11,keyasint,omitempty"`
}

// ZeroBlocks returns l with an amount of 0 interpreted as blocked.
func (l Limit) ZeroBlocks() Limit {
	l.Blocked = l.Blocked || l.Amount == 0
	return l
}

// Same reports whether l and m are the same limit, perhaps blocked or with another amount or burst.
func (l Limit) Same(m Limit) bool {
	return l.Align == m.Align && l.Zone == m.Zone &&
		l.Metric == m.Metric && l.Kind == m.Kind && l.Per == m.Per && l.Slots == m.Slots &&
		l.Lease == m.Lease && l.FirstHit == m.FirstHit
}

// canonical returns l with every field filled in that was left out.
func (l Limit) canonical() Limit {
	l.Kind, l.KeyBlocked = cmp.Or(l.Kind, KindWindow), false
	row := l.row()
	if row.aligns {
		l = l.completeAlign()
	}
	if l.Blocked && l.Amount == 0 { // nobody uses it, so that any is right that the kind allows
		l.Amount = cmp.Or(l.Burst, MaxAmount)
		if row.concurrent {
			l.Amount = MaxSlotHolders
		}
	}
	return row.complete(l)
}

// Adopt returns l as it is when it replaces old. A token bucket keeps the span of old's windows if
// that span suits l, so that its accounts are preserved, and otherwise gets a new one. A blocked
// limit keeps old's amount and burst. Other limits are unchanged.
func (l Limit) Adopt(old Limit) Limit {
	if l.Blocked && l.Kind == old.Kind {
		l.Amount, l.Burst = old.Amount, old.Burst
	}
	return l.row().adopt(l, old)
}

// Resized returns the limit with a new amount and, if it refills, a new burst. A burst of 0 selects
// one that takes as long to fill as put's. The error is a *FieldError, or several joined.
func (l Limit) Resized(put Limit, amount, burst Credits) (Limit, error) {
	l.Amount, l.Blocked = amount, false
	if !l.Refills() {
		if burst != 0 {
			return l, &FieldError{Field: "burst", Value: strconv.FormatInt(int64(burst), 10),
				Allowed: "only with kind bucket"}
		}
		return l, l.Validate()
	}
	if l.Burst = burst; burst == 0 {
		l.Burst = put.ScaledBurst(amount)
	}
	free := l
	free.Lease = 0 // whether the windows still fit is the caller's to say
	return l, free.Validate()
}

// ScaledBurst returns the burst with which a token bucket of another amount takes as long to fill
// as l, rounded down, within 1..MaxAmount.
func (l Limit) ScaledBurst(amount Credits) Credits {
	return scale(l.Burst, int64(amount), int64(l.Amount))
}

// RefillPeriod returns the cluster time in which a token bucket refills its amount: its period and
// the margin for clock drift.
func (l Limit) RefillPeriod() time.Duration { return l.pace() }

// InForce returns the effective amount, as budget files express it: 0 if the limit is blocked.
func (l Limit) InForce() Credits {
	if l.Blocked {
		return 0
	}
	return l.Amount
}

// Bound returns the largest cost that the limit can admit: its amount, or a bucket's burst.
func (l Limit) Bound() Credits { return cmp.Or(l.Burst, l.Amount) }

// Refills reports whether credits are replenished over time, as in a token bucket. The caller must
// then keep the limit's earlier rates as Paces.
func (l Limit) Refills() bool { return l.row().refills }

// Concurrent reports whether the limit bounds what is in use at the same time, as slots do. An
// admission does not spend its credits then, but holds them until they are released, and a holder
// keeps its lease by heartbeats.
func (l Limit) Concurrent() bool { return l.row().concurrent }

// Independent reports whether each window of the limit stands alone: what was charged to it, or
// left over in it, means nothing for the windows after it. With FirstHit, that holds for
// the windows of an account, but not for those of the limit.
func (l Limit) Independent() bool { return l.Memory() == 0 && !l.FirstHit }

// Lasts reports whether an account of the limit outlives the window that it was last asked in. An
// account of the other limits belongs to one window.
func (l Limit) Lasts() bool {
	row := l.row()
	return row.refills || row.concurrent
}

// TrailingWindows returns how many windows before the current one still count against the amount,
// so that the caller adds their charges up. It is the number of slots of a sliding limit, and 0 for
// the other kinds.
func (l Limit) TrailingWindows() int { return l.Slots }

// Span returns the length of the windows that the limit's credits are leased in, in cluster time.
// The windows of an aligned limit are longer: its span is that of its leases, which are renewed
// within a window.
func (l Limit) Span() time.Duration { return span(&l) }

// Past returns how many windows after its own a charge is kept, because it still counts there or
// predicts the number of requesting sessions.
func (l Limit) Past() int { return l.row().past(l) }

// Memory returns for how long after the end of a window its charges count. A limit that replaces
// another one grants nothing for so long after the other's last lease.
func (l Limit) Memory() time.Duration { return memory(&l) }

// LongestLease returns the longest time that a lease of such a limit may last, whatever span its
// windows have: a bucket that was changed may have longer windows than a new one. It does not cover
// timed leases: see LongestTimedLease.
func (l Limit) LongestLease() time.Duration { return l.row().longestLease(l) }

// Until returns the expiry of a lease that is granted at t.
func (l Limit) Until(t Instant) Instant { return l.row().until(l, t) }

// WindowAt returns the window that t lies in. For an aligned limit, ask its Zone instead.
func (l Limit) WindowAt(t Instant) Window { return Window(int64(t) / int64(span(&l))) }

// End returns the first instant after window w.
func (l Limit) End(w Window) Instant { return Instant(int64(w+1) * int64(span(&l))) }

// paceMarginPPM is how much longer the periods of sliding limits and buckets are in cluster time,
// which may run that much fast. So their bounds hold for intervals of real time. The margin covers
// the default max_clock_drift. Under a larger drift the intervals are shorter by the difference.
const paceMarginPPM = 5_000

// pace returns the period of a sliding limit or of a bucket in cluster time.
func (l Limit) pace() time.Duration {
	const part = 1_000_000 / paceMarginPPM
	return l.Per + (l.Per+part-1)/part
}
