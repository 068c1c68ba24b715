package fsm

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// ReservationID is the hash of a reservation's id. The id itself, which lets its bearer settle the
// reservation, is in no entry, snapshot, result or trace.
type ReservationID [16]byte

// ReservationState says what has become of a reservation.
type ReservationState uint8

// The states of a reservation. It leaves ReservationOpen once, and for good. Only a hold that has
// expired can still be settled or cancelled.
const (
	ReservationOpen      ReservationState = iota
	ReservationSettled                    // its holder has said what was used
	ReservationCancelled                  // its holder has said that nothing was
	ReservationExpired                    // nobody did in its lifetime: all of it counts as used
)

// ReservationStatus is a reservation at an instant.
type ReservationStatus struct {
	State ReservationState `cbor:"1,keyasint,omitempty"`
	// Begin is for how long, from now on, what it is for may begin. Left is the rest of its lifetime.
	// Both are 0 when they are over.
	Begin time.Duration `cbor:"2,keyasint,omitempty"`
	Left  time.Duration `cbor:"3,keyasint,omitempty"`
	Seq   uint64        `cbor:"5,keyasint,omitempty"` // of the Reserve that was charged
	// Used is what was used, once that is known.
	Used []Cost `cbor:"4,keyasint,omitempty"`
	// Shadowed says that a shadow limit would have denied it.
	Shadowed bool `cbor:"6,keyasint,omitempty"`

	// Budget and Cost are what was reserved. They follow from the state, so the digest does without.
	Budget string `cbor:"-"`
	Cost   []Cost `cbor:"-"`
}

// Bounds of what the log remembers of reservations.
const (
	// MaxReservations bounds the reservations that are open, or closed and remembered. The closed ones
	// make room if need be, the oldest first. A budget may have as many open ones as it leaves free.
	MaxReservations = 500_000
	// ReservationMemory is how long a reservation is remembered once it is closed, so that a retry
	// finds what the first attempt did. A retry after that is answered CodeUnknownReservation.
	ReservationMemory = 10 * time.Minute
	// namedHoldMemory is that time for a named hold. It is shorter, since any request may have one.
	namedHoldMemory = 2 * time.Minute
	// expiredHoldMemory is that time for an expired hold, whose settlement an outage may delay.
	expiredHoldMemory = 24 * time.Hour
)

// reservation is a reservation that the log holds. Its exported fields are in snapshots, and never
// change once it is in the table, since a snapshot may be reading them: another reservation takes
// its place.
type reservation struct {
	ID ReservationID `cbor:"1,keyasint"`
	// Session is its serial number. To the books and to a trace it is a session with one request.
	Session lease.SessionID  `cbor:"2,keyasint"`
	Asked   Reserve          `cbor:"3,keyasint"`
	State   ReservationState `cbor:"4,keyasint,omitempty"`
	// Due is when its lifetime is over and, once it is closed, when it is forgotten.
	Due budget.Instant `cbor:"5,keyasint"`
	// Begin is until when what it is for may begin: when the first of its leases ends.
	Begin budget.Instant `cbor:"6,keyasint,omitempty"`
	// Leases are what it is charged, and Draws the weights by which each of them was. Draws is nil if
	// nothing is weighed. Both are empty once it is closed, unless it awaitsSettlement, and Used is
	// set. A limit of which it reserved 0 has a placeholder: see reserve_zero.go.
	Leases []ledger.Lease    `cbor:"7,keyasint,omitempty"`
	Draws  [][]budget.Weight `cbor:"8,keyasint,omitempty"`
	Used   []Cost            `cbor:"9,keyasint,omitempty"`
	// Metered is what it has added to the usage history. It is empty if Leases is.
	Metered []meteredCost `cbor:"10,keyasint,omitempty"`
	// Shadowed says that a shadow limit would have denied it, so that it has no lease of any.
	Shadowed bool `cbor:"11,keyasint,omitempty"`
	// Held says that an item of a batch has made it: see decide_holds.go.
	Held bool `cbor:"12,keyasint,omitempty"`
	// Named and Nonce are those of the direct.Hold of its latest item.
	Named bool   `cbor:"13,keyasint,omitempty"`
	Nonce uint64 `cbor:"14,keyasint,omitempty"`
	// IsRecord says that it stands for the latest direct.Record of an ID, whose Seq Asked has.
	IsRecord bool `cbor:"15,keyasint,omitempty"`

	heapIndex int // in reservations.open or closed
	listIndex int // in reservations.list
}

// Before orders reservations by when they are due, and then by age.
func (r *reservation) Before(q *reservation) bool {
	return r.Due < q.Due || r.Due == q.Due && r.Session < q.Session
}

func (r *reservation) SetHeapIndex(i int) { r.heapIndex = i }

// awaitsSettlement reports whether r is a hold that has expired, and can still be settled once.
func (r *reservation) awaitsSettlement() bool { return r.Held && r.State == ReservationExpired }

