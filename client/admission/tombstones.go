package admission

import (
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
)

const (
	// tombstoneTTL is how long the end of a named reservation is remembered. It covers the retries of
	// a request, and a request that its own cancellation has overtaken.
	tombstoneTTL = 2 * time.Minute
	// maxTombstones bounds their memory, at about 250 bytes each.
	maxTombstones = 65_536
)

// endState is how a handle was closed.
type endState uint8

const (
	settled endState = iota + 1
	canceled
	expired
	// canceledEarly is the state of an ID that was released before its reservation arrived.
	canceledEarly
)

// ending is how a handle was closed, or how a request wants to close it.
type ending struct {
	state endState
	usage uint64 // if settled: see hashMap
}

var (
	errSettled  = errs.Errorf(client.ErrSettled, "the reservation was already settled")
	errCanceled = errs.Errorf(client.ErrSettled, "the reservation was canceled")
	errExpired  = errs.Errorf(client.ErrExpired, "the reservation has expired, and counts as used")
)

// err returns the error for a request that needs the reservation to be open.
func (e ending) err() error {
	switch e.state {
	case settled:
		return errSettled
	case expired:
		return errExpired
	}
	return errCanceled
}

// tombstones remembers how named reservations or calls ended. When it is full, it drops the oldest
// entry of the client that has the most, so that one client cannot displace those of the others.
type tombstones[V any] struct {
	capacity int
	size     int
	byOwner  map[string]*simplelru.LRU[Handle, tombstone[V]] // none is empty
}

type tombstone[V any] struct {
	end V
	at  time.Time
}

func newTombstones[V any](capacity int) tombstones[V] {
	return tombstones[V]{capacity: capacity,
		byOwner: map[string]*simplelru.LRU[Handle, tombstone[V]]{}}
}

// get returns the ending of a key, if it was recorded at most tombstoneTTL ago.
func (t *tombstones[V]) get(key handleKey, now time.Time) (end V, ok bool) {
	for t.byOwner[key.owner] != nil {
		owned := t.byOwner[key.owner]
		if _, oldest, _ := owned.GetOldest(); now.Sub(oldest.at) <= tombstoneTTL {
			found, ok := owned.Peek(key.handle) // unlike Get, it keeps the entries in order of age
			return found.end, ok
		}
		t.dropOldest(key.owner)
	}
	return end, false
}

// add records an ending, unless the key has one.
func (t *tombstones[V]) add(key handleKey, end V, now time.Time) {
	if _, found := t.get(key, now); found {
		return
	}
	if t.size >= t.capacity {
		t.dropOldest(t.largestOwner(key.owner))
	}
	if t.byOwner[key.owner] == nil {
		t.byOwner[key.owner] = newLRU[Handle, tombstone[V]](t.capacity)
	}
	t.byOwner[key.owner].Add(key.handle, tombstone[V]{end, now})
	t.size++
}

// largestOwner returns the owner with the most entries, and preferred if that is one of several.
func (t *tombstones[V]) largestOwner(preferred string) (largest string) {
	most := 0
	for owner, owned := range t.byOwner {
		if n := owned.Len(); n > most || n == most && owner == preferred {
			largest, most = owner, n
		}
	}
	return largest
}

func (t *tombstones[V]) dropOldest(owner string) {
	t.byOwner[owner].RemoveOldest()
	t.size--
	if t.byOwner[owner].Len() == 0 {
		delete(t.byOwner, owner)
	}
}

// newLRU returns a table that is not safe for concurrent use. It panics unless size is positive.
func newLRU[K comparable, V any](size int) *simplelru.LRU[K, V] {
	table, err := simplelru.NewLRU[K, V](size, nil)
	if err != nil {
		panic(err)
	}
	return table
}
