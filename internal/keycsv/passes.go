package keycsv

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/leased-io/leased/budget"
)

// maxUncheckedRows is how many rows are kept before the whole file is known to be valid. A row
// takes from 200 bytes to 2 KB.
const maxUncheckedRows = 50_000

// readLarge reads a file with more than maxUncheckedRows in three passes, so that rejecting it
// takes 16 bytes for each key. The first pass only counts the keys, which is fast. The second
// validates the rows, and the third keeps them. It returns the reader of the last pass that ran.
func readLarge(file *rereader, b budget.Budget, o Options) *reader {
	index := &keyIndex{seed: maphash.MakeSeed()}
	r := newReader(b, o)
	r.read(file.fromStart(), func(_ int, cells []string) bool { return r.countRow(index, cells) })
	if len(r.problems) == 0 && index.compact() > MaxKeys {
		r.fail(0, 0, errTooManyKeys)
	}
	if len(r.problems) > 0 {
		return r
	}

	index.firstRows = make([]firstRow, len(index.hashes))
	r = newReader(b, o)
	r.add = index.add
	r.read(file.fromStart(), r.readRow)
	if len(r.problems) > 0 {
		return r
	}

	r = newReader(b, o)
	r.keys = make([]budget.KeySettings, 0, len(index.hashes))
	r.read(file.fromStart(), r.readRow)
	return r
}

var errTooManyKeys = fmt.Errorf("the file has more than %d keys", MaxKeys)

// countRow adds the key of a row to the index. It reports whether reading continues.
func (r *reader) countRow(index *keyIndex, cells []string) bool {
	if r.header.key >= len(cells) || r.isHeader(cells) {
		return true
	}
	key, _ := fromText(cells[r.header.key])
	if key != "" && !index.insert(key) {
		r.fail(0, 0, errTooManyKeys)
		return false
	}
	return true
}

// keyIndex has the 64-bit hashes of a file's keys. Among MaxKeys keys, two have the same hash in
// one of two million runs. The file may then be rejected, but no key is lost.
type keyIndex struct {
	seed      maphash.Seed
	hashes    []uint64   // sorted and unique after compact
	firstRows []firstRow // parallel to hashes
}

// firstRow describes the first row of a key.
type firstRow struct {
	line     int32  // 0: there was none yet
	settings uint32 // a hash
}

// insert adds a key. It reports false if it finds that there are more than MaxKeys.
func (x *keyIndex) insert(key string) bool {
	if len(x.hashes) == cap(x.hashes) {
		n := x.compact()
		if n > MaxKeys {
			return false
		}
		// Few and large steps leave little garbage.
		x.hashes = slices.Grow(x.hashes, min(8*n+maxUncheckedRows, MaxKeys+MaxKeys/8-n))
	}
	x.hashes = append(x.hashes, maphash.String(x.seed, key))
	return true
}

// compact removes repeated keys, and returns how many remain.
func (x *keyIndex) compact() int {
	slices.Sort(x.hashes)
	x.hashes = slices.Compact(x.hashes)
	return len(x.hashes)
}

// add is like reader.keep, but keeps only a hash of the settings.
func (x *keyIndex) add(k budget.KeySettings, line int) (conflictLine int) {
	i, found := slices.BinarySearch(x.hashes, maphash.String(x.seed, k.Key))
	if !found {
		return 0 // the file has changed, and the last pass decides
	}
	var h maphash.Hash
	h.SetSeed(x.seed)
	maphash.WriteComparable(&h, k.Plan)
	maphash.WriteComparable(&h, k.Blocked)
	maphash.WriteComparable(&h, k.BlockedFor)
	for _, o := range k.Overrides {
		maphash.WriteComparable(&h, o)
	}
	switch first := &x.firstRows[i]; {
	case first.line == 0:
		*first = firstRow{int32(line), uint32(h.Sum64())}
	case first.settings != uint32(h.Sum64()):
		return int(first.line)
	}
	return 0
}
