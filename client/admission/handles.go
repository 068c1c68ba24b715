package admission

import (
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
)

// Handle identifies a reservation or a slot. It is the ID of a durable reservation, or else starts
// with "local:" and is known only to the service that issued it. The rest of a local handle is a
// random secret, or the ID that the caller chose.
type Handle string

// localPrefix starts every handle that is not the ID of a durable reservation.
const localPrefix = "local:"

func (h Handle) isLocal() bool { return strings.HasPrefix(string(h), localPrefix) }

// LogValue redacts the handle in logs.
func (Handle) LogValue() slog.Value { return slog.StringValue("secret") }

// handleKey is a handle's key in the table. An ID that a caller chose can be guessed, so it is
// valid only for that caller's client.
type handleKey struct {
	handle Handle
	named  bool   // the caller chose the ID
	owner  string // set only if named
}

// resource is what an admission holds: a reservation, a slot or nothing.
type resource struct {
	reservation *client.Reservation
	slot        *client.Slot
}

// release returns the resource unused.
func (r resource) release() {
	if r.reservation != nil {
		r.reservation.Cancel()
	}
	if r.slot != nil {
		r.slot.Release()
	}
}

// abandon releases a resource that its caller has not learned of, unless a retry has taken it over.
func (r resource) abandon() {
	r.reservation.Internal().Abandon()
	r.release()
}

// expire gives up a resource whose holder has disappeared, and may have used all of it.
func (r resource) expire() {
	if r.reservation != nil {
		r.reservation.Internal().Abandon()
		_ = r.reservation.Settle(nil) // it fails only if the reservation has ended already
	}
	r.release()
}

// lost returns a channel that is closed when the resource's slots are lost, or nil if it has none.
func (r resource) lost() <-chan struct{} {
	if r.reservation != nil {
		return r.reservation.Lost()
	}
	return r.slot.Lost()
}

// holding is the state of one handle.
type holding struct {
	resource
	key     handleKey
	owner   string // the caller's name; empty if it is not authenticated
	budget  string
	labels  map[string]string
	amount  budget.Credits
	entry   *cacheEntry // referenced while the handle is open, which prevents its eviction
	ttl     time.Duration
	request uint64        // of a named reservation: see hashRequest
	closed  chan struct{} // closed with the handle; nil unless a connection holds it

	shadowed, failedOpen bool
	onOutage             *client.OutagePolicy

	// closing serializes the calls that close the handle. It is locked before the table's mu.
	closing sync.Mutex

	// Guarded by the table's mu.
	expiresAt   time.Time
	timer       *time.Timer
	connections int // that hold the handle; more than one only after a retry
}

func (h *holding) quota() client.Quota {
	return h.entry.limiterFor(Request{Labels: h.labels, amount: h.amount}).Quota()
}

// decision returns the decision that gives the handle to its caller.
func (h *holding) decision(quota client.Quota, ttl time.Duration) Decision {
	d := Decision{Outcome: Allowed, Quota: quota, Handle: h.key.handle, TTL: ttl,
		Shadowed: h.shadowed, FailedOpen: h.failedOpen, OnOutage: h.onOutage}
	if h.closed != nil {
		d.Held, d.holding = true, h
	}
	return d
}

// handleTable has the open handles, and expires them.
type handleTable struct {
	capacity, callerCapacity int

	mu      sync.Mutex
	open    map[handleKey]*holding // nil once the table is closed
	claimed int                    // places of open handles and of requests in progress
	byOwner map[string]int         // claimed, by authenticated caller
	// pending has the named reservations whose request is in progress, and so at most one for
	// each request.
	pending    map[handleKey]*pendingReservation
	tombstones tombstones[ending]
}

func newHandleTable(c Config) *handleTable {
	return &handleTable{capacity: c.MaxHandles, callerCapacity: c.MaxCallerHandles,
		open: map[handleKey]*holding{}, byOwner: map[string]int{},
		pending: map[handleKey]*pendingReservation{}, tombstones: newTombstones[ending](maxTombstones)}
}

