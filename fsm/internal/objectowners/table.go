// Package objectowners is the replicated index of the teams that created objects at LLM providers
// (ADR 0046). Package fsm calls it.
//
// Providers expire objects without notice, so the index must evict. It is set-associative: a full
// bucket drops the oldest entry of the owner that has the most there. A busy team therefore evicts
// only its own entries. Gateways hide an object whose entry is missing.
package objectowners

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/codec"
)

const (
	bucketLen   = 256 // each change copies a bucket
	bucketCount = access.MaxObjectOwners / bucketLen
	pageLen     = 16 << 10 // keeps a page under 1 MiB on the wire
)

// Table is the index. The zero value is empty.
type Table struct {
	sinceUnix int64
	// Each bucket has its oldest entry first. It is replaced, never modified, so snapshots share it.
	buckets map[uint32][]access.ObjectOwner
}

func bucketOf(object uint64) uint32 { return uint32(object % bucketCount) }

// Apply makes a change.
func (t *Table) Apply(change access.ObjectIndex) {
	if since := change.SinceUnix; since > 0 && (t.sinceUnix == 0 || since < t.sinceUnix) {
		t.sinceUnix = since
	}
	for _, entry := range change.Owners {
		i := bucketOf(entry.Object)
		bucket := append(make([]access.ObjectOwner, 0, len(t.buckets[i])+1), t.buckets[i]...)
		bucket = slices.DeleteFunc(bucket,
			func(old access.ObjectOwner) bool { return old.Object == entry.Object })
		if entry.Owner != 0 {
			bucket = append(bucket, entry)
		}
		if len(bucket) > bucketLen {
			bucket = evict(bucket)
		}
		t.put(i, bucket)
	}
}

func (t *Table) put(i uint32, bucket []access.ObjectOwner) {
	if t.buckets == nil {
		t.buckets = map[uint32][]access.ObjectOwner{}
	}
	if t.buckets[i] = bucket; len(bucket) == 0 {
		delete(t.buckets, i)
	}
}

func evict(bucket []access.ObjectOwner) []access.ObjectOwner {
	counts, most := map[uint64]int{}, 0
	for _, entry := range bucket {
		counts[entry.Owner]++
		most = max(most, counts[entry.Owner])
	}
	i := slices.IndexFunc(bucket, func(e access.ObjectOwner) bool { return counts[e.Owner] == most })
	return slices.Delete(bucket, i, i+1)
}

// Find returns the entries of those objects that have one.
func (t *Table) Find(objects []uint64) access.ObjectIndex {
	found := access.ObjectIndex{SinceUnix: t.sinceUnix}
	for _, object := range objects {
		for _, entry := range t.buckets[bucketOf(object)] {
			if entry.Object == object {
				found.Owners = append(found.Owners, entry)
			}
		}
	}
	return found
}

// Page returns a page of entries and the number of the next one, which is 0 at the end. Applying
// all pages from 0 on to an empty table reproduces this one.
func (t *Table) Page(number uint32) (page access.ObjectIndex, next uint32) {
	page.SinceUnix = t.sinceUnix
	for i := number; i < bucketCount; i++ {
		if len(page.Owners) >= pageLen {
			return page, i
		}
		page.Owners = append(page.Owners, t.buckets[i]...)
	}
	return page, 0
}

// Header is the table's part of a snapshot's header. Each bucket is one item of the snapshot.
type Header struct {
	SinceUnix int64 `cbor:"1,keyasint,omitempty"`
	Buckets   int   `cbor:"2,keyasint,omitempty"`
}

// IsEmpty reports whether the table has neither a start nor entries.
func (t *Table) IsEmpty() bool { return t.sinceUnix == 0 && len(t.buckets) == 0 }

// Snapshot returns the header, and a copy that later changes do not affect.
func (t *Table) Snapshot() (Header, Table) {
	return Header{t.sinceUnix, len(t.buckets)}, Table{t.sinceUnix, maps.Clone(t.buckets)}
}

// Write encodes the buckets in order.
func (t *Table) Write(out *codec.Writer) error {
	for _, i := range slices.Sorted(maps.Keys(t.buckets)) {
		if err := out.Encode(t.buckets[i]); err != nil {
			return err
		}
	}
	return nil
}

// Restore reads the buckets that h announces into an empty table.
func (t *Table) Restore(in *codec.Reader, h Header) error {
	t.sinceUnix = h.SinceUnix
	for i := range h.Buckets {
		var bucket []access.ObjectOwner
		if err := in.Decode(&bucket); err != nil {
			return fmt.Errorf("object owners: bucket %d of %d: %w", i, h.Buckets, err)
		}
		if len(bucket) == 0 {
			return fmt.Errorf("object owners: bucket %d of %d is empty", i, h.Buckets)
		}
		t.put(bucketOf(bucket[0].Object), bucket)
	}
	return nil
}

// Check verifies that buckets are bounded, and that each object has one owner, in its own bucket.
func (t *Table) Check() error {
	for _, i := range slices.Sorted(maps.Keys(t.buckets)) {
		seen := map[uint64]bool{}
		for n, e := range t.buckets[i] {
			if n >= bucketLen || e.Owner == 0 || bucketOf(e.Object) != i || seen[e.Object] {
				return fmt.Errorf("object owners: entry %d of bucket %d is invalid: %+v", n, i, e)
			}
			seen[e.Object] = true
		}
	}
	return nil
}
