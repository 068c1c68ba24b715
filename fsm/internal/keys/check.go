package keys

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Env is what the invariant checks need to know about a table's budget.
type Env struct {
	Budget budget.Budget
	Now    budget.Instant
	Live   IsLive
	// Dormancy allows keys in a budget without keys, and assignments to unknown plans.
	Dormancy bool
	// FitsLimit reports whether an override is consistent with the limit that it names.
	FitsLimit func(*Override) bool
}

// CheckTable checks a table's keys, overrides and counters, and its place in the sweep queue.
func (s *Store) CheckTable(t *Table, env Env) error {
	env.Budget.Keyed = env.Budget.Keyed || env.Dormancy
	keys, last := 0, ""
	want := Table{plans: map[string]int{}, overrides: map[uint64]int{}}
	for key, k := range t.list.after("") {
		if err := budget.ValidateKey(env.Budget.Keyed, key); err != nil {
			return err
		}
		if key <= last || t.index[key] != k || !slices.IsSortedFunc(k.overrides, byLineage) {
			return fmt.Errorf("key %q is out of order or not indexed", key)
		}
		for o := range k.all() {
			if err := s.CheckOverride(key, o, env); err != nil {
				return err
			}
		}
		want.count(k, 1)
		keys, last = keys+1, key
	}
	for name := range t.plans {
		if _, ok := env.Budget.Plan(name); !ok && !env.Dormancy {
			return fmt.Errorf("keys are assigned to the unknown plan %q", name)
		}
	}
	switch {
	case keys != t.Len() || want.blocked != t.blocked || want.expiring != t.expiring ||
		!maps.Equal(want.plans, t.plans) || !maps.Equal(want.overrides, t.overrides):
		return fmt.Errorf("%d keys are counted wrongly", keys)
	case t.NeedsSweep(env.Live) && !slices.Contains(s.sweeping, env.Budget.Name):
		return fmt.Errorf("overrides of removed limits are not swept: %v", t.overrides)
	}
	return t.checkRecords(env)
}

func (t *Table) checkRecords(env Env) error {
	r, count, bytes, last := &t.records, 0, 0, ""
	var lastRecord Record // most keys repeat it, so it is not decoded again
	for key, record := range r.list.after("") {
		k := budget.KeySettings{Key: key}
		if !env.Dormancy { // from version 10 on, a record has entries
			k.Record = string(record)
		}
		if err := k.Validate(env.Budget); err != nil {
			return err
		}
		if key <= last || record == "" ||
			env.Dormancy && record != lastRecord && !t.Entries(key).HasSource() {
			return fmt.Errorf("the record of key %q is malformed or out of order", key)
		}
		lastRecord = record
		count, bytes, last = count+1, bytes+len(key)+len(record), key
	}
	if count != r.count || bytes != r.bytes {
		return fmt.Errorf("%d records of %d bytes are counted wrongly", count, bytes)
	}
	return nil
}

// CheckOverride checks the fields and the timer of an override or block that is stored under key.
func (s *Store) CheckOverride(key string, o *Override, env Env) error {
	switch {
	case o.budget != env.Budget.Name || o.key != key || o.per < 0,
		o.amount < 0 || o.amount > budget.MaxAmount || o.burst < 0 || o.burst > budget.MaxAmount,
		o.lineage == 0 && o.amount != 0,
		!env.FitsLimit(o):
		return fmt.Errorf("key %q is overridden by %+v", key, *o)
	case o.until != 0 && (o.until <= env.Now || o.until.Sub(env.Now) > budget.MaxPer ||
		o.heapIndex >= len(s.timers) || s.timers[o.heapIndex] != o):
		return fmt.Errorf("key %q is overridden until %d, T is %d", key, o.until, env.Now)
	}
	return nil
}

// CheckTotals compares the store with all its tables, each of which has passed CheckTable.
// commonTimers is the number of overrides for all keys that expire.
func (s *Store) CheckTotals(tables []*Table, commonTimers int) error {
	keys, overrides, timers := 0, 0, commonTimers
	count, bytes := 0, 0 // of records
	for _, t := range tables {
		count, bytes = count+t.records.count, bytes+t.records.bytes
		keys, timers = keys+t.Len(), timers+t.expiring
		for _, n := range t.overrides {
			overrides += n
		}
	}
	switch {
	case timers != len(s.timers):
		return fmt.Errorf("%d overrides expire, and there are %d timers", timers, len(s.timers))
	case keys != s.keys || overrides != s.overrides:
		return fmt.Errorf("%d keys and %d overrides are counted as %+v", keys, overrides, s.totals)
	case count != s.records || bytes != s.recordBytes:
		return fmt.Errorf("%d records of %d bytes are counted as %+v", count, bytes, s.totals)
	}
	return nil
}
