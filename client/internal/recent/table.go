// Package recent remembers the latest direct decision of recently used keys, in a table of
// bounded size without pointers.
//
// The table serves three purposes: it repeats a denial without asking the cluster, it has the
// balances of a key's accounts, and it detects keys for which a lease would pay. Any entry may be
// overwritten by other keys, and no admission depends on one. A key is identified by a seeded
// 64-bit hash. A table belongs to one list of limits.
//
// Package client has one Table for each Limiter and each KeyedLimiter.
package recent

import (
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

const (
	// ways is the number of entries in a set. A key can be stored in any entry of one set.
	ways = 4
	// maxShards bounds the parts of a table, each of which has its own lock and grows by itself.
	maxShards = 8

	// A lease pays for a key that was granted busyCount requests within busyPeriod, if each limit has
	// credits left for plentiful more. With fewer, leases would be as small as requests, or would
	// strand credits that other clients need.
	busyCount  = 16
	busyPeriod = 2 * time.Second
	plentiful  = 512
)

// Table has the latest answers of some keys. Its instants are on the client's monotonic clock. It
// is safe for concurrent use.
type Table struct {
	limits    []budget.Limit
	seed      maphash.Seed
	shards    []shard
	shardSets int           // the most that a shard may have
	retention time.Duration // see Retaining
	epoch     atomic.Uint64 // see Epoch
}

// shard is a part of the table. Its slices have one element for each entry; accounts has one for
// each entry and limit.
type shard struct {
	mu       sync.Mutex
	tags     []tag
	entries  []entry
	accounts []account
}

// tag identifies an entry. The tags of a set share a cache line.
type tag struct {
	hash uint64 // 0: the entry is free
	rank int64  // a new key replaces the entry with the lowest rank
}

type entry struct {
	at     int64  // of the answer
	order  uint64 // as in Observation
	denial denial
	// grants counts the grants since busySince.
	grants    int
	busySince int64
}

// account is the state of one limit, and what the request asked of it.
type account struct {
	direct.Balance
	cost budget.Credits
}

// New returns an empty table with room for about the given number of keys. It retains limits.
func New(limits []budget.Limit, keys int) *Table {
	sets := max(1, keys/ways)
	shards := min(sets, maxShards)
	return &Table{limits: limits, seed: maphash.MakeSeed(), shards: make([]shard, shards),
		shardSets: sets / shards, retention: math.MaxInt64}
}

// place is where a key can be stored.
type place struct {
	*shard
	hash uint64
}

// lock returns the place of a key, whose shard the caller must unlock.
func (t *Table) lock(key string) place {
	hash := maphash.String(t.seed, key) | 1
	s := &t.shards[uint32(hash>>32)%uint32(len(t.shards))]
	s.mu.Lock()
	return place{shard: s, hash: hash}
}

// find returns the index of the key's entry, or -1.
func (p place) find() int {
	if p.tags == nil {
		return -1
	}
	first := p.first()
	for i := first; i < first+ways; i++ {
		if p.tags[i].hash == p.hash {
			return i
		}
	}
	return -1
}

func (t *Table) accountsOf(p place, i int) []account {
	return p.accounts[i*len(t.limits):][:len(t.limits)]
}

// Observation is an answer with a balance for each limit, and the request that it answers.
type Observation struct {
	Answer *direct.Answer
	// Sent is when the request was sent, and At when the response arrived.
	Sent, At int64
	// Order orders the answers that arrive at the same time. Their callers record them in any order.
	Order uint64
	// Epoch is the table's Epoch from before the request.
	Epoch uint64
	// Refunding says that a refund may end a denial at any time, so that Fresh must not repeat it.
	Refunding bool
}

// Record stores the latest answer for a key. It reports whether a lease would pay for the key,
// which it does at most once for every busyCount grants.
func (t *Table) Record(key string, cost []budget.Credits, o Observation) (leasePays bool) {
	p := t.lock(key)
	defer p.mu.Unlock()
	i := t.claim(p, o.At)
	e, accounts := &p.entries[i], t.accountsOf(p, i)
	if o.At > e.at || o.At == e.at && o.Order >= e.order {
		for j := range accounts {
			accounts[j] = account{Balance: o.Answer.Balances[j], cost: cost[j]}
		}
		e.at, e.order, e.denial = o.At, o.Order, t.denialOf(o, cost)
		p.tags[i].rank = max(o.At, e.denial.freshUntil)
	}
	if o.Answer.Verdict != direct.Granted {
		return false
	}
	if e.grants == 0 || time.Duration(o.At-e.busySince) > busyPeriod {
		e.grants, e.busySince = 0, o.At
	}
	if e.grants++; e.grants < busyCount {
		return false
	}
	e.grants = 0
	for j, n := range cost {
		// A prefetch would start a first-hit window without a request.
		if o.Answer.Balances[j].Left/plentiful < n || t.limits[j].FirstHit ||
			lease.MaxAhead(Apply(t.limits[j], &o.Answer.Balances[j]))/busyCount < n {
			return false
		}
	}
	return true
}

// Balances appends the balances of a key's latest answer to dst, and returns that answer's age. It
// appends nothing if the key has no entry.
func (t *Table) Balances(
	dst []direct.Balance, key string, now int64,
) ([]direct.Balance, time.Duration) {
	p := t.lock(key)
	defer p.mu.Unlock()
	i := p.find()
	if i < 0 {
		return dst, 0
	}
	for _, a := range t.accountsOf(p, i) {
		dst = append(dst, a.Balance)
	}
	return dst, time.Duration(max(0, now-p.entries[i].at))
}

// Forget removes the entry of a key.
func (t *Table) Forget(key string) {
	p := t.lock(key)
	defer p.mu.Unlock()
	if i := p.find(); i >= 0 {
		p.tags[i] = tag{}
	}
}
