package node

import (
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/overview"
)

// leaderLog remembers who led the cluster since this node started, as far as the node knew: at most
// overview.MaxLeaders changes. Two within a moment may count as one.
type leaderLog struct {
	mu    sync.Mutex
	terms []ledTerm // the oldest first
}

// ledTerm is when a node learned of a leader, or that it knows none.
type ledTerm struct {
	leader string
	term   uint64
	at     time.Time
}

// note says who leads now; empty: nobody is known.
func (l *leaderLog) note(leader string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := ledTerm{} // nobody is known before the first leader
	if n := len(l.terms); n > 0 {
		last = l.terms[n-1]
	}
	if last.leader == leader && (last.term == term || leader == "") {
		return
	}
	if len(l.terms) == overview.MaxLeaders {
		l.terms = slices.Delete(l.terms, 0, 1)
	}
	l.terms = append(l.terms, ledTerm{leader, term, time.Now()})
}

func (l *leaderLog) list() []overview.Leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := make([]overview.Leadership, len(l.terms))
	for i, t := range l.terms {
		list[i] = overview.Leadership{Leader: t.leader, Term: t.term,
			BeganAgoMS: time.Since(t.at).Milliseconds()}
	}
	return list
}
