package twin

import (
	"cmp"
	"slices"
)

// expiries are charges ordered by the instant until which they may be spent.
type expiries struct {
	list []expiry
	sum  int64
}

type expiry struct{ at, n int64 }

// add charges n credits to an instant. A negative n reduces a charge, unless it was dropped.
func (x *expiries) add(at, n int64) {
	i, found := slices.BinarySearchFunc(x.list, at, func(e expiry, at int64) int {
		return cmp.Compare(e.at, at)
	})
	switch {
	case !found && n <= 0:
		return
	case !found:
		x.list = slices.Insert(x.list, i, expiry{at, n})
	case x.list[i].n+n == 0:
		x.list = slices.Delete(x.list, i, i+1)
	default:
		x.list[i].n += n
	}
	x.sum += n
}

// due reports whether a charge ends at or before t.
func (x *expiries) due(t int64) bool { return len(x.list) > 0 && x.list[0].at <= t }

// drop removes the charges that end at or before t.
func (x *expiries) drop(t int64) {
	for x.due(t) {
		x.sum, x.list = x.sum-x.list[0].n, x.list[1:]
	}
}

// last returns when the last charge ends, or 0 if there is none. The receiver may be nil.
func (x *expiries) last() int64 {
	if x == nil || len(x.list) == 0 {
		return 0
	}
	return x.list[len(x.list)-1].at
}
