package audit

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxListedKeys bounds the keys of one command that get a record each. More make a batch.
	maxListedKeys = 16
	// maxBatchBytes is the size at which a batch continues in another record, so that each record fits
	// a request of a restore.
	maxBatchBytes = 128 << 10
	// batchKeyPrefix precedes the key in the field names of a batch's record.
	batchKeyPrefix = "keys."
)

// fields maps the names of an object's fields to their values as text. An empty value is equivalent
// to a missing one.
type fields map[string]string

// extend appends an item to a field's comma-separated list.
func (f fields) extend(name, item string) {
	if f[name] != "" {
		item = f[name] + ", " + item
	}
	f[name] = item
}

// String returns the fields that are set, on one line.
func (f fields) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if f[name] != "" {
			pairs = append(pairs, name+"="+f[name])
		}
	}
	return strings.Join(pairs, "; ")
}

// appendDiff adds the fields that differ to r, sorted by name, and appends r to records. It appends
// nothing if r has no changes.
func appendDiff(records []Record, r Record, before, after fields) []Record {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if before[name] != after[name] {
			r.addChange(name, before[name], after[name])
		}
	}
	if len(r.Changes) == 0 {
		return records
	}
	return append(records, r)
}

// lifecycleAction returns the action for an object that exists before a change, after it, or both.
func lifecycleAction(noun string, before, after bool) string {
	switch {
	case !before:
		return noun + ".create"
	case !after:
		return noun + ".delete"
	}
	return noun + ".update"
}

func formatNonZero[T ~int | ~int64](n T) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(int64(n), 10)
}
