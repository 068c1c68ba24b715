package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/core/backup"
)

// The audit records of a backup keep their IDs in a restored cluster. The few records that the new
// cluster has made before the restore get the IDs after them.

func importedAuditRecord(in backup.AuditRecord) *AuditRecord {
	actor := Actor{Client: in.Client, Address: in.Address, Program: in.Program, Node: in.Node,
		Wall: in.UnixNanos}
	r := &AuditRecord{ID: in.ID, Actor: actor.Bounded(), Category: auditCategoryNamed(in.Category),
		Action: in.Action, Budget: in.Budget, Key: in.Key, Target: in.Target, Omitted: in.Omitted}
	for _, c := range in.Changes {
		r.Changes = append(r.Changes, AuditChange(c))
	}
	return r
}

// renumber adds n to the IDs of all records. It copies them, since a snapshot may be reading them.
func (h *auditState) renumber(n uint64) {
	h.Last += n
	for category, queue := range h.Queues {
		queue = slices.Clone(queue)
		for i, r := range queue {
			moved := *r
			moved.ID += n
			queue[i] = &moved
		}
		h.Queues[category] = queue
	}
}

// insert stores a record under its own ID, unless that is in use.
func (h *auditState) insert(r *AuditRecord) {
	byID := func(a, b *AuditRecord) int { return cmp.Compare(a.ID, b.ID) }
	for _, queue := range h.Queues {
		if _, found := slices.BinarySearchFunc(queue, r, byID); found {
			return
		}
	}
	queue := h.Queues[r.Category]
	i, _ := slices.BinarySearchFunc(queue, r, byID)
	h.store(r, slices.Concat(queue[:i], []*AuditRecord{r}, queue[i:]))
}

// evictsRestored reports whether storing a record would evict one of the backup's during its
// restore. A restore puts every budget and key again, which could replace the whole audit log. Such
// a record is only in the leader's log, unless it is about the cluster or access control.
func (s *State) evictsRestored(r *AuditRecord) bool {
	if !s.Restoring() || r.Category == AuditCluster || r.Category == AuditAccess {
		return false
	}
	queue := s.audit.Queues[r.Category]
	return len(queue) > 0 && queue[0].ID <= s.origin.LastAuditID &&
		(len(queue) >= MaxAuditRecords || s.audit.bytes[r.Category]+r.size() > MaxAuditBytes)
}
