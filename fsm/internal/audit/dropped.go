package audit

import (
	"math"
	"slices"
)

// ActionDrop is the action of a record that stands for evicted records. Its Target and Budget are
// their action and budget, and are empty if those are unknown or differ. Omitted is their number.
// It has the ID and the time of the newest of them, and no actor.
const ActionDrop = "audit.drop"

// maxDropRecords bounds the ActionDrop records that name a budget. Further budgets share one record
// for each action.
const maxDropRecords = 256

// countDropped adds n records like r, which is no longer stored, to their ActionDrop record.
func (l *Log) countDropped(r *Record, n uint64) {
	drop := Record{ID: r.ID, Actor: Actor{Wall: r.Actor.Wall}, Category: CategoryDropped,
		Action: ActionDrop, Target: r.Action, Budget: r.Budget}
	queue := l.queues[CategoryDropped]
	isSame := func(d *Record) bool { return d.Target == drop.Target && d.Budget == drop.Budget }
	if len(queue) >= maxDropRecords && !slices.ContainsFunc(queue, isSame) {
		drop.Budget = ""
	}
	if i := slices.IndexFunc(queue, isSame); i >= 0 {
		old := queue[i]
		drop.ID, drop.Actor.Wall = max(drop.ID, old.ID), max(drop.Actor.Wall, old.Actor.Wall)
		n += uint64(old.Omitted)
		l.remove(old)
	}
	drop.Omitted = int(min(n, math.MaxInt32))
	l.insert(&drop)
	l.trim(&drop)
}

// CountMissing reports the records that were evicted without an ActionDrop record, by a cluster
// before version 10. Only their IDs are known, so they get the time of the record that follows.
func (l *Log) CountMissing() {
	missing := l.lastID
	for _, r := range slices.Concat(l.queues[:]...) {
		n := 1
		if r.Category == CategoryDropped {
			n = max(n, r.Omitted)
		}
		missing -= min(missing, uint64(n))
	}
	if missing == 0 {
		return
	}
	newest := Record{ID: l.lastID}
	for _, r := range l.History().Find(Query{Dropped: true}) {
		if r.ID == newest.ID {
			newest.ID, newest.Actor.Wall = r.ID-1, r.Actor.Wall
		}
	}
	l.countDropped(&newest, missing)
}
