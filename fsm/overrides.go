package fsm

import (
	"cmp"
	"container/heap"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// override is a SetLimit in force.
type override struct {
	limit *limit
	// key is whose amount it is. With the empty key, the override holds for all that have none of
	// their own, and put is what the budget says of the limit.
	key string
	put budget.Limit
	// amount and burst are in force instead of the budget's. burst is 0 unless the limit is a bucket.
	// With an amount of 0 the limit is blocked, and has the budget's amount and burst.
	amount, burst budget.Credits
	// until is when the override ends by itself. It is 0 if it lasts until it is cleared. Otherwise
	// the override is in State.expiring, at heapIndex.
	until     budget.Instant
	heapIndex int
}

// forKey returns the limit as it is for a key. Whatever is granted to the key is bounded by this.
func (l *limit) forKey(key string) budget.Limit {
	if key != "" {
		if o := l.overrides[key]; o != nil {
			return o.on(l.Limit)
		}
	}
	return l.Limit
}

// on returns a limit as the override has it.
func (o *override) on(l budget.Limit) budget.Limit {
	if l.Blocked = o.amount == 0; !l.Blocked {
		l.Amount, l.Burst = o.amount, o.burst
	}
	return l
}

// asPut returns the limit as the budget says, without an override for everybody.
func (l *limit) asPut() budget.Limit { return asPut(l.Limit, l.overrides) }

func asPut(l budget.Limit, overrides map[string]*override) budget.Limit {
	if o := overrides[""]; o != nil {
		return o.put
	}
	return l
}

// countOverrides returns the number of overrides of all limits.
func (p *policy) countOverrides() (n int) {
	for _, l := range p.states {
		n += len(l.overrides)
	}
	return n
}

// expireOverrides ends the overrides whose time is over. It comes before the commands of the entry,
// so none of them is decided by an override that has ended.
func (s *State) expireOverrides() {
	for len(s.expiring) > 0 && s.expiring[0].until <= s.t {
		o := s.expiring[0]
		p := s.budgets[o.limit.budget]
		s.endOverride(p, slices.Index(p.states, o.limit), o)
	}
}

// NextExpiry returns when the next override ends by itself, or 0 if none does. The first entry from
// then on ends it.
func (s *State) NextExpiry() budget.Instant {
	if len(s.expiring) == 0 {
		return 0
	}
	return s.expiring[0].until
}

// endOverride ends an override of limit i of a budget, which is in force again as it was put.
func (s *State) endOverride(p *policy, i int, o *override) {
	s.removeOverride(o)
	if o.key == "" {
		s.changeLimit(o.limit, o.put, o.expiresAt(), 0)
		p.syncLimit(i)
	} else {
		s.emitChange(o.limit, o.key, 0, 0)
	}
	s.reviseKey(p, o.key)
}

// addOverride adds an override to its limit, and to State.expiring if it ends by itself.
func (s *State) addOverride(o *override) {
	o.limit.ownOverrides()
	if o.limit.overrides == nil {
		o.limit.overrides = map[string]*override{}
	}
	o.limit.overrides[o.key] = o
	if o.until != 0 {
		heap.Push(&s.expiring, o)
	}
}

// removeOverride reverses addOverride. It does nothing if o is nil.
func (s *State) removeOverride(o *override) {
	if o == nil {
		return
	}
	o.limit.ownOverrides()
	delete(o.limit.overrides, o.key)
	if len(o.limit.overrides) == 0 {
		o.limit.overrides = nil
	}
	if o.until != 0 {
		heap.Remove(&s.expiring, o.heapIndex)
	}
}

// ownOverrides prepares the map of overrides for a change: a snapshot may be reading the old one.
func (l *limit) ownOverrides() {
	if l.overridesShared {
		l.overrides, l.overridesShared = maps.Clone(l.overrides), false
	}
}

// expiresAt returns when the override ends by itself, or 0 if it does not or is nil.
func (o *override) expiresAt() budget.Instant {
	if o == nil {
		return 0
	}
	return o.until
}

// expired reports whether the override has ended by t.
func (o *override) expired(t budget.Instant) bool { return o.until != 0 && o.until <= t }

// before orders overrides by the instant at which they end, then by the age of their limit, and
// then by key.
func (o *override) before(p *override) bool {
	return cmp.Or(cmp.Compare(o.until, p.until), cmp.Compare(o.limit.serial, p.limit.serial),
		cmp.Compare(o.key, p.key)) < 0
}

func (o *override) setHeapIndex(i int) { o.heapIndex = i }

// hasExpired reports whether an override of the limit has ended by t.
func (l *limit) hasExpired(t budget.Instant) bool {
	for _, o := range l.overrides {
		if o.expired(t) {
			return true
		}
	}
	return false
}

// withoutExpired returns a copy of the limit without the overrides that have ended by t, as the
// first entry at t will find it.
func (l *limit) withoutExpired(t budget.Instant) *limit {
	rest := *l
	rest.overrides = maps.Clone(l.overrides)
	maps.DeleteFunc(rest.overrides, func(_ string, o *override) bool { return o.expired(t) })
	if o := l.overrides[""]; o != nil && o.expired(t) {
		rest.change(o.put, t)
	}
	return &rest
}

// overrideItem is an override in a snapshot.
type overrideItem struct {
	Key    string         `cbor:"1,keyasint,omitempty"`
	Amount budget.Credits `cbor:"2,keyasint"`
	Burst  budget.Credits `cbor:"3,keyasint,omitempty"`
	Until  budget.Instant `cbor:"4,keyasint,omitempty"`
}

// overrideItems returns the overrides of a limit by key.
func overrideItems(overrides map[string]*override) (items []overrideItem) {
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		o := overrides[key]
		items = append(items, overrideItem{key, o.amount, o.burst, o.until})
	}
	return items
}