// same reports whether another command asks for the same reservation, perhaps later.
// Whether a command gets placeholder labels depends on the modes, which may change before a retry.
func (c *Reserve) same(d *Reserve, ignorePlaceholders bool) bool {
	sameKey := c.Whom.Key == d.Whom.Key && slices.Equal(c.Whom.Labels, d.Whom.Labels) ||
		ignorePlaceholders && slices.Equal(c.Whom.givenLabels(), d.Whom.givenLabels())
	return sameKey && c.Whom.Budget == d.Whom.Budget && c.Whom.Priority == d.Whom.Priority &&
		slices.Equal(c.Cost, d.Cost) && c.Lifetime == d.Lifetime
}

// session returns the session that an open reservation is to the books. The caller may change it.
func (r *reservation) session() *session {
	whom := r.Asked.Whom
	ss := &session{ID: r.Session, Budget: whom.Budget, Key: whom.Key, Labels: whom.Labels,
		Priority: whom.Priority, Client: whom.Client, reserves: true,
		Leases: slices.DeleteFunc(slices.Clone(r.Leases), isPlaceholder)}
	if key, only := whom.Labels.Key(); only {
		ss.Key, ss.Labels = key, nil
	}
	for _, h := range ss.Leases {
		m := limitRecord{Limit: h.Limit, Window: h.Window, Deadline: h.Deadline}
		if !h.Timed() && h.Until == 0 {
			m.Charged = h.Amount
		}
		ss.Asked = append(ss.Asked, m)
	}
	return ss
}

// draws returns the weights by which lease i was charged, which is of limit l.
func (r *reservation) draws(i int, l *ledger.Limit) []budget.Weight {
	if r.Draws == nil {
		return unweighed(l.Spec().Metric)
	}
	return r.Draws[i]
}

func (r *reservation) status(t budget.Instant) *ReservationStatus {
	st := &ReservationStatus{State: r.State, Seq: r.Asked.Seq, Used: r.Used, Shadowed: r.Shadowed,
		Budget: r.Asked.Whom.Budget, Cost: r.Asked.Cost}
	if r.State == ReservationOpen {
		st.Begin, st.Left = max(0, r.Begin.Sub(t)), r.Due.Sub(t)
	}
	return st
}

// reservations is the table of them.
type reservations struct {
	byID         map[ReservationID]*reservation
	list         cow.List[*reservation] // the same ones in any order, for snapshots
	open, closed cow.Heap[*reservation]
	ofBudget     map[string]int // counts the open ones
	records      int            // counts those with IsRecord
	unsettled    uint64         // see Counts.Unsettled
}

func newReservations() reservations {
	return reservations{byID: map[ReservationID]*reservation{}, ofBudget: map[string]int{}}
}

func (t *reservations) add(r *reservation) {
	t.byID[r.ID] = r
	r.listIndex = t.list.Len()
	t.list.Push(r)
	if r.IsRecord {
		t.records++
	}
	if r.State != ReservationOpen {
		t.closed.Push(r)
		return
	}
	t.open.Push(r)
	t.ofBudget[r.Asked.Whom.Budget]++
}

func (t *reservations) remove(r *reservation) {
	delete(t.byID, r.ID)
	if r.IsRecord {
		t.records--
	}
	if moved := t.list.Remove(r.listIndex); moved != nil {
		(*moved).listIndex = r.listIndex
	}
	if r.State != ReservationOpen {
		t.closed.Remove(r.heapIndex)
		return
	}
	t.open.Remove(r.heapIndex)
	name := r.Asked.Whom.Budget
	if t.ofBudget[name]--; t.ofBudget[name] == 0 {
		delete(t.ofBudget, name)
	}
}

// refuse refuses another reservation of a budget if there are too many open ones. Those that it
// replaces, which may be nil, do not count.
func (t *reservations) refuse(
	name string, most int, replaced ...*reservation,
) (refused Result, is bool) {
	own, open := t.ofBudget[name], len(t.open)
	for _, old := range replaced {
		if old == nil {
			continue
		}
		if open--; old.Asked.Whom.Budget == name {
			own--
		}
	}
	switch {
	case open >= most:
		return tableFull("reservations", most), true
	case !HasRoom(own, 1, open, most):
		return Result{Code: CodeFull, Detail: fmt.Sprintf("reservations: budget %q has %d open ones, "+
			"and may have no more than are free of %d", name, own, most)}, true
	}
	return Result{}, false
}

// makeRoom forgets the oldest closed reservation if the table is full. Not all of them are open.
func (t *reservations) makeRoom(most int) {
	if len(t.byID) >= most {
		t.remove(t.closed[0])
	}
}

// reservation returns the one with an id as it is at T, or nil.
func (s *State) reservation(id ReservationID) *reservation {
	r := s.reservations.byID[id]
	switch {
	case r == nil || r.Due > s.t:
		return r
	case r.State == ReservationOpen:
		s.expireReservation(r)
		return s.reservations.byID[id]
	}
	s.reservations.remove(r)
	return nil
}

