package overview

import (
	"cmp"
	"slices"
	"strings"
)

// Top keeps the first few of many elements, in order. It counts all.
type Top[T any] struct {
	most  int
	order func(a, b T) int
	items []T
	total int
}

// NewTop returns a Top that keeps at most most elements. Those that order puts first are kept.
func NewTop[T any](most int, order func(a, b T) int) *Top[T] {
	return &Top[T]{most: most, order: order, items: []T{}}
}

// Add counts x, and keeps it if it is one of the first.
func (t *Top[T]) Add(x T) {
	t.total++
	if n := len(t.items); n > 0 && n == t.most && t.order(x, t.items[n-1]) > 0 {
		return // the usual case in a long scan
	}
	at, _ := slices.BinarySearchFunc(t.items, x, t.order)
	if at >= t.most {
		return
	}
	if len(t.items) == t.most {
		t.items = t.items[:t.most-1]
	}
	t.items = slices.Insert(t.items, at, x)
}

// Items returns what was kept, and how many there were.
func (t *Top[T]) Items() (kept []T, total int) { return t.items, t.total }

// Share returns the part of the limit that is used, 0 to 1, or more if the limit was lowered.
func (l Limit) Share() float64 { return share(l.Used, l.Amount) }

func share(part, of int64) float64 { return float64(part) / float64(max(1, of)) }

// ByUse orders limits by their use, the fullest first, and then by name.
func ByUse(a, b Limit) int {
	return cmp.Or(cmp.Compare(b.Share(), a.Share()), cmp.Compare(a.Budget, b.Budget),
		cmp.Compare(a.Key, b.Key), cmp.Compare(a.Text, b.Text))
}

// ByHolding orders holders by the largest part of a limit that they have, and then by age.
func ByHolding(a, b Holder) int {
	return cmp.Or(cmp.Compare(b.largest(), a.largest()), cmp.Compare(a.Session, b.Session))
}

func (h Holder) largest() (part float64) {
	for _, o := range h.Holdings {
		part = max(part, share(o.Amount, o.Of))
	}
	return part
}

// ByCount orders denials, the most frequent first.
func ByCount(a, b Denial) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Budget, b.Budget),
		cmp.Compare(a.Text, b.Text), cmp.Compare(a.Reason, b.Reason))
}

// Search finds names that have a text in them, in upper or lower case.
type Search string

// MaxSearch bounds the text of a search, in bytes.
const MaxSearch = 256

// In reports whether one of the names has the text in it. An empty text is in all.
func (s Search) In(names ...string) bool {
	return s == "" || slices.ContainsFunc(names, func(name string) bool {
		return strings.Contains(strings.ToLower(name), strings.ToLower(string(s)))
	})
}
