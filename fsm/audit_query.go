package fsm

import (
	"slices"
	"strings"
	"time"
)

// AuditActions returns the actions that records may have, in alphabetical order.
func AuditActions() []string {
	return strings.Fields(`access.disable access.enable account.credit account.reset
		budget.create budget.delete budget.update client.create client.delete client.update
		cluster.members cluster.recover cluster.restore cluster.resume cluster.upgrade
		key.batch key.update member.join member.promote member.remove member.update
		override.clear override.set token.create token.revoke virtualkey.create virtualkey.revoke`)
}

// AuditQuery selects records. A zero field selects all.
type AuditQuery struct {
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
	View func(AuditRecord) (AuditRecord, bool)
}

// AuditHistory is the history as it was between two entries. Any goroutine may search it while
// later entries are applied.
type AuditHistory struct {
	queues [auditCategories][]*AuditRecord
}

// AuditHistory returns the present history, in constant time.
func (s *State) AuditHistory() AuditHistory { return AuditHistory{s.audit.Queues} }

// Audit is AuditHistory.Find on the present history.
func (s *State) Audit(q AuditQuery) []AuditRecord { return s.AuditHistory().Find(q) }

// Find returns the records that q selects, the newest first.
func (h AuditHistory) Find(q AuditQuery) (found []AuditRecord) {
	queues := h.queues
	for q.Limit <= 0 || len(found) < q.Limit {
		var newest *AuditRecord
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

func (q *AuditQuery) matchesChange(r *AuditRecord) bool {
	noun, _, _ := strings.Cut(r.Action, ".")
	switch {
	case q.Before != 0 && r.ID >= q.Before,
		q.Budget != "" && r.Budget != q.Budget,
		q.Action != "" && q.Action != r.Action && q.Action != noun,
		!q.Since.IsZero() && r.Actor.Time().Before(q.Since),
		!q.Until.IsZero() && !r.Actor.Time().Before(q.Until):
		return false
	case q.Key == "" || r.Key == q.Key:
		return true
	case r.Category == AuditImport:
		return slices.ContainsFunc(r.Changes, func(c AuditChange) bool {
			return c.Field == batchKeyPrefix+q.Key
		})
	}
	return q.BudgetWide && r.Key == "" && r.Budget != ""
}

// batchKeyPrefix precedes the key in the fields of a batch's record.
const batchKeyPrefix = "keys."
