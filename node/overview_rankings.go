package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/search"
)

const (
	// maxInlineAccounts is the most accounts that an overview scans while its caller waits. That takes
	// a small part of the client's default timeout, also under load.
	maxInlineAccounts = 500_000
	// staleRanking is for how long a ranking counts as current after it became due for a new scan. An
	// older one is still shown to a viewer that polls rarely, but is marked as scanning.
	staleRanking = time.Minute
)

// rankings scans the accounts of a large state in the background, for one search at a time, so that
// the time of an overview does not depend on their number. A ranking only selects keys: their usage
// is read when the overview is made.
type rankings struct {
	// requests has size 0. A request is dropped during a scan, and the next poll repeats it.
	requests chan rankingRequest

	mu   sync.Mutex
	done []ranking // the oldest first, at most maxOverviews
}

type rankingRequest struct {
	of    overviewKey
	query search.Query
}

type ranking struct {
	*search.Ranking
	of  overviewKey
	due time.Time // when a viewer starts a new scan
}

func newRankings() *rankings { return &rankings{requests: make(chan rankingRequest)} }

// search returns the lists of an overview, for a state with so many accounts.
func (r *rankings) search(
	view search.View, of overviewKey, q search.Query, accounts int,
) *overview.Document {
	if accounts <= maxInlineAccounts {
		return search.Run(view, q)
	}
	latest := r.latest(of)
	if !time.Now().Before(latest.due) {
		select {
		case r.requests <- rankingRequest{of, q}:
		default:
		}
	}
	q.Ranking = latest.Ranking
	d := search.Run(view, q)
	d.Scanning = time.Since(latest.due) >= staleRanking
	return d
}

// latest returns the ranking of a search, or an empty one that is stale.
func (r *rankings) latest(of overviewKey) ranking {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, done := range r.done {
		if done.of == of {
			return done
		}
	}
	return ranking{Ranking: &search.Ranking{}}
}

// run serves the requests until ctx ends, which also ends a scan. After each scan it rests for as
// long as that took, so that all viewers together take half a processor at most.
func (r *rankings) run(ctx context.Context, view search.View) {
	untilDone := func(read func(*fsm.State)) {
		if ctx.Err() == nil {
			view(read)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-r.requests:
			began := time.Now()
			ranked := search.Rank(untilDone, request.query)
			took := time.Since(began)
			r.keep(ranking{Ranking: ranked, of: request.of,
				due: time.Now().Add(min(maxListsAge, listsReuse*took))})
			select {
			case <-ctx.Done():
			case <-time.After(took):
			}
		}
	}
}

func (r *rankings) keep(made ranking) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = slices.DeleteFunc(r.done, func(old ranking) bool { return old.of == made.of })
	r.done = append(r.done[max(0, len(r.done)+1-maxOverviews):], made)
}
