package keymatch

import (
	"cmp"
	"slices"
	"strings"
)

// maxChunk bounds the entries that an insertion into a chunk moves.
const maxChunk = 256

// entry records that a key has a field, which applies to the accounts with a name.
type entry struct {
	name  string
	field Field
	key   string
}

func (e entry) compare(other entry) int {
	if c := strings.Compare(e.name, other.name); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(e.field, other.field), strings.Compare(e.key, other.key))
}

// sortedSet is a sorted list of entries, in chunks of 1..maxChunk. The zero value is empty.
type sortedSet [][]entry

// search returns the position of e, or where to insert it. The set must not be empty.
func (s sortedSet) search(e entry) (chunk, i int, found bool) {
	chunk, _ = slices.BinarySearchFunc(s[:len(s)-1], e,
		func(c []entry, e entry) int { return c[len(c)-1].compare(e) })
	i, found = slices.BinarySearchFunc(s[chunk], e, entry.compare)
	return chunk, i, found
}

// ceiling returns the first entry that is not less than e, or nil.
func (s sortedSet) ceiling(e entry) *entry {
	if len(s) == 0 {
		return nil
	}
	if chunk, i, _ := s.search(e); i < len(s[chunk]) {
		return &s[chunk][i]
	}
	return nil
}

// set adds or removes an entry.
func (s *sortedSet) set(e entry, present bool) {
	if present {
		s.add(e)
	} else {
		s.remove(e)
	}
}

func (s *sortedSet) add(e entry) {
	if len(*s) == 0 {
		*s = sortedSet{{e}}
		return
	}
	chunk, i, found := s.search(e)
	if found {
		return
	}
	c := slices.Insert((*s)[chunk], i, e)
	if (*s)[chunk] = c; len(c) > maxChunk {
		*s = slices.Replace(*s, chunk, chunk+1, slices.Clone(c[:len(c)/2]), slices.Clone(c[len(c)/2:]))
	}
}

func (s *sortedSet) remove(e entry) {
	if len(*s) == 0 {
		return
	}
	chunk, i, found := s.search(e)
	if !found {
		return
	}
	switch c := slices.Delete((*s)[chunk], i, i+1); {
	case len(c) == 0:
		*s = slices.Delete(*s, chunk, chunk+1)
	case len(c) < cap(c)/4: // release the unused capacity
		(*s)[chunk] = slices.Clone(c)
	default:
		(*s)[chunk] = c
	}
}
