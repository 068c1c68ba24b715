package admission

import (
	"time"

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

// tombstones remembers how named reservations ended. When it is full, it drops the oldest entry of
// the client that has the most, so that one client cannot displace the entries of the others.
type tombstones struct {
	capacity int
	endings  map[handleKey]tombstone
	byOwner  map[string][]Handle // oldest first
}

type tombstone struct {
	ending
	at time.Time
}

func newTombstones(capacity int) tombstones {
	return tombstones{capacity, map[handleKey]tombstone{}, map[string][]Handle{}}
}

// get returns how a reservation ended, if that was at most tombstoneTTL ago.
func (t *tombstones) get(key handleKey, now time.Time) (ending, bool) {
	for len(t.byOwner[key.owner]) > 0 && now.Sub(t.endings[t.oldest(key.owner)].at) > tombstoneTTL {
		t.dropOldest(key.owner)
	}
	found, ok := t.endings[key]
	return found.ending, ok
}

// add records an ending, unless the key has one.
func (t *tombstones) add(key handleKey, end ending, now time.Time) {
	if _, found := t.get(key, now); found {
		return
	}
	if len(t.endings) >= t.capacity {
		largest := key.owner
		for owner, handles := range t.byOwner {
			if len(handles) > len(t.byOwner[largest]) {
				largest = owner
			}
		}
		t.dropOldest(largest)
	}
	t.endings[key] = tombstone{end, now}
	t.byOwner[key.owner] = append(t.byOwner[key.owner], key.handle)
}

func (t *tombstones) oldest(owner string) handleKey {
	return handleKey{handle: t.byOwner[owner][0], named: true, owner: owner}
}

func (t *tombstones) dropOldest(owner string) {
	delete(t.endings, t.oldest(owner))
	if t.byOwner[owner] = t.byOwner[owner][1:]; len(t.byOwner[owner]) == 0 {
		delete(t.byOwner, owner)
	}
}
