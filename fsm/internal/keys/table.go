package keys

import (
	"cmp"
	"iter"
	"maps"

	"github.com/leased-io/leased/internal/keymatch"
)

// Table has the settings of one budget's keys. A map serves requests. A sorted copy-on-write list
// serves listings and snapshots, so that neither has to sort or copy all keys.
type Table struct {
	budget string
	index  map[string]*Settings
	list   sortedList[*Settings]
	names  keymatch.Index
	resolution
	// records outlive the settings of their keys.
	records records

	blocked  int            // the number of keys that are blocked as a whole
	expiring int            // the number of overrides and blocks that expire
	plans    map[string]int // the number of keys of each plan that has any
	// overrides counts the overrides by lineage, including those that await the sweep.
	overrides map[uint64]int
	// planOnly interns the settings of the keys that have a plan and nothing else, by plan.
	planOnly map[string]*Settings
	// sweepCursor is the key after which the sweep continues.
	sweepCursor string
}

// NewTable returns an empty table for the named budget.
func NewTable(budgetName string) *Table { return &Table{budget: budgetName} }

// Get returns the settings stored under a key, or nil. The table may be nil.
func (t *Table) Get(key string) *Settings {
	if t == nil {
		return nil
	}
	return t.index[key]
}

// Len returns the number of keys with settings.
func (t *Table) Len() int { return len(t.index) }

// Blocked returns the number of keys that are blocked as a whole.
func (t *Table) Blocked() int { return t.blocked }

// Expiring returns the number of overrides and blocks that expire.
func (t *Table) Expiring() int { return t.expiring }

// Assigned returns the number of keys that are assigned to a plan.
func (t *Table) Assigned(plan string) int { return t.plans[plan] }

// Assignments yields the plans that have keys, with their numbers of keys, in any order.
func (t *Table) Assignments() iter.Seq2[string, int] { return maps.All(t.plans) }

// HasRecords reports whether any key has a record.
func (t *Table) HasRecords() bool { return t.records.count > 0 }

// Overrides returns the number of keys with an override of a lineage.
func (t *Table) Overrides(lineage uint64) int { return t.overrides[lineage] }

// After yields the keys that are greater than cursor, in order, with their settings.
func (t *Table) After(cursor string) iter.Seq2[string, *Settings] { return t.list.after(cursor) }

// AllOverrides yields the overrides of all keys, by key and lineage, without the blocks of whole
// keys.
func (t *Table) AllOverrides() iter.Seq[*Override] { return t.list.allOverrides() }

// put replaces the settings of a key. Nil removes the key.
func (t *Table) put(key string, k *Settings) {
	if t.index == nil {
		t.index, t.planOnly = map[string]*Settings{}, map[string]*Settings{}
		t.plans, t.overrides = map[string]int{}, map[uint64]int{}
	}
	t.count(t.index[key], -1)
	t.count(k, 1)
	if keymatch.IsIndexed(key) {
		t.indexFields(key, t.index[key], false)
		t.indexFields(key, k, true)
	}
	if k == nil {
		delete(t.index, key)
		if t.list.remove(key); len(t.index) == 0 {
			t.reset() // a map never shrinks
		}
		return
	}
	if k.block == nil && len(k.overrides) == 0 {
		k = cmp.Or(t.planOnly[k.plan], k)
		t.planOnly[k.plan] = k
	}
	t.index[t.list.put(key, k)] = k
}

func (t *Table) reset() {
	*t = Table{budget: t.budget, records: t.records, resolution: t.resolution}
}

// count adds n to the counters that include k, which may be nil.
func (t *Table) count(k *Settings, n int) {
	if k == nil {
		return
	}
	if k.plan != "" && addCount(t.plans, k.plan, n) == 0 {
		delete(t.planOnly, k.plan)
	}
	for o := range k.all() {
		if o == k.block {
			t.blocked += n
		} else {
			addCount(t.overrides, o.lineage, n)
		}
		if o.until != 0 {
			t.expiring += n
		}
	}
}

// addCount adds n to a counter, deletes the counter if it becomes 0, and returns its value.
func addCount[K comparable](counts map[K]int, key K, n int) int {
	if counts[key] += n; counts[key] == 0 {
		delete(counts, key)
	}
	return counts[key]
}
