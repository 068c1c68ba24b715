package fsm

import (
	"iter"
	"slices"
)

// cowList is a copy-on-write list in pages. Its method freeze returns a copy that never changes.
// The copy costs a page table and shares the pages, each of which the list copies when it first
// writes to it. So a snapshot is taken between two entries, and written by another goroutine while
// later entries are applied.
//
// A pointer to an element is good until the next change of the list.
type cowList[T any] struct {
	pages   []page[T]
	n       int    // the number of elements
	freezes uint32 // counts the calls of freeze
}

// pageLen is the number of elements of a full page: 15 accounts with their keys take 2 KB.
const pageLen = 15

// page is a part of a list. Its elements may be written to only if the page is newer than the last
// frozen copy: if freezes is the list's. An older page is shared with that copy.
type page[T any] struct {
	items   []T
	freezes uint32
	// written has bit i set if element i was pushed, or returned by writable, since the list was
	// frozen.
	written uint32
}

func bit(i int) uint32 { return 1 << (i % pageLen) }

// get returns element i for reading.
func (v *cowList[T]) get(i int) *T { return &v.pages[i/pageLen].items[i%pageLen] }

// writable returns element i for writing. First is true if that is the first time since the list
// was frozen. What the element points to is then still shared with the frozen copy.
func (v *cowList[T]) writable(i int) (at *T, first bool) {
	p := v.page(i / pageLen)
	first = p.written&bit(i) == 0
	p.written |= bit(i)
	return &p.items[i%pageLen], first
}

// page returns page i for writing. It copies the page if that is shared.
func (v *cowList[T]) page(i int) *page[T] {
	p := &v.pages[i]
	if p.freezes != v.freezes {
		p.items, p.freezes, p.written = append(make([]T, 0, cap(p.items)), p.items...), v.freezes, 0
	}
	return p
}

// push appends x, and returns a pointer to it. The first page grows as it fills, since most lists
// have only one.
func (v *cowList[T]) push(x T) *T {
	if v.n%pageLen == 0 {
		size := pageLen
		if v.n == 0 {
			size = 1
		}
		v.pages = append(v.pages, page[T]{items: make([]T, 0, size), freezes: v.freezes})
	}
	p := v.page(v.n / pageLen)
	if len(p.items) == cap(p.items) {
		p.items = append(make([]T, 0, min(2*cap(p.items), pageLen)), p.items...)
	}
	p.items = append(p.items, x)
	p.written |= bit(v.n)
	v.n++
	return &p.items[len(p.items)-1]
}

// remove removes element i. The last element moves to its index, and is returned, unless i was the
// last one.
func (v *cowList[T]) remove(i int) (moved *T) {
	last, first := v.writable(v.n - 1)
	if i != v.n-1 {
		moved, _ = v.writable(i)
		*moved = *last
		if first {
			v.pages[i/pageLen].written &^= bit(i)
		}
	}
	v.n--
	p := &v.pages[v.n/pageLen]
	p.written &^= bit(v.n)
	clear(p.items[len(p.items)-1:])
	if p.items = p.items[:len(p.items)-1]; len(p.items) == 0 {
		*p = page[T]{}
		v.pages = v.pages[:len(v.pages)-1]
	}
	return moved
}

// all ranges over the elements, for reading.
func (v *cowList[T]) all() iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range v.n {
			if !yield(*v.get(i)) {
				return
			}
		}
	}
}

// image returns a frozen copy, or, if frozen is false, one that is good until the next change of
// the list.
func (v *cowList[T]) image(frozen bool) cowList[T] {
	if !frozen {
		return *v
	}
	return v.freeze()
}

// freeze returns a copy that stays as it is. It costs 32 bytes for each page.
func (v *cowList[T]) freeze() cowList[T] {
	v.freezes++
	return cowList[T]{pages: slices.Clone(v.pages), n: v.n, freezes: v.freezes}
}
