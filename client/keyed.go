package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/wire"
)

// KeyedLimiter enforces per-key rate limits for a keyed budget. It keeps a Limiter for each key in
// use, at a fraction of the cost of calling Client.Limiter for each. Open it with Client.Keyed and
// close it with Close. It is safe for concurrent use.
//
// For returns the limiter for one key, which has the methods of a Limiter:
//
//	d, err := users.For(apiKey).Decide(ctx, 1)
//
// A key is opened on first use. Decide and Wait block until it is open; Allow does not. An idle key
// returns its credits and is evicted. The cluster stores the key's account, so eviction does not
// reset its usage. The zero KeyedLimiter is closed.
type KeyedLimiter struct {
	*setup  // shared by all keys
	options limiterOptions

	table  keyTable
	opened atomic.Uint64          // keys, ever
	layout atomic.Pointer[layout] // of the limits that a key heard of last; most keys share it

	// leaving counts the keys that were given up and may still have something to give back.
	leaving atomic.Int64
	allLeft chan struct{} // size 1: leaving has fallen to zero
	// Keys that made room for others, that were idle, and that have not surely given back what
	// they had.
	evicted, forgotten, unreturned atomic.Uint64

	closed   atomic.Bool
	ended    chan struct{} // closed when Close is done
	closeErr error         // set before ended is closed

	mu     sync.Mutex
	known  wire.Session // what new keys start from: the budget as a key heard of it last
	outage outage       // how long no key has had an answer
	gone   Counters     // of the keys that are over, or were never opened
}

// Keyed opens a limiter for all keys of a keyed budget. It blocks until it has fetched the budget's
// limits from the cluster, retrying until ctx is done. Keys are opened on demand. A process should
// open one KeyedLimiter per budget and share it.
//
// Errors match ErrUnknownBudget, ErrInvalid (the budget is not keyed or has slots, or an option
// does not apply), ErrClosed, or ErrUnavailable together with ctx's error. With FailOpen, Keyed
// also returns a limiter if the cluster is unavailable, as Client.Limiter does.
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
	var known wire.Session
	if o.background {
		err = errNotYet
	} else {
		opening, cancel := o.opening(ctx)
		defer cancel()
		known, err = c.knownKeyed(opening, name)
	}
	if err != nil && !o.startsWithout(ctx, err) {
		return nil, err
	}
	k := newKeyedLimiter(c, name, o, known)
	if err != nil {
		k.known, k.outage = c.recall(name), k.outageBefore(err)
		logOutage(k.log, false, true, err)
	}
	if !c.add(k) {
		return nil, rpc.Named("open limiter on", name, ErrClosed)
	}
	return k, nil
}

// knownKeyed returns what the sessions of a budget's keys start from, if Keyed can have them.
func (c *Client) knownKeyed(ctx context.Context, name string) (wire.Session, error) {
	b, err := c.Admin().GetBudget(ctx, name, "")
	if err != nil {
		return wire.Session{}, rpc.Errorf("open limiter: %w", err)
	}
	switch {
	case !b.Budget.Keyed:
		return wire.Session{}, rpc.Invalidf("budget %q is not keyed: use Limiter", name)
	case b.Budget.Template != "":
		return wire.Session{}, rpc.Invalidf("budget %q builds its keys from %s: use Limiter "+
			"and WithLabels",
			name, b.Budget.Template)
	}
	known, err := c.sessionOf(ctx, b)
	if err != nil {
		return wire.Session{}, rpc.Errorf("open limiter: %w", err)
	}
	for _, limit := range known.Limits {
		if limit.Kind == budget.KindSlots {
			return wire.Session{},
				rpc.Invalidf("budget %q has slots, which require a separate Limiter for each key", name)
		}
	}
	return known, nil
}

func newKeyedLimiter(c *Client, name string, o limiterOptions, known wire.Session) *KeyedLimiter {
	k := &KeyedLimiter{
		setup:   c.setup(name, o),
		options: o,
		allLeft: make(chan struct{}, 1),
		ended:   make(chan struct{}),
		known:   known,
	}
	k.keys = k
	k.table.init()
	if known.Revision > 0 {
		k.layout.Store(newLayout(known.Limits, known.Levels, known.Rules.Unlimited))
	}
	return k
}