// Reservation returns the reservation with an id, as a command would find it that took effect at
// now, or at T if that is later.
func (s *State) Reservation(id ReservationID, now budget.Instant) (ReservationStatus, bool) {
	now = max(now, s.t)
	r := s.reservations.byID[id]
	switch {
	case r == nil || r.State != ReservationOpen && r.Due <= now:
		return ReservationStatus{}, false
	case r.Due <= now:
		over := *r
		over.State, over.Used = ReservationExpired, r.Asked.Cost
		r = &over
	}
	return *r.status(now), true
}

// expireReservations closes the reservations whose lifetime is over, and forgets those that were
// closed long ago. If there are very many, it leaves the rest to the next entries. Whoever asks for
// one of them finds it as if it had been its turn.
func (s *State) expireReservations() {
	for range s.bounds.expired {
		switch t := &s.reservations; {
		case len(t.open) > 0 && t.open[0].Due <= s.t:
			s.expireReservation(t.open[0])
		case len(t.closed) > 0 && t.closed[0].Due <= s.t:
			t.remove(t.closed[0])
		default:
			return
		}
	}
}

func (s *State) expireReservation(r *reservation) {
	s.reservations.unsettled++
	s.closeReservation(r, r.session(), ReservationExpired, r.Asked.Cost)
}

// closeReservation ends a reservation, which the session stands for. What its leases still hold
// counts as spent.
func (s *State) closeReservation(
	r *reservation, ss *session, state ReservationState, used []Cost,
) *reservation {
	for _, h := range ss.Leases {
		s.ledger.WriteOff(h)
	}
	s.emitSessionEnd(ss, state != ReservationExpired)
	return s.recordOutcome(r, state, used)
}

// recordOutcome corrects the usage history, and replaces a reservation with its closed form.
func (s *State) recordOutcome(r *reservation, state ReservationState, used []Cost) *reservation {
	r.meterSettlement(&s.usage, used)
	s.reservations.remove(r)
	closed := &reservation{ID: r.ID, Session: r.Session, Asked: r.Asked, State: state, Used: used,
		Due: s.t.Add(ReservationMemory), Shadowed: r.Shadowed}
	if r.Named {
		closed.Named, closed.Due = true, s.t.Add(namedHoldMemory)
	}
	if r.Held && state == ReservationExpired { // a running client settles every hold
		s.markHoldUncertain(r, 1)
		// A full table would evict the entries that deduplicate retries first, as they are due earlier.
		if len(s.reservations.byID) < s.bounds.reservations/2 &&
			slices.ContainsFunc(r.Leases, func(l ledger.Lease) bool { return l.Until == 0 }) {
			closed.Held, closed.Due = true, s.t.Add(expiredHoldMemory)
			closed.Leases, closed.Draws, closed.Metered = r.Leases, r.Draws, r.Metered
			closed.Nonce = r.Nonce
		}
	}
	if !r.Held || r.Named || closed.Held {
		s.reservations.add(closed)
	}
	return closed
}

// holders ranges over the sessions, and those that open reservations and holds are to the books.
func (s *State) holders() iter.Seq[*session] {
	return func(yield func(*session) bool) {
		for _, ss := range s.sessions {
			if !yield(ss) {
				return
			}
		}
		for _, r := range s.reservations.open {
			if !yield(r.session()) {
				return
			}
		}
		for h := range s.holds.All() {
			if h.Session != 0 && !yield(sessionOfHold(h)) {
				return
			}
		}
	}
}

// namesOf returns the names in a set, in order.
func namesOf(set map[string]bool) string {
	return strings.Join(slices.Sorted(maps.Keys(set)), ", ")
}

// reservationsOK: the table agrees with itself, is within its bounds, and a reservation is charged
// exactly while it is open.
func reservationsOK(s *State) error {
	t := &s.reservations
	open := map[string]int{}
	for r := range t.list.All() {
		ok := t.byID[r.ID] == r && r.Session >= 1 && r.Session <= s.last.Session &&
			r.Asked.invalidReason() == "" && r.State <= ReservationExpired
		if r.State == ReservationOpen {
			open[r.Asked.Whom.Budget]++
			ok = ok && r.Used == nil && (r.Draws == nil || len(r.Draws) == len(r.Leases))
		} else if r.awaitsSettlement() {
			ok = ok && (r.Draws == nil || len(r.Draws) == len(r.Leases))
		} else {
			ok = ok && r.Used != nil && r.Leases == nil && r.Draws == nil && r.Begin == 0 &&
				(r.IsRecord || r.Due.Sub(s.t) <= ReservationMemory)
		}
		if !ok {
			return fmt.Errorf("reservation %d at T %d: %+v", r.Session, s.t, *r)
		}
	}
	if len(t.byID) != t.list.Len() || len(t.open)+len(t.closed) != t.list.Len() ||
		t.list.Len() > s.bounds.reservations || !maps.Equal(open, t.ofBudget) {
		return fmt.Errorf("%d reservations are listed, %d filed, %d open and %d closed",
			t.list.Len(), len(t.byID), len(t.open), len(t.closed))
	}
	return nil
}
