package audit

import (
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/keymatch"
)

// Query selects records. A zero field selects all.
type Query struct {
	Budget string
	// Key selects a key's records, and batches that list the key, without their other keys.
	Key string
	// BudgetWide adds to a key's records the changes that apply to all keys of its budget.
	BudgetWide bool
	// Client is the actor's client name, address or program, or the caller for which it acted.
	Client string
	// Action is an action such as "budget.update", or its noun.
	Action string
	// Since and Until select the records with Since <= time < Until.
	Since, Until time.Time
	// Before selects the records with a lower ID, for paging.
	Before uint64
	// Limit is the maximum number of records.
	Limit int
	// Dropped adds the ActionDrop records that may stand for matching records.
	Dropped bool
	// View returns a record as the reader may see it, or false if the reader may not see it. The other
	// fields select from its results.
	View func(Record) (Record, bool)
}

// History is an immutable view of the log. Any goroutine may search it while the log changes.
type History struct {
	queues [numCategories][]*Record
}

// Find returns the records that q selects, the newest first.
func (h History) Find(q Query) (found []Record) {
	queues := h.queues
	for q.Limit <= 0 || len(found) < q.Limit {
		var newest *Record
		for _, queue := range queues {
			if n := len(queue); n > 0 && (newest == nil || queue[n-1].ID > newest.ID) {
				newest = queue[n-1]
			}
		}
		if newest == nil {
			break
		}
		queues[newest.Category] = queues[newest.Category][:len(queues[newest.Category])-1]
		if !q.matchesChange(newest) {
			continue
		}
		r, visible := *newest, true
		if q.View != nil {
			r, visible = q.View(r)
		}
		if visible && q.matchesActor(&r) {
			found = append(found, q.withoutOtherKeys(r))
		}
	}
	return found
}

// matchesChange applies the filters that do not depend on Query.View.
func (q *Query) matchesChange(r *Record) bool {
	switch {
	case q.Before != 0 && r.ID >= q.Before, !q.Since.IsZero() && r.Actor.Time().Before(q.Since):
		return false
	case r.Category == CategoryDropped: // its keys and its earliest time are unknown
		return q.Dropped && (q.Budget == "" || r.Budget == "" || r.Budget == q.Budget) &&
			(r.Target == "" || q.matchesAction(r.Target) || q.matchesAction(r.Action))
	case q.Budget != "" && r.Budget != q.Budget, !q.matchesAction(r.Action),
		!q.Until.IsZero() && !r.Actor.Time().Before(q.Until):
		return false
	case q.Key == "" || q.matchesKey(r.Key):
		return true
	case r.Category.hasBatches():
		return r.Target == q.Key || slices.ContainsFunc(r.Changes, q.listsKey)
	}
	return q.BudgetWide && r.Key == "" && r.Budget != ""
}

func (q *Query) matchesAction(action string) bool {
	noun, _, _ := strings.Cut(action, ".")
	return q.Action == "" || q.Action == action || q.Action == noun
}

func (q *Query) matchesKey(key string) bool {
	return key == q.Key || keymatch.Display(key) == q.Key
}

func (q *Query) listsKey(c Change) bool {
	key, isKey := strings.CutPrefix(c.Field, batchKeyPrefix)
	return isKey && q.matchesKey(key)
}

func (q *Query) matchesActor(r *Record) bool {
	a := &r.Actor
	return r.Category == CategoryDropped || slices.Contains(
		[]string{"", a.Client, a.Address, a.Program, a.ForClient, a.ForAddress}, q.Client)
}

// withoutOtherKeys reduces a batch to the changes of Query.Key.
func (q *Query) withoutOtherKeys(r Record) Record {
	if q.Key != "" && r.Category.hasBatches() && slices.ContainsFunc(r.Changes, q.listsKey) {
		isOther := func(c Change) bool { return !q.listsKey(c) }
		r.Changes, r.Omitted = slices.DeleteFunc(slices.Clone(r.Changes), isOther), 0
	}
	return r
}

// ViewOf returns the Query.View of a reader. Operators see everything. Others see the
// records of the budgets and keys that they may read, and addresses only if they may read all
// budgets.
func ViewOf(g access.Grants) func(Record) (Record, bool) {
	readsAll := g.MayReadAll()
	return func(r Record) (Record, bool) {
		if !readsAll {
			r.Actor.Address, r.Actor.ForAddress = "", ""
		}
		switch {
		case r.Category == CategoryDropped: // it names no key and no actor
			return r, g.MaySee(r.Budget) || r.Budget == "" && g.MaySeeAny()
		case r.Category == CategoryAccess, r.Category == CategoryCluster:
			return r, g.Operates()
		case r.Category == CategoryVirtualKey:
			return r, g.MayRead(access.VirtualKeys, nil)
		case r.Key != "":
			return r, g.MayRead(r.Budget, budget.Labels{{Name: "key", Value: r.Key}})
		}
		return r, g.MayRead(r.Budget, nil)
	}
}
