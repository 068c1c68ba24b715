package usage

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// column holds one amount for each row of a day. Writes go to pages, and compaction packs those
// when the period is finished. A later write unpacks only the page that it changes.
type column struct {
	// total is the usage of all keys, and other that of the keys without a row.
	total, other budget.Credits
	pages        []*page // indexed by row / pageLen; where it has no page, packed applies
	packed       *packed // never changes; nil before the first compaction
	freezes      uint32  // see Store.freezes
}

// page holds the usage of pageLen consecutive rows. It is the unit of copy-on-write.
type page struct {
	used    block
	freezes uint32 // see Store.freezes
}

// pageLen makes a page 256 bytes.
const pageLen = 31

// size computes the estimated memory of the column's values.
func (r *column) size() int {
	n := len(r.pages) * pointerBytes
	for _, p := range r.pages {
		if p != nil {
			n += pageBytes
		}
	}
	if r.packed != nil {
		n += packedBytes + (len(r.packed.ends)+len(r.packed.words))*wordBytes
	}
	return n
}

// at returns the usage in a row.
func (r *column) at(row int32) budget.Credits {
	if row == noRow {
		return r.other
	}
	switch i := int(row / pageLen); {
	case i < len(r.pages) && r.pages[i] != nil:
		return budget.Credits(r.pages[i].used[row%pageLen])
	case i < r.packed.blocks():
		return budget.Credits(r.packed.at(row))
	}
	return 0
}

// blocks returns the number of blocks after which all rows are 0.
func (r *column) blocks() int { return max(len(r.pages), r.packed.blocks()) }

// block returns the usage in the rows of page i.
func (r *column) block(i int) block {
	if i < len(r.pages) && r.pages[i] != nil {
		return r.pages[i].used
	}
	return r.packed.block(i)
}

// largest returns the largest value of the column.
func (r *column) largest() budget.Credits {
	n := r.other
	for i := range r.blocks() {
		values := r.block(i)
		n = max(n, budget.Credits(slices.Max(values[:])))
	}
	return n
}

// add adds n to a row, and returns by how many bytes the column grew. Usage saturates at 0 and at
// the largest integer.
func (r *column) add(row int32, n budget.Credits, freezes uint32) (grown int) {
	cell := (*int64)(&r.other)
	if row != noRow {
		i := uint(row) / pageLen
		if i >= uint(len(r.pages)) || r.pages[i] == nil || r.pages[i].freezes != freezes {
			grown = r.preparePage(int(i), freezes)
		}
		cell = &r.pages[i].used[uint(row)%pageLen]
	}
	n = min(max(n, budget.Credits(-*cell)), math.MaxInt64-r.total)
	*cell += int64(n)
	r.total += n
	return grown
}

// preparePage creates or unpacks page i, or copies it if a snapshot shares it.
func (r *column) preparePage(i int, freezes uint32) (grown int) {
	if r.freezes != freezes {
		r.pages, r.freezes = slices.Clone(r.pages), freezes
	}
	if more := i + 1 - len(r.pages); more > 0 {
		r.pages, grown = append(r.pages, make([]*page, more)...), more*pointerBytes
	}
	p := &page{freezes: freezes}
	if old := r.pages[i]; old != nil {
		p.used = old.used
	} else if grown += pageBytes; i < r.packed.blocks() {
		p.used = r.packed.block(i)
	}
	r.pages[i] = p
	return grown
}

// pack moves the pages into the packed values.
func (r *column) pack() {
	p := &packed{}
	for i := range r.blocks() {
		switch {
		case i < len(r.pages) && r.pages[i] != nil:
			p.push(&r.pages[i].used)
		case i < r.packed.blocks():
			p.pushWords(r.packed.wordsOf(uint(i)))
		default:
			p.pushWords(nil)
		}
	}
	p.trim()
	r.pages, r.packed = nil, p
}

// dropRows moves the usage of all rows to other.
func (r *column) dropRows() { r.other, r.pages, r.packed = r.total, nil, nil }
