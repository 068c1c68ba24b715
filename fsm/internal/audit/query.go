package audit

import (
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/keymatch"
)

// Query selects records. A zero field selects all.
type Query struct {
	Budget string
	// Key selects a key's records, and batches that list the key.
	Key string
	// BudgetWide adds to a key's records the changes that apply to all keys of its budget.
	BudgetWide bool
	// Client is the actor's client name, address or program.
	Client string
	// Action is an action such as "budget.update", or its noun.
	Action string
	// Since and Until select the records with Since <= time < Until.
	Since, Until time.Time
	// Before selects the records with a lower ID, for paging.
	Before uint64
	// Limit is the maximum number of records.
	Limit int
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
		if a := r.Actor; visible &&
			(q.Client == "" || q.Client == a.Client || q.Client == a.Address || q.Client == a.Program) {
			found = append(found, r)
		}
	}
	return found
}

// matchesChange applies the filters that do not depend on Query.View.
func (q *Query) matchesChange(r *Record) bool {
	noun, _, _ := strings.Cut(r.Action, ".")
	switch {
	case q.Before != 0 && r.ID >= q.Before,
		q.Budget != "" && r.Budget != q.Budget,
		q.Action != "" && q.Action != r.Action && q.Action != noun,
		!q.Since.IsZero() && r.Actor.Time().Before(q.Since),
		!q.Until.IsZero() && !r.Actor.Time().Before(q.Until):
		return false
	case q.Key == "" || r.Key == q.Key || keymatch.Display(r.Key) == q.Key:
		return true
	case r.Category == CategoryImport:
		return slices.ContainsFunc(r.Changes, func(c Change) bool {
			return c.Field == batchKeyPrefix+q.Key
		})
	}
	return q.BudgetWide && r.Key == "" && r.Budget != ""
}

// ViewOf returns the Query.View of a reader. Operators see everything. Others see the
// records of the budgets and keys that they may read, and addresses only if they may read all
// budgets.
func ViewOf(g access.Grants) func(Record) (Record, bool) {
	readsAll := g.MayReadAll()
	return func(r Record) (Record, bool) {
		if !readsAll {
			r.Actor.Address = ""
		}
		switch {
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