// statusWithout returns the status of a key that is not open.
func (k *KeyedLimiter) statusWithout(key string) Status {
	s := Status{Budget: k.budget, Key: key}
	if known := k.layout.Load(); known != nil {
		s.Names = known.costNames()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	s.Rules = k.known.Rules
	return s
}

// sessionOf returns what a session on b starts from: its limits, and those of each budget above it.
func (c *Client) sessionOf(ctx context.Context, b admin.BudgetStatus) (wire.Session, error) {
	s := wire.Session{Rules: b.Budget.Rules}
	for range budget.MaxLevels {
		s.Revision = max(s.Revision, b.Revision)
		s.Limits = append(s.Limits, b.Budget.Limits...)
		s.Levels = append(s.Levels, budget.Level{Budget: b.Budget.Name,
			Limits: len(b.Budget.Limits), Weights: b.Budget.Weights})
		if b.Budget.Parent == "" {
			return s, nil
		}
		var err error
		if b, err = c.Admin().GetBudget(ctx, b.Budget.Parent, ""); err != nil {
			return s, err
		}
	}
	return s, rpc.Invalidf("budget %q has more than %d levels", s.Levels[0].Budget, budget.MaxLevels)
}

// opens reports whether Keyed has made the limiter.
func (k *KeyedLimiter) opens() bool { return k != nil && k.setup != nil }

func (k *KeyedLimiter) on() string { return k.budget }

// changed notifies every key. What they ask for then travels in batches.
func (k *KeyedLimiter) changed(revision uint64) {
	for l := range k.table.all() {
		l.changed(revision)
	}
}

// learn remembers what the budget is, for the keys to come. Whether it is blocked is only known of
// the key that was told so.
func (k *KeyedLimiter) learn(s wire.Session) {
	s.ID, s.Limits = 0, slices.Clone(s.Limits)
	for i := range s.Limits {
		s.Limits[i].Blocked = false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known = s
	k.client.learn(k.budget, s)
}

// called takes the outcome of a call of any key. It logs when no key is answered any more: what
// happens to all keys at once is not worth a line for each.
func (k *KeyedLimiter) called(err error) {
	now := k.client.clock.now()
	_, undecided := errors.AsType[*rpc.Undecided](err)
	k.mu.Lock()
	before := k.outage.warned
	if undecided {
		k.outage.begin(now)
		k.outage.failed(now, err, k.unavailableAfter)
	} else {
		k.outage = outage{}
	}
	after := k.outage.warned
	k.mu.Unlock()
	logOutage(k.log, before, after, err)
}

// KeyedStatus describes a KeyedLimiter, with totals over all keys.
type KeyedStatus struct {
	Budget  string
	Keys    int // open keys
	Opening int // open keys that have no session yet
	Leaving int // evicted keys that may still have credits to return
	Waiting int // waiting callers
	// Endpoint is the node that gets the client's next request: the leader, once it is known.
	Endpoint string
	// Unavailable reports that the requests of all keys have had no response for too long.
	Unavailable bool
	// LastError is the error of the latest failed request; nil once a later request has completed.
	LastError error
	Counters  Counters // totals, including evicted keys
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
	now := k.client.clock.now()
	k.mu.Lock()
	s := KeyedStatus{
		Budget:      k.budget,
		Leaving:     int(k.leaving.Load()),
		Endpoint:    k.client.cluster.Leader(),
		Unavailable: k.outage.remaining(now, k.unavailableAfter) <= 0,
		LastError:   k.outage.last,
		Counters:    k.gone,
		Evicted:     k.evicted.Load(),
		Forgotten:   k.forgotten.Load(),
		Refused:     k.gone.TooManyKeys,
		Unreturned:  k.unreturned.Load(),
	}
	k.mu.Unlock()
	for l := range k.table.all() {
		l.mu.Lock()
		s.Keys++
		s.Waiting += l.queue.length
		if l.lost {
			s.Opening++
		}
		s.Counters.add(l.countersLocked())
		l.mu.Unlock()
	}
	return s
}

// Key returns the status of one key. It returns false if the key is not open, because it was never
// used or has been idle.
func (k *KeyedLimiter) Key(key string) (Status, bool) {
	if !k.opens() {
		return Status{}, false
	}
	l := k.table.get(key)
	if l == nil {
		return Status{}, false
	}
	return l.Status(), true
}
