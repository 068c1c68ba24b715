package demand

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/shadow"
)

const (
	// reorderWindow is how long requests wait for earlier ones of other clients. It covers a failover.
	// maxPending shortens it for a busy account with a short period.
	reorderWindow = 30 * time.Second
	maxPending    = 2048
	// bucketMargin adds 2 % to the peak of a token bucket, because the client and the table may each
	// move a request by one shadow.Resolution.
	bucketMargin = 50

	// These estimates of memory are the same on every platform.
	accountBytes, arrivalBytes, chargeBytes = 224, 24, 16
)

// Key identifies one account of one limit.
type Key struct {
	Budget string         `cbor:"1,keyasint"`
	Limit  shadow.LimitID `cbor:"2,keyasint"`
	Key    string         `cbor:"3,keyasint,omitempty"`
}

// Limit is a limit as it applies to an account.
type Limit struct {
	budget.Limit
	// Start and End bound the current fixed window, in wall time.
	Start, End budget.Instant
}

// Peak is the smallest amount that admits all requests of the hour that contains At.
type Peak struct {
	At     budget.Instant
	Amount budget.Credits
}

type account struct {
	Key Key `cbor:"1,keyasint"`
	// Settled has the requests whose order is final. Pending has the later ones, sorted by At.
	Settled tracker        `cbor:"2,keyasint"`
	Pending []arrival      `cbor:"3,keyasint,omitempty"`
	Expires budget.Instant `cbor:"4,keyasint"` // in cluster time
}

// arrival is a cost that counts from At to Until.
type arrival struct {
	At    budget.Instant `cbor:"1,keyasint"`
	Until budget.Instant `cbor:"2,keyasint"`
	Cost  budget.Credits `cbor:"3,keyasint"`
}

// tracker is an impact.Demand whose peak starts anew in each hour.
type tracker struct {
	Demand impact.Demand  `cbor:"1,keyasint"`
	At     budget.Instant `cbor:"2,keyasint,omitempty"` // of the latest arrival
}

// Add merges a reporter's samples into an account, and returns the peaks of the hours that they
// affect. Origin is from Accept. Complete is false if a sample came too late, or found no room.
func (t *Table) Add(
	key Key, l *Limit, samples []shadow.Sample, origin, now budget.Instant,
) (peaks []Peak, complete bool) {
	a := account{Key: key}
	if old := t.accounts[key]; old != nil {
		a = *old
		a.Settled, a.Pending = old.Settled.clone(), slices.Clone(old.Pending)
	}
	resolution, added := budget.Instant(shadow.Resolution(&l.Limit)), 0
	for _, s := range samples {
		at := max(a.Settled.At, origin.Add(s.First.Duration()))
		if until := l.countsUntil(origin.Add(s.Last.Duration())); until > at {
			a.insert(arrival{at, until, s.Cost}, resolution, l.Refills() || l.FirstHit)
			added++
		}
	}
	if added == 0 {
		return nil, len(samples) == 0
	}
	last, settled := a.Pending[len(a.Pending)-1], max(0, len(a.Pending)-maxPending)
	for last.At.Sub(a.Pending[settled].At) > reorderWindow {
		settled++
	}
	peaks = a.Settled.add(nil, l.Limit, a.Pending[:settled])
	a.Pending = slices.Clone(a.Pending[settled:])
	provisional := a.Settled.clone()
	peaks = provisional.add(peaks, l.Limit, a.Pending)
	a.Expires = max(a.Expires, now.Add(last.Until.Sub(last.At)+reorderWindow))
	return peaks, t.putAccount(&a) && added == len(samples)
}

// DropFuture drops an account that has requests more than an hour after a wall time, and reports
// whether it did. The wall clock has gone back then, and all new samples would come too late.
func (t *Table) DropFuture(key Key, wall budget.Instant) bool {
	a := t.accounts[key]
	if a == nil || !slices.ContainsFunc(a.Pending,
		func(p arrival) bool { return p.At.Sub(wall) > time.Hour }) {
		return false
	}
	t.bytes -= a.size()
	delete(t.accounts, key)
	return true
}

// countsUntil returns when a request at t stops counting against the limit.
func (l *Limit) countsUntil(t budget.Instant) budget.Instant {
	switch per := budget.Instant(l.Per); {
	case l.Refills():
		return t.Add(l.Memory())
	case l.FirstHit: // at the latest
		return t + per
	case l.Kind == budget.KindSliding:
		return l.RoundExpiry(t + 1).Add(l.Memory())
	case t < l.Start:
		return l.Start - (l.Start-1-t)/per*per
	case t >= l.End:
		return l.End + ((t-l.End)/per+1)*per
	}
	return l.End
}

// insert adds an arrival to Pending. It merges arrivals of the same interval and, unless anyWindow
// is set, of the same window.
func (a *account) insert(next arrival, resolution budget.Instant, anyWindow bool) {
	i, _ := slices.BinarySearchFunc(a.Pending, next.At,
		func(p arrival, at budget.Instant) int { return cmp.Compare(p.At, at) })
	for j := max(0, i-1); j <= min(i, len(a.Pending)-1); j++ {
		p := &a.Pending[j]
		if p.At/resolution == next.At/resolution && (anyWindow || p.Until == next.Until) {
			*p = arrival{min(p.At, next.At), max(p.Until, next.Until),
				min(p.Cost+next.Cost, budget.MaxAmount+1)}
			return
		}
	}
	a.Pending = slices.Insert(a.Pending, i, next)
}

// size returns the estimated memory of an account, which may be nil.
func (a *account) size() int {
	if a == nil {
		return 0
	}
	return accountBytes + len(a.Key.Key) + len(a.Pending)*arrivalBytes +
		len(a.Settled.Demand.Charges.List)*chargeBytes
}

func (t *tracker) clone() tracker {
	c := *t
	c.Demand.Charges.List = slices.Clone(t.Demand.Charges.List)
	return c
}

// add records sorted arrivals, and extends peaks to one entry for each of their hours.
func (t *tracker) add(peaks []Peak, l budget.Limit, arrivals []arrival) []Peak {
	const hour = budget.Instant(time.Hour)
	bucket := l.Refills()
	if !bucket {
		l.Kind = budget.KindWindow // so that Demand takes the end from the arrival
	}
	for _, a := range arrivals {
		newHour := a.At/hour != t.At/hour
		switch {
		case newHour && t.Demand.Peak > budget.MaxAmount: // its totals could overflow
			t.Demand = impact.Demand{}
		case newHour:
			t.Demand.Peak = 0
		}
		if newHour || len(peaks) == 0 {
			peaks = append(peaks, Peak{At: a.At})
		}
		t.At = a.At
		t.Demand.Add(&l, a.At, a.Until, a.Cost)
		amount := t.Demand.Peak
		if bucket {
			amount += amount / bucketMargin
		}
		peaks[len(peaks)-1].Amount = amount
	}
	return peaks
}
