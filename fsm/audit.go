package fsm

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// The audit history records who changed the cluster's configuration, and how. Each category of
// change has its own bounded queue, so frequent changes never evict rare ones.

// Actor identifies who made a change, and when. Each text has at most MaxActorText bytes.
type Actor struct {
	// Client is the name of the authenticated client. It is empty without authentication.
	Client string `cbor:"1,keyasint,omitempty"`
	// Address is the host that the request came from, also if a follower forwarded it.
	Address string `cbor:"2,keyasint,omitempty"`
	// Program is the name that the calling program gives itself. It is not verified.
	Program string `cbor:"3,keyasint,omitempty"`
	// Node is the id of the leader, if it made the change by itself.
	Node string `cbor:"4,keyasint,omitempty"`
	// Wall is the leader's wall clock in Unix nanoseconds, or 0 if it is unknown. No decision uses it.
	Wall int64 `cbor:"5,keyasint,omitempty"`
}

// Bounds of the audit history.
const (
	// MaxActorText bounds each text of an Actor, in bytes. It fits a client's name.
	MaxActorText = 256
	// MaxAuditRecords and MaxAuditBytes bound each category. The oldest records are evicted first.
	MaxAuditRecords = 2000
	MaxAuditBytes   = 1 << 20
	// maxAuditChanges bounds the changed fields that one record lists.
	maxAuditChanges = 64
	// maxAuditText bounds a field's name and each of its values, in bytes.
	maxAuditText = 1024
)

// Bounded returns a with texts that are valid UTF-8 of at most MaxActorText bytes.
func (a Actor) Bounded() Actor {
	for _, text := range []*string{&a.Client, &a.Address, &a.Program, &a.Node} {
		*text = truncateText(*text, MaxActorText)
	}
	return a
}

// Name returns the best available name of the actor, for display.
func (a Actor) Name() string {
	switch {
	case a.Client != "":
		return a.Client
	case a.Node != "":
		return "node " + a.Node
	case a.Program != "" && a.Address != "":
		return a.Program + "@" + a.Address
	}
	return cmp.Or(a.Address, a.Program, "unknown")
}

// Time returns when the change was made, or the zero time if that is unknown.
func (a Actor) Time() time.Time {
	if a.Wall == 0 {
		return time.Time{}
	}
	return time.Unix(0, a.Wall).UTC()
}

// AuditCategory selects the queue that keeps a record. The numbers are in snapshots.
type AuditCategory uint8

// The categories.
const (
	AuditCluster    AuditCategory = iota // membership, upgrades and restores
	AuditAccess                          // clients, permissions and tokens
	AuditBudget                          // budget definitions and plans
	AuditOverride                        // overrides for all keys
	AuditKey                             // the settings of single keys
	AuditImport                          // batches of key settings
	AuditCredit                          // resets and credits
	AuditDerived                         // budgets that agents derive
	AuditVirtualKey                      // virtual keys of the LLM gateway
	auditCategories
)

// String returns the category's name in lower case.
func (c AuditCategory) String() string {
	names := [auditCategories]string{
		"cluster", "access", "budget", "override", "key", "import", "credit", "derived", "virtualkey"}
	if c >= auditCategories {
		return fmt.Sprintf("category %d", uint8(c))
	}
	return names[c]
}

// AuditRecord describes one change. It shares its Changes with the state, so they are read-only.
type AuditRecord struct {
	// ID numbers a cluster's records from 1. It is 0 before version 7, which keeps no history, and
	// for a record that is not stored: see evictsRestored.
	ID       uint64        `cbor:"1,keyasint"`
	Actor    Actor         `cbor:"2,keyasint"`
	Category AuditCategory `cbor:"3,keyasint"`
	// Action is a noun and a verb, such as "budget.update".
	Action string `cbor:"4,keyasint"`
	// Budget and Key name what was changed. Target names anything else: a client or a member.
	Budget  string        `cbor:"5,keyasint,omitempty"`
	Key     string        `cbor:"6,keyasint,omitempty"`
	Target  string        `cbor:"7,keyasint,omitempty"`
	Changes []AuditChange `cbor:"8,keyasint,omitempty"`
	// Omitted counts further changes that Changes does not list.
	Omitted int `cbor:"9,keyasint,omitempty"`
}

