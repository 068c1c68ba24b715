package overview

import "slices"

// MinFreeBytes is the free space below which a data directory counts as nearly full: it must hold
// the log and two snapshots of a large state. The alert LeasedDiskFull has the same threshold.
const MinFreeBytes = 1_000_000_000

// Condition is a problem that a node reports about itself. A node's conditions are the one source
// of its warnings, its health metric, its findings in 'leased doctor', and of why a working cluster
// member is not ready.
type Condition struct {
	Type ConditionType `json:"type"`
	// Check is the check of 'leased doctor' that reports the condition.
	Check   string `json:"check"`
	Message string `json:"message"`
	Action  string `json:"action"` // what an operator should do
	// NotReady is set if the condition takes the node out of service.
	NotReady bool `json:"not_ready,omitempty"`
}

// ConditionType identifies a kind of condition. It is also the label of its metric.
type ConditionType string

// The values of ConditionType.
const (
	ReplicaDiverged         ConditionType = "replica_diverged"
	DigestMismatch          ConditionType = "digest_mismatch"
	SnapshotRejected        ConditionType = "snapshot_rejected"
	InvariantViolated       ConditionType = "invariant_violated"
	ClusterConflict         ConditionType = "cluster_conflict"
	ElectionsSuspended      ConditionType = "elections_suspended"
	DiskStalled             ConditionType = "disk_stalled"
	DiskSpaceLow            ConditionType = "disk_space_low"
	AccountsNearlyFull      ConditionType = "accounts_nearly_full"
	HistoryNearlyFull       ConditionType = "history_nearly_full"
	ClockJumped             ConditionType = "clock_jumped"
	CalendarAhead           ConditionType = "calendar_ahead"
	CertificateExpired      ConditionType = "certificate_expired"
	CertificateExpiring     ConditionType = "certificate_expiring"
	CertificateReloadFailed ConditionType = "certificate_reload_failed"
	Plaintext               ConditionType = "plaintext"
	AccessDenied            ConditionType = "access_denied"
)

// conditionTypes describes each type. A type with a summary is critical: see Summary.
var conditionTypes = []struct {
	name           ConditionType
	check, summary string
}{
	{ReplicaDiverged, "replicas", "this node's state has diverged from the majority's"},
	{DigestMismatch, "replicas", "another node's state differs from this node's"},
	{SnapshotRejected, "state", "this node cannot load its own new snapshot"},
	{InvariantViolated, "state", "this node's state violates an invariant"},
	{ClusterConflict, "quorum", "a predecessor or successor of this cluster is running"},
	{ElectionsSuspended, "quorum", "this node starts no election, because of a recovered cluster"},
	{DiskStalled, "disk", "this node's disk is stalled"},
	{DiskSpaceLow, "space", ""},
	{AccountsNearlyFull, "capacity", ""},
	{HistoryNearlyFull, "capacity", ""},
	{ClockJumped, "clocks", ""},
	{CalendarAhead, "clocks", ""},
	{CertificateExpired, "tls", "this node's certificate has expired"},
	{CertificateExpiring, "tls", ""},
	{CertificateReloadFailed, "tls", ""},
	{Plaintext, "tls", ""},
	{AccessDenied, "access", ""},
}

// ConditionTypes returns all types.
func ConditionTypes() []ConditionType {
	all := make([]ConditionType, len(conditionTypes))
	for i, t := range conditionTypes {
		all[i] = t.name
	}
	return all
}

// NewCondition returns a condition that leaves the node ready.
func NewCondition(of ConditionType, message, action string) Condition {
	c := Condition{Type: of, Message: message, Action: action}
	for _, t := range conditionTypes {
		if t.name == of {
			c.Check = t.check
		}
	}
	return c
}

// Has reports whether one of the conditions is of a type.
func Has(conditions []Condition, of ConditionType) bool {
	return slices.ContainsFunc(conditions, func(c Condition) bool { return c.Type == of })
}

// Summary describes a critical condition without paths, names or addresses, for probes and other
// callers that are not authenticated. It is empty for a condition that does no harm yet.
func (c Condition) Summary() string {
	for _, t := range conditionTypes {
		if t.name == c.Type {
			return t.summary
		}
	}
	return ""
}

// String returns the condition as a warning.
func (c Condition) String() string { return c.Message + ": " + c.Action }
