package audit

import (
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget/access"
)

// This file has the rules that cluster version 10 has replaced. They never change.

// evictOldestV9 evicts the oldest record of a category, without counting it.
func (l *Log) evictOldestV9(c Category) {
	l.pools.add(l.queues[c][0], -1)
	l.queues[c] = l.queues[c][1:]
}

// KeyChangesV9 is KeyChanges with a batch that lists only its first keys.
func KeyChangesV9(name string, n, changed int, at KeyAt) []Record {
	records := KeyChanges(name, n, changed, at)
	if changed <= maxListedKeys {
		return records
	}
	r := records[0]
	r.Changes = slices.Clone(r.Changes[:min(len(r.Changes), 1+maxListedKeys)])
	r.Changes[0].New, r.Omitted = strconv.Itoa(changed), changed-maxListedKeys
	return []Record{r}
}

// VirtualKeyChangesV9 is VirtualKeyChanges with a batch that lists only its first keys.
func VirtualKeyChangesV9(keys []access.VirtualKey, created bool) []Record {
	if len(keys) <= maxListedKeys {
		return VirtualKeyChanges(keys, created)
	}
	batch := fields{"count": strconv.Itoa(len(keys))}
	for _, k := range keys[:maxListedKeys] {
		batch[batchKeyPrefix+k.Name] = virtualKeyFields(k).String()
	}
	r := Record{Category: CategoryVirtualKey, Omitted: len(keys) - maxListedKeys}
	if created {
		r.Action = "virtualkey.create"
		return appendDiff(nil, r, nil, batch)
	}
	r.Action = "virtualkey.revoke"
	return appendDiff(nil, r, batch, nil)
}
