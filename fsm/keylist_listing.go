package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

const (
	// listingPages is the number of pages that one scan of the accounts serves. Their keys take at
	// most 4 MB, and a scan of ten million accounts takes less time than sending these pages.
	listingPages = 50
	// leasedPages is the number of pages that one scan of the sessions serves, unless its sums of
	// leases become older than maxLeasedAge first.
	leasedPages  = 20
	maxLeasedAge = time.Second
)

// AccountListing carries the results of scans from one page of a list in key order to the next.
// Neither accounts nor sessions are sorted by key, so without it each page reads all of them, and
// the whole list takes quadratic time. A key that appears after a scan may be missed.
//
// The zero value starts a listing. It is not safe for concurrent use.
type AccountListing struct {
	// budget and cursor identify the page that follows. Any other page starts a new scan.
	budget, cursor string
	keys           []string // the selected keys after cursor, in order
	more           bool     // further keys follow those

	// leased has the sums of leases at leasedAt, for the keys up to leasedTo.
	leased   map[limitKey]budget.Credits
	leasedAt budget.Instant
	leasedTo string
}

// nextPage returns the keys of the page that a requests, their leases, and the next cursor.
func (l *AccountListing) nextPage(
	a *accountScan, limits []*ledger.Limit,
) (keys []string, leased map[limitKey]budget.Credits, next string) {
	// A scan is also needed if the caller has lost the permission for a selected key.
	isUnwanted := func(key string) bool { return !a.wants(rankedKey{key: key}) }
	keys = l.keys[:min(len(l.keys), a.N)]
	if l.budget != a.Budget || l.cursor != a.Cursor || len(keys) == 0 ||
		slices.ContainsFunc(keys, isUnwanted) {
		ahead := *a
		ahead.N *= listingPages
		selected, after := ahead.selectKeys(limits)
		*l = AccountListing{budget: a.Budget, keys: selected, more: after != ""}
		keys = selected[:min(len(selected), a.N)]
	}
	if len(keys) == 0 {
		return nil, nil, ""
	}
	l.cursor = keys[len(keys)-1]
	if l.cursor > l.leasedTo || a.now.Sub(l.leasedAt).Abs() > maxLeasedAge {
		ahead := l.keys[:min(len(l.keys), leasedPages*a.N)]
		l.leased, l.leasedAt, l.leasedTo = a.leased(ahead), a.now, ahead[len(ahead)-1]
	}
	l.keys = l.keys[len(keys):]
	if len(l.keys) == 0 && !l.more {
		return keys, l.leased, ""
	}
	return keys, l.leased, l.cursor
}
