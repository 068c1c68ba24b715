package fsm

import (
	"slices"

	"github.com/leased-io/leased/fsm/internal/cow"
)

// sessionLRU lists the sessions from the least to the most recently touched.
type sessionLRU struct {
	oldest, newest *session // the ends of a doubly linked list
	touches        uint64   // counts the calls of add and touch
	// list has the same sessions in any order, for snapshots.
	list cow.List[*session]
	// sources has the sources of the sessions.
	sources sourcePool
}

// add adds a session as the most recently touched one.
func (r *sessionLRU) add(ss *session) {
	ss.listIndex, ss.Source = int32(r.list.Len()), r.sources.retain(ss.Source)
	r.list.Push(ss)
	r.link(ss)
}

// remove takes a session out.
func (r *sessionLRU) remove(ss *session) {
	r.unlink(ss)
	r.sources.release(ss.Source)
	if moved := r.list.Remove(int(ss.listIndex)); moved != nil {
		(*moved).listIndex = ss.listIndex
	}
}

// touch makes a session the most recently touched one.
func (r *sessionLRU) touch(ss *session) {
	r.unlink(ss)
	r.link(ss)
}

// writable returns a session that may be written to. If a snapshot may still be reading ss, that is
// a copy, which has taken the place of ss in the list.
func (r *sessionLRU) writable(ss *session) *session {
	at, first := r.list.Writable(int(ss.listIndex))
	if !first {
		return ss
	}
	own := *ss
	own.Asked, own.Leases = slices.Clone(ss.Asked), slices.Clone(ss.Leases)
	own.Family = ss.Family.clone()
	*at = &own
	r.join(own.older, &own)
	r.join(&own, own.newer)
	return &own
}

func (r *sessionLRU) link(ss *session) {
	r.touches++
	ss.touchedSeq = r.touches
	r.join(r.newest, ss)
	r.join(ss, nil)
}

func (r *sessionLRU) unlink(ss *session) {
	r.join(ss.older, ss.newer)
	ss.older, ss.newer = nil, nil
}

// join makes newer follow older. A nil session stands for the end of the list.
func (r *sessionLRU) join(older, newer *session) {
	if older != nil {
		older.newer = newer
	} else {
		r.oldest = newer
	}
	if newer != nil {
		newer.older = older
	} else {
		r.newest = older
	}
}
