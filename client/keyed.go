package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// KeyedLimiter enforces per-key rate limits for a keyed budget, at a fraction of the cost of
// calling Client.Limiter for each key. Open it with Client.Keyed and close it with Close. It is
// safe for concurrent use.
//
// For returns the limiter for one key, which has the methods of a Limiter:
//
//	d, err := users.For(apiKey).Decide(ctx, 1)
//
// A decision takes one round trip, in a batch with those of other keys and budgets, and the key
// needs no lease, session or memory. A key gets a cache of leases only if it is busy and has many
// credits left, or if it needs one: for Allow, whose first call is Pending, and for the cases that
// the package comment lists.
//
// An idle key returns its credits, and its cache is evicted. The cluster stores the key's account,
// so eviction does not reset its usage. The zero KeyedLimiter is closed.
type KeyedLimiter struct {
	*setup  // shared by all keys
	options limiterOptions

	table    keyTable
	parent   parent
	limits   keyLimits
	byAmount amounts.Index[*leaseCache]
	watched  atomic.Uint64 // the latest revision that all keys were notified of

	// leaving counts the keys that were given up and may still have something to give back.
	leaving atomic.Int64
	allLeft chan struct{} // size 1: leaving has fallen to zero
	// Keys that made room for others, that were idle, and that have not surely given back what
	// they had.
	evicted, forgotten, unreturned atomic.Uint64

	ended    chan struct{} // closed when Close is done
	closeErr error         // set before ended is closed

	mu sync.Mutex
	// leavingKeys are the closed keys that are still returning credits.
	leavingKeys map[*leaseCache]struct{}
}

// Keyed opens a limiter for all keys of a keyed budget. It blocks until the cluster has opened the
// one session that all keys share, retrying until ctx is done. Keys are opened on demand. A process
// should open one KeyedLimiter per budget and share it.
//
// Errors match ErrUnknownBudget, ErrInvalid (the budget is not keyed, or an option does not apply),
// ErrNotAllowed, ErrClosed, or ErrUnavailable together with ctx's error. During an outage, Keyed
// can return a limiter at once, as Client.Limiter does.
func (c *Client) Keyed(
	ctx context.Context, name string, opts ...LimiterOption,
) (*KeyedLimiter, error) {
	if c.cluster == nil {
		return nil, ErrClosed
	}
	o, err := optionsOfKeys(opts)
	if err != nil {
		return nil, err
	}
	version := c.cluster.Changes.Version()
	opened, err := c.open(ctx, name, &o, nil)
	if err != nil {
		return nil, err
	}
	k := newKeyedLimiter(c, name, o, opened.Session)
	k.starting.Store(o.startsOpen(opened))
	k.parent.start()
	if !c.add(k) {
		k.parent.stop()
		return nil, rpc.Named("budget", name, ErrClosed)
	}
	if !opened.offline {
		c.catchUpOpened(ctx, k, version)
	}
	return k, nil
}

// newKeyedLimiter returns a limiter with the parent session s, whose loop is not started yet. If s
// has no ID, the cluster has not responded.
func newKeyedLimiter(c *Client, name string, o limiterOptions, s wire.Session) *KeyedLimiter {
	k := &KeyedLimiter{
		setup:   c.setup(name, o),
		options: o,
		allLeft: make(chan struct{}, 1),
		ended:   make(chan struct{}),
	}
	k.keys = k
	k.table.init()
	k.watched.Store(s.Revision)
	p := &k.parent
	p.keys, p.id, p.revision = k, s.ID, s.Revision
	k.terms.Store(newTerms(s))
	p.loop.signal, p.usedAt = make(chan struct{}, 1), k.clock.now().Mono
	return k
}

// withoutBlocks returns s with no limit blocked. What a client recalls may be from a blocked key.
func withoutBlocks(s wire.Session) wire.Session {
	s.Limits = slices.Clone(s.Limits)
	for i := range s.Limits {
		s.Limits[i].Blocked, s.Limits[i].KeyBlocked = false, false
	}
	return s
}

// openParent opens a parent session, and retries until that is decided or ctx is done.
// attempted, if not nil, takes the outcome of each attempt to open the session.
func (c *Client) openParent(
	ctx context.Context, name string, priority budget.Priority, attempted func(error),
) (wire.Session, error) {
	var opened wire.Session
	request := openRequest(name, account{priority: priority}, &opened)
	request.Message.(*leasedv1.OpenSessionRequest).Parent = true
	request.Done = attempted
	err := c.batcher.Call(ctx, &request)
	if err == nil {
		return opened, nil
	}
	if errors.Is(err, ErrInvalid) { // the refusal has no reason code for a budget without keys
		if b, unread := c.Admin().GetBudget(ctx, name, ""); unread == nil && !b.Budget.Keyed {
			return wire.Session{}, rpc.Invalidf("budget %q is not keyed: use Limiter", name)
		}
	}
	return wire.Session{}, rpc.Named("budget", name, err)
}