// OpenHandles returns the number of slots and local reservations that are open or being admitted.
func (s *Service) OpenHandles() int {
	s.handles.mu.Lock()
	defer s.handles.mu.Unlock()
	return s.handles.claimed
}

// claim takes a place in the table, which must be filled by add or returned by unclaim.
func (t *handleTable) claim(owner string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.claimed >= t.capacity {
		return errs.Errorf(client.ErrOverloaded, "the maximum of %d handles is open", t.capacity)
	}
	if t.byOwner[owner] >= t.callerCapacity {
		return errs.Errorf(client.ErrOverloaded, "client %q has its maximum of %d handles open",
			owner, t.callerCapacity)
	}
	t.claimed++
	if owner != "" {
		t.byOwner[owner]++
	}
	return nil
}

func (t *handleTable) unclaim(owner string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unclaimLocked(owner)
}

func (t *handleTable) unclaimLocked(owner string) {
	t.claimed--
	if t.byOwner[owner]--; t.byOwner[owner] <= 0 {
		delete(t.byOwner, owner)
	}
}

// add registers held in a claimed place. It fails if the table is closed, or if the caller has
// released the ID while the request was in progress.
func (t *handleTable) add(held *holding) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		return errs.ErrClosed
	}
	if p := t.pending[held.key]; p != nil && p.released {
		return errCanceled
	}
	t.open[held.key] = held
	held.expiresAt, held.connections = time.Now().Add(held.ttl), 1
	held.timer = time.AfterFunc(held.ttl, func() { t.expire(held) })
	return nil
}

// get returns the holding of an open handle, or nil.
func (t *handleTable) get(key handleKey) *holding {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[key]
}

// renew restarts a handle's TTL, and reports whether the handle is open.
func (t *handleTable) renew(held *holding) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[held.key] != held {
		return false
	}
	held.expiresAt = time.Now().Add(held.ttl)
	held.timer.Reset(held.ttl)
	return true
}

// expireWithin shortens the lifetime of an open handle.
func (t *handleTable) expireWithin(held *holding, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[held.key] == held && time.Until(held.expiresAt) > d {
		held.expiresAt = time.Now().Add(d)
		held.timer.Reset(d)
	}
}

// remove closes a handle, and reports whether it was open. The caller holds held.closing.
func (t *handleTable) remove(held *holding, end ending) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.removeLocked(held, end)
}

func (t *handleTable) removeLocked(held *holding, end ending) bool {
	if t.open[held.key] != held {
		return false
	}
	delete(t.open, held.key)
	held.timer.Stop()
	t.unclaimLocked(held.owner)
	if held.key.named {
		t.tombstones.add(held.key, end, time.Now())
	}
	if held.closed != nil {
		close(held.closed)
	}
	return true
}

// expire closes a handle, unless it was renewed just as its timer fired.
func (t *handleTable) expire(held *holding) {
	t.expireIf(held, func() bool { return !time.Now().Before(held.expiresAt) })
}

// expireNow closes a handle whose slot is lost.
func (t *handleTable) expireNow(held *holding) { t.expireIf(held, func() bool { return true }) }

// disconnect closes a handle once no connection holds it.
func (t *handleTable) disconnect(held *holding) {
	t.expireIf(held, func() bool {
		held.connections--
		return held.connections == 0
	})
}

// expireIf closes a handle and expires its resource if due, which runs under mu, returns true.
func (t *handleTable) expireIf(held *holding, due func() bool) {
	held.closing.Lock()
	defer held.closing.Unlock()
	t.mu.Lock()
	removed := due() && t.removeLocked(held, ending{state: expired})
	t.mu.Unlock()
	if removed {
		held.expire()
		held.entry.release()
	}
}

// close expires all handles.
func (t *handleTable) close() {
	t.mu.Lock()
	open := t.open
	t.open = nil
	t.mu.Unlock()
	for _, held := range open {
		held.timer.Stop()
		held.expire()
		if held.closed != nil {
			close(held.closed)
		}
	}
}
