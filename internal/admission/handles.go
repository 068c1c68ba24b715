package admission

import (
	"crypto/rand"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
)

// Handle identifies a reservation or a slot. It is the ID of a durable reservation, or else a
// random secret that only the service that issued it knows.
type Handle string

// localPrefix starts every handle that is not the ID of a durable reservation.
const localPrefix = "local:"

func (h Handle) isLocal() bool { return strings.HasPrefix(string(h), localPrefix) }

// LogValue redacts the handle in logs.
func (Handle) LogValue() slog.Value { return slog.StringValue("secret") }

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

// expire gives up a resource whose holder has disappeared, and may have used all of it.
func (r resource) expire() {
	if r.reservation != nil {
		_ = r.reservation.Settle(nil) // it fails only if the reservation has ended already
	}
	r.release()
}

// holding is the state of one handle.
type holding struct {
	resource
	owner  string // the caller's name; empty if it is not authenticated
	budget string
	labels map[string]string
	entry  *cacheEntry // referenced while the handle is open, which prevents its eviction
	ttl    time.Duration

	// Guarded by the table's mu.
	expiresAt time.Time
	timer     *time.Timer
}

func (h *holding) quota() client.Quota { return h.entry.limiter(h.labels).Quota() }

// handleTable has the open handles, and expires them.
type handleTable struct {
	capacity, callerCapacity int

	mu      sync.Mutex
	open    map[Handle]*holding // nil once the table is closed
	claimed int                 // places of open handles and of requests in progress
	byOwner map[string]int      // claimed, by authenticated caller
}

func newHandleTable(c Config) *handleTable {
	return &handleTable{capacity: c.MaxHandles, callerCapacity: c.MaxCallerHandles,
		open: map[Handle]*holding{}, byOwner: map[string]int{}}
}

// claim takes a place in the table, which must be filled by add or returned by unclaim.
func (t *handleTable) claim(owner string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.claimed >= t.capacity {
		return errorf(client.ErrOverloaded, "the maximum of %d handles is open", t.capacity)
	}
	if t.byOwner[owner] >= t.callerCapacity {
		return errorf(client.ErrOverloaded, "client %q has its maximum of %d handles open",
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

// add registers held in a claimed place. If the table is closed, it releases held and fails.
func (t *handleTable) add(held *holding) (Handle, error) {
	h := Handle(localPrefix + rand.Text())
	t.mu.Lock()
	if t.open == nil {
		t.mu.Unlock()
		held.release()
		return "", errClosed
	}
	defer t.mu.Unlock()
	t.open[h] = held
	held.expiresAt = time.Now().Add(held.ttl)
	held.timer = time.AfterFunc(held.ttl, func() { t.expire(h) })
	return h, nil
}

// get returns the holding of an open handle, or nil.
func (t *handleTable) get(h Handle) *holding {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[h]
}

// renew restarts a handle's TTL, and reports whether the handle is open.
func (t *handleTable) renew(h Handle) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := t.open[h]
	if held == nil {
		return false
	}
	held.expiresAt = time.Now().Add(held.ttl)
	held.timer.Reset(held.ttl)
	return true
}

// remove closes a handle whose resource was settled or released. It is idempotent.
func (t *handleTable) remove(h Handle) {
	t.mu.Lock()
	held := t.open[h]
	if held != nil {
		t.removeLocked(h, held)
	}
	t.mu.Unlock()
	if held != nil {
		held.entry.release()
	}
}

func (t *handleTable) removeLocked(h Handle, held *holding) {
	delete(t.open, h)
	held.timer.Stop()
	t.unclaimLocked(held.owner)
}

// expire closes a handle, unless it was renewed just as its timer fired.
func (t *handleTable) expire(h Handle) {
	t.mu.Lock()
	held := t.open[h]
	if held == nil || time.Now().Before(held.expiresAt) {
		t.mu.Unlock()
		return
	}
	t.removeLocked(h, held)
	t.mu.Unlock()
	held.expire()
	held.entry.release()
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
	}
}
