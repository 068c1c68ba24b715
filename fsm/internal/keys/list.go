package keys

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

// sortedList has keys and their values, sorted by key. Like a cow.List, it shares its pages with
// frozen copies, and copies a page when it first writes to it.
type sortedList[V value] struct {
	pages      []listPage[V] // none is empty
	generation uint32        // the number of frozen copies taken
}

// pageLen bounds the entries of a page. A million keys have a few thousand pages, so that both an
// insertion and a copy of the page table move little memory.
const pageLen = 256

type listPage[V value] struct {
	entries    []entry[V]
	generation uint32 // the page is shared with a frozen copy if this is not the list's
	overrides  int32  // the number of overrides in the page
}

type entry[V value] struct {
	key   string
	value V
}

// value is *Settings or Record.
type value interface{ Overrides() []*Override }

// search returns the page and the index in it at which key is or belongs. The list must not be
// empty.
func (l *sortedList[V]) search(key string) (page, i int, found bool) {
	page = sort.Search(len(l.pages)-1, func(p int) bool { return l.pages[p+1].entries[0].key > key })
	i, found = slices.BinarySearchFunc(l.pages[page].entries, key,
		func(e entry[V], key string) int { return cmp.Compare(e.key, key) })
	return page, i, found
}

func (l *sortedList[V]) writable(page int) *listPage[V] {
	p := &l.pages[page]
	if p.generation != l.generation {
		p.entries, p.generation = slices.Clone(p.entries), l.generation
	}
	return p
}

func (l *sortedList[V]) newPage(entries ...entry[V]) listPage[V] {
	p := listPage[V]{entries: slices.Clone(entries), generation: l.generation}
	for _, e := range entries {
		p.overrides += int32(len(e.value.Overrides()))
	}
	return p
}

// put inserts or replaces an entry. It returns the list's copy of the key, for the index to share.
func (l *sortedList[V]) put(key string, k V) string {
	if len(l.pages) == 0 {
		l.pages = append(l.pages, l.newPage(entry[V]{key, k}))
		return key
	}
	page, i, found := l.search(key)
	p := l.writable(page)
	p.overrides += int32(len(k.Overrides()))
	if found {
		p.overrides -= int32(len(p.entries[i].value.Overrides()))
		p.entries[i].value = k
		return p.entries[i].key
	}
	if p.entries = slices.Insert(p.entries, i, entry[V]{key, k}); len(p.entries) == pageLen {
		l.pages = slices.Replace(l.pages, page, page+1,
			l.newPage(p.entries[:pageLen/2]...), l.newPage(p.entries[pageLen/2:]...))
	}
	return key
}

// remove removes the entry of a key that is in the list.
func (l *sortedList[V]) remove(key string) {
	page, i, _ := l.search(key)
	p := l.writable(page)
	p.overrides -= int32(len(p.entries[i].value.Overrides()))
	switch p.entries = slices.Delete(p.entries, i, i+1); {
	case len(p.entries) == 0:
		l.pages = slices.Delete(l.pages, page, page+1)
	case len(p.entries) < cap(p.entries)/4:
		p.entries = slices.Clone(p.entries)
	}
}

// after yields the entries whose keys are greater than cursor, in order.
func (l *sortedList[V]) after(cursor string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		if len(l.pages) == 0 {
			return
		}
		page, i, found := l.search(cursor)
		if found {
			i++
		}
		for ; page < len(l.pages); page, i = page+1, 0 {
			for _, e := range l.pages[page].entries[i:] {
				if !yield(e.key, e.value) {
					return
				}
			}
		}
	}
}

// allOverrides yields the overrides of all keys, by key. It skips the pages that have none.
func (l *sortedList[V]) allOverrides() iter.Seq[*Override] {
	return func(yield func(*Override) bool) {
		for _, p := range l.pages {
			for i := 0; p.overrides > 0 && i < len(p.entries); i++ {
				for _, o := range p.entries[i].value.Overrides() {
					if !yield(o) {
						return
					}
				}
			}
		}
	}
}

// snapshot returns a frozen copy or, if frozen is false, a view that is valid until the next change
// of the list.
func (l *sortedList[V]) snapshot(frozen bool) sortedList[V] {
	if !frozen {
		return *l
	}
	l.generation++
	return sortedList[V]{pages: slices.Clone(l.pages)}
}