// opens reports whether Keyed has made the limiter.
func (k *KeyedLimiter) opens() bool { return k != nil && k.setup != nil }

// changed notifies the parent and every key of a change that may concern all keys. Keys without
// session send no request for it.
func (k *KeyedLimiter) changed(revision uint64) {
	if k.watched.Swap(revision) == revision {
		return
	}
	k.direct.dropDenials()
	k.parent.noteRevision(revision)
	for l := range k.table.all() {
		l.notify(func(now lease.Reading) bool {
			if l.session == 0 {
				return l.forgetLimitsLocked(now)
			}
			return l.holder.NotifyRevision(now, revision)
		})
	}
	k.recheckBlocks()
	k.waiters.wakeAll(nil)
}

// keysChanged notifies the keys whose overrides have changed.
func (k *KeyedLimiter) keysChanged(keys []budget.Labels) {
	k.forgetKeys(keys)
	for l := range k.table.all() {
		l.keysChanged(keys)
	}
}

// resume wakes the keys that wait for the parent, and passes on its terms.
func (k *KeyedLimiter) resume() {
	for l := range k.table.all() {
		l.mu.Lock()
		l.resumeLocked()
		l.mu.Unlock()
	}
}

// KeyedStatus describes a KeyedLimiter, with totals over all keys.
type KeyedStatus struct {
	Budget  string
	Keys    int // open keys; a direct decision does not open one
	Opening int // open keys that wait for a session
	Leaving int // evicted keys that may still have credits to return
	Waiting int // waiting callers
	// Endpoint is the node that gets the client's next request: the leader, once it is known.
	Endpoint string
	// Unavailable reports an outage: the client has had no response for too long.
	Unavailable bool
	// LastError is the error of the client's latest request, or nil if that has completed.
	LastError error
	Counters  Counters // totals, including evicted keys and direct decisions
	// Evicted counts keys evicted to make space for others, Forgotten counts keys evicted for being
	// idle, and Refused counts decisions rejected because the key limit was reached.
	Evicted, Forgotten, Refused uint64
	// Unreturned counts evicted keys that may not have returned their credits.
	Unreturned uint64
}

// Status visits every key, which takes milliseconds if there are very many. It does not block on
// the network.
func (k *KeyedLimiter) Status() KeyedStatus {
	if !k.opens() {
		return KeyedStatus{}
	}
	now := k.clock.now()
	down, lastError := k.isDown(now), k.lastError(now)
	s := KeyedStatus{
		Budget:      k.budget,
		Leaving:     int(k.leaving.Load()),
		Endpoint:    k.client.cluster.Leader(),
		Unavailable: down,
		LastError:   lastError,
		Waiting:     k.waiters.count(),
		Evicted:     k.evicted.Load(),
		Forgotten:   k.forgotten.Load(),
		Unreturned:  k.unreturned.Load(),
	}
	for _, l := range k.openAndLeavingKeys() {
		l.mu.Lock()
		if !l.closed {
			s.Keys++
			if l.isOpeningLocked() {
				s.Opening++
			}
		}
		l.flushCountsLocked()
		l.mu.Unlock()
	}
	s.Counters = k.counts.load()
	s.Refused = s.Counters.TooManyKeys
	return s
}

// forgetKeys drops what direct decisions have said about keys whose settings have changed. The
// labels may also be part of other keys, so those lose their denials. It reads the new amounts of
// up to maxRechecks keys that had their own. The others keep their last known amounts.
func (k *KeyedLimiter) forgetKeys(keys []budget.Labels) {
	p := k.direct.path.Load()
	if p != nil {
		p.recent.Invalidate()
	}
	var known []string
	for _, labels := range keys {
		id, plain := labels.Key()
		if !plain {
			id = direct.EncodeLabels(labels)
		}
		if p != nil {
			p.recent.Forget(id)
		}
		if len(known) < maxRechecks && k.limits.get(id) != nil {
			known = append(known, id)
		}
	}
	k.recheck(known)
	k.waiters.wakeAll(func(h handle) bool { return h.account().matches(keys) })
}