// AuditChange is the old and the new value of a field. An empty value means that it was not set.
type AuditChange struct {
	Field string `cbor:"1,keyasint" json:"field"`
	Old   string `cbor:"2,keyasint,omitempty" json:"old,omitempty"`
	New   string `cbor:"3,keyasint,omitempty" json:"new,omitempty"`
}

// String returns the change as "field: old -> new".
func (c AuditChange) String() string {
	return c.Field + ": " + cmp.Or(c.Old, "(none)") + " -> " + cmp.Or(c.New, "(none)")
}

// size approximates the memory that a record takes, in bytes.
func (r *AuditRecord) size() int {
	const recordOverhead, changeOverhead = 192, 48
	n := recordOverhead + len(r.Actor.Client) + len(r.Actor.Address) + len(r.Actor.Program) +
		len(r.Actor.Node) + len(r.Action) + len(r.Budget) + len(r.Key) + len(r.Target)
	for _, c := range r.Changes {
		n += changeOverhead + len(c.Field) + len(c.Old) + len(c.New)
	}
	return n
}

// truncateText returns text as valid UTF-8 of at most n bytes. An ellipsis marks a cut.
func truncateText(text string, n int) string {
	const ellipsis = "..."
	if text = strings.ToValidUTF8(text, "?"); len(text) <= n {
		return text
	}
	n -= len(ellipsis)
	for !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n] + ellipsis
}

// auditState is the replicated history, as it is in snapshots. A copy stays valid while the
// original changes, because no element of its slices is ever overwritten.
type auditState struct {
	Last uint64 `cbor:"1,keyasint"` // the ID of the latest record
	// Queues has the records of each category, the oldest first.
	Queues [auditCategories][]*AuditRecord `cbor:"2,keyasint"`
	// Cluster is the configuration that was recorded last.
	Cluster ClusterConfig `cbor:"3,keyasint"`

	bytes [auditCategories]int // the sizes of the records in each queue
}

// add numbers a record and stores it, evicting the oldest records of its category.
func (h *auditState) add(r *AuditRecord) {
	h.Last++
	r.ID = h.Last
	h.store(r, append(h.Queues[r.Category], r))
}

// store replaces the queue of a record's category by one that has the record too.
func (h *auditState) store(r *AuditRecord, queue []*AuditRecord) {
	size := h.bytes[r.Category] + r.size()
	for len(queue) > MaxAuditRecords || size > MaxAuditBytes {
		queue, size = queue[1:], size-queue[0].size()
	}
	h.Queues[r.Category], h.bytes[r.Category] = queue, size
}

// item returns the history for a snapshot, or nil if it is empty.
func (h auditState) item() *auditState {
	if h.Last == 0 {
		return nil
	}
	return &h
}

// readAudit restores the history from a snapshot's item, which may be nil.
func (s *State) readAudit(item *auditState) {
	if item == nil {
		return
	}
	s.audit = *item
	for category, queue := range item.Queues {
		for _, r := range queue {
			if r != nil { // auditOK rejects nil
				s.audit.bytes[category] += r.size()
			}
		}
	}
}

// HasAudit reports whether the cluster version keeps a history and accepts Command.Actor.
func (s *State) HasAudit() bool { return s.version.has(featureAudit) }

// auditOK: each queue is within its bounds and has records of its category, in order.
func auditOK(s *State) error {
	h := &s.audit
	if h.Last > 0 && !s.HasAudit() {
		return fmt.Errorf("there is an audit history at version %d", s.version)
	}
	for category, queue := range h.Queues {
		size, last := 0, uint64(0)
		for _, r := range queue {
			if r == nil || int(r.Category) != category || r.ID <= last || r.ID > h.Last {
				return fmt.Errorf("audit queue %d has %+v after record %d of %d", category, r, last, h.Last)
			}
			size, last = size+r.size(), r.ID
		}
		if len(queue) > MaxAuditRecords || size > MaxAuditBytes || size != h.bytes[category] {
			return fmt.Errorf("audit queue %d has %d records of %d bytes, and %d bytes are counted",
				category, len(queue), size, h.bytes[category])
		}
	}
	return nil
}