// readOverrides restores the overrides of a limit, which is as it was put.
func (s *State) readOverrides(l *limit, items []overrideItem) error {
	put := l.Limit
	for _, item := range items {
		o := &override{limit: l, key: item.Key, put: put, amount: item.Amount, burst: item.Burst,
			until: item.Until}
		if l.overrides[o.key] != nil {
			return fmt.Errorf("limit %d has two overrides for key %q", l.serial, o.key)
		}
		if o.key == "" {
			l.Limit = o.on(l.Limit)
			if err := l.Validate(); err != nil {
				return err // before anything is divided by the burst
			}
		}
		s.addOverride(o)
	}
	return nil
}

// overridesInOrder: what an override says is in force, for as long as the override lasts, and no
// limit has another amount than its budget for any other reason.
func overridesInOrder(s *State) error {
	timed := 0
	for name, p := range s.budgets {
		if n := p.countOverrides(); n > MaxOverrides {
			return fmt.Errorf("budget %q has %d overrides", name, n)
		}
		if err := p.asPut().Validate(); err != nil {
			return err
		}
		for _, l := range p.states {
			for key, o := range l.overrides {
				in := l.forKey(key)
				want := l.Limit
				if key == "" {
					want = o.put
				}
				want = o.on(want)
				if o.limit != l || o.key != key || key != "" && !p.Keyed || in != want ||
					in.Validate() != nil || key != "" && l.Refills() && o.amount > 0 {
					return fmt.Errorf("limit %d is %+v for key %q, and overridden by %+v",
						l.serial, in, key, *o)
				}
				if o.until != 0 {
					timed++
				}
				if o.until != 0 && (o.until <= s.t || o.until.Sub(s.t) > MaxFor ||
					o.heapIndex >= len(s.expiring) || s.expiring[o.heapIndex] != o) {
					return fmt.Errorf("limit %d is overridden for key %q until %d, T is %d",
						l.serial, key, o.until, s.t)
				}
			}
		}
	}
	if timed != len(s.expiring) {
		return fmt.Errorf("%d overrides are for a time, and %d are to lapse", timed, len(s.expiring))
	}
	return nil
}
