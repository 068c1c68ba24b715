// Package denials remembers the cluster's latest denial of each account, so that an outage does not
// open an exhausted or blocked one. The Table outlives keys, limiters and revisions.
//
// # Invariants
//
//   - A denial ends at its retry time, with a later grant of its limit, or when an operator changes
//     its account. A block ends only at its own time, or when the cluster says so.
//   - The Table has a fixed capacity. A block is displaced only if no other denial is found.
//   - No admission within the budget's bound depends on it.
//
// Each client.Client has one Table. Its limiters read it when the cluster does not respond.
package denials

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

const (
	// filterSize is the number of counters by which most grants skip the lock.
	filterSize = 4096
	// maxSampled is how many entries are compared to find the one to displace.
	maxSampled = 16
)

// Account identifies an account. Key is a key, the result of direct.EncodeLabels, or empty.
type Account struct{ Budget, Key string }

// Denial is a denial by one limit. Its instants are on the client's monotonic clock.
type Denial[L any] struct {
	// Limit describes the limit to the Table's user.
	Limit L
	// Need is what was denied, Left what the limit had, and Amount the largest amount that it is
	// known to have had.
	Need, Left, Amount budget.Credits
	// At is when the response arrived, and Until when the denial is over.
	At, Until int64
	// Guess says that Until is only when to ask again. A block then has no end.
	Guess, Blocked bool
	// Metrics has the metrics that a block covers, or is nil if it covers every cost. It is immutable.
	Metrics []Metric
}

// Metric identifies a metric by the budget that limits it.
type Metric struct{ Budget, Name string }

func (d *Denial[L]) stands(now int64) bool { return now < d.Until || d.Blocked && d.Guess }

// Table has the denials of a client. It is safe for concurrent use.
type Table[L any] struct {
	capacity int
	seed     maphash.Seed
	filter   [filterSize]atomic.Int32 // counts the entries by the hash of their key
	epoch    atomic.Uint64

	mu      sync.Mutex
	size    int
	budgets map[string]*accounts[L] // none is empty
}

// accounts are the entries of one budget.
type accounts[L any] struct {
	byKey   map[string]Denial[L]
	labeled bool // some key has had labels
}

// New returns an empty table for at most capacity accounts.
func New[L any](capacity int) *Table[L] {
	return &Table[L]{capacity: capacity, seed: maphash.MakeSeed(), budgets: map[string]*accounts[L]{}}
}

func (t *Table[L]) counter(key string) *atomic.Int32 {
	return &t.filter[maphash.String(t.seed, key)%filterSize]
}

// Epoch returns a number that each call of Changed increases.
func (t *Table[L]) Epoch() uint64 { return t.epoch.Load() }

// Put stores a denial, whose request was sent in the given epoch. It ignores one that a change may
// have overtaken, unless it is a block.
func (t *Table[L]) Put(a Account, d Denial[L], epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch != t.Epoch() && !d.Blocked {
		return
	}
	old, found := t.getLocked(a)
	switch {
	case found && old.At > d.At:
		return
	case !found && t.size >= t.capacity && !t.displaceLocked(d):
		return
	case !found:
		t.size++
		t.counter(a.Key).Add(1)
	}
	of := t.budgets[a.Budget]
	if of == nil {
		of = &accounts[L]{byKey: map[string]Denial[L]{}}
		t.budgets[a.Budget] = of
	}
	of.labeled = of.labeled || direct.HasLabels(a.Key)
	of.byKey[strings.Clone(a.Key)] = d // the caller's string may be part of a large one
}

// displaceLocked makes room for d, and reports whether it did. Among a sample, it removes an entry
// that is over, or else the denial that ends first.
func (t *Table[L]) displaceLocked(d Denial[L]) bool {
	var victim Account
	var least Denial[L]
	sampled := 0
sample:
	for name, of := range t.budgets {
		for key, e := range of.byKey {
			e.Blocked = e.Blocked && e.stands(d.At)
			if sampled == 0 || e.Blocked == least.Blocked && e.Until < least.Until ||
				least.Blocked && !e.Blocked {
				victim, least = Account{name, key}, e
			}
			if sampled++; sampled >= maxSampled && !least.Blocked || sampled >= maxSampled*maxSampled {
				break sample
			}
		}
	}
	if sampled == 0 || least.Blocked && !d.Blocked {
		return false
	}
	t.removeLocked(victim)
	return true
}

func (t *Table[L]) getLocked(a Account) (d Denial[L], found bool) {
	if of := t.budgets[a.Budget]; of != nil {
		d, found = of.byKey[a.Key]
	}
	return d, found
}

// removeLocked removes an entry that exists.
func (t *Table[L]) removeLocked(a Account) {
	of := t.budgets[a.Budget]
	if delete(of.byKey, a.Key); len(of.byKey) == 0 {
		delete(t.budgets, a.Budget)
	}
	t.size--
	t.counter(a.Key).Add(-1)
}

// Get returns an account's denial, if that is not over.
func (t *Table[L]) Get(a Account, now int64) (Denial[L], bool) {
	if t.counter(a.Key).Load() == 0 {
		return Denial[L]{}, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	d, found := t.getLocked(a)
	return d, found && d.stands(now)
}

// EndIf removes an account's denial if ended, which is called with the lock held, says so.
func (t *Table[L]) EndIf(a Account, ended func(Denial[L]) bool) {
	t.Update(a, func(d Denial[L]) (Denial[L], bool) { return d, !ended(d) })
}

// Update removes an account's denial, or replaces its block, as update says. It calls update with
// the lock held. For most accounts without a denial it takes no lock.
func (t *Table[L]) Update(a Account, update func(Denial[L]) (next Denial[L], stands bool)) {
	if t.counter(a.Key).Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	old, found := t.getLocked(a)
	if !found {
		return
	}
	if next, stands := update(old); !stands {
		t.removeLocked(a)
	} else if next.Blocked {
		t.budgets[a.Budget].byKey[strings.Clone(a.Key)] = next
	}
}

// Blocked returns the keys of the blocks in a budget.
func (t *Table[L]) Blocked(name string) (keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if of := t.budgets[name]; of != nil {
		for key, d := range of.byKey {
			if d.Blocked {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// Changed ends the denials of the accounts that have all labels of one of the sets, which an
// operator has reset or edited. Their blocks stay, because the change may be the block itself.
// Changed returns the keys of those.
func (t *Table[L]) Changed(name string, sets []budget.Labels) (blocked []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch.Add(1)
	of := t.budgets[name]
	if of == nil {
		return nil
	}
	end := func(key string) {
		if d, found := of.byKey[key]; d.Blocked {
			blocked = append(blocked, key)
		} else if found {
			t.removeLocked(Account{name, key})
		}
	}
	for _, set := range sets {
		if key, plain := set.Key(); plain {
			end(key)
		}
	}
	if of.labeled {
		for key := range of.byKey {
			if direct.HasLabels(key) && matches(key, sets) {
				end(key)
			}
		}
	}
	return blocked
}

// matches reports whether encoded labels include all labels of one of the sets.
func matches(key string, sets []budget.Labels) bool {
	labels, _ := direct.AppendLabels(make(budget.Labels, 0, budget.MaxLabels), key)
	lacks := func(l budget.Label) bool { return !slices.Contains(labels, l) }
	return slices.ContainsFunc(sets, func(set budget.Labels) bool {
		return !slices.ContainsFunc(set, lacks)
	})
}

// Deleted removes all denials of a budget.
func (t *Table[L]) Deleted(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if of := t.budgets[name]; of != nil {
		for key := range of.byKey {
			t.removeLocked(Account{name, key})
		}
	}
}
