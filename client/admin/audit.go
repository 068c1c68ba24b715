package admin

import (
	"context"
	"math"
	"time"
	"unicode/utf8"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// AuditQuery selects the audit records that match every field that is set.
type AuditQuery struct {
	Budget string // also a deleted one
	Key    string // the record of a batch is returned without its other keys
	Client string // the actor's client name, address or program, or the caller that it acted for
	Action string // an action such as "budget.update", or its noun
	// Since and Until select the records with Since <= Time < Until.
	Since, Until time.Time
	Limit        int // the maximum number of records; 0 means all
}

// AuditRecord describes one change of the cluster's configuration.
//
// A record with the action "audit.drop" stands for records that the cluster no longer has, and that
// may have matched the query. Target is their action, Omitted their number, and Time the latest of
// their times. An empty Target or Budget means any.
type AuditRecord struct {
	ID   uint64    `json:"id"`            // numbers a cluster's records from 1
	Time time.Time `json:"time,omitzero"` // by the leader's wall clock, in UTC
	// Client is the name of the authenticated client, or empty without authentication.
	Client string `json:"client,omitempty"`
	// Address is the host that the request came from. Only clients that may read all budgets see it.
	Address string `json:"address,omitempty"`
	// Program is the name that the calling program gave itself. It is not verified.
	Program string `json:"program,omitempty"`
	// ForClient and ForAddress are the name and the host of the caller for which the sender, such as
	// an agent, says that it acted. The cluster does not verify them.
	ForClient  string `json:"for_client,omitempty"`
	ForAddress string `json:"for_address,omitempty"`
	// Node is the ID of the leader, if it made the change by itself.
	Node   string `json:"node,omitempty"`
	Action string `json:"action"` // a noun and a verb, such as "budget.update"
	// Budget and Key name what was changed. Target names anything else: a client or a member.
	Budget  string        `json:"budget,omitempty"`
	Key     string        `json:"key,omitempty"`
	Target  string        `json:"target,omitempty"`
	Changes []AuditChange `json:"changes"`
	Omitted int           `json:"omitted,omitempty"` // further changes that are not listed
}

// AuditChange is the old and the new value of a field. An empty value means that it was not set.
type AuditChange struct {
	Field string `json:"field"`
	Old   string `json:"old,omitempty"`
	New   string `json:"new,omitempty"`
}

// Audit returns the records that q selects and this client may read, the newest first. Errors match
// ErrInvalid, ErrNotAllowed, ErrClosed, or ErrUnavailable
// together with ctx's error.
func (c *Client) Audit(ctx context.Context, q AuditQuery) ([]AuditRecord, error) {
	if q.Limit < 0 {
		return nil, rpc.Invalidf("audit: limit is %d, must be at least 0", q.Limit)
	}
	for _, text := range []string{q.Budget, q.Key, q.Client, q.Action} {
		if !utf8.ValidString(text) {
			return nil, rpc.Invalidf("audit: filter is %q, must be UTF-8", text)
		}
	}
	req := &leasedv1.ListAuditRecordsRequest{Budget: q.Budget, Key: q.Key, Client: q.Client,
		Action: q.Action, SinceUnixNanos: auditBound(q.Since), UntilUnixNanos: auditBound(q.Until)}
	var records []AuditRecord
	for {
		if q.Limit > 0 {
			req.Limit = uint32(min(q.Limit-len(records), math.MaxInt32))
		}
		var resp *leasedv1.ListAuditRecordsResponse
		err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
			resp, err = leasedv1.NewAuditClient(node).ListAuditRecords(ctx, req)
			return err
		})
		if err != nil {
			return nil, rpc.Errorf("audit: %w", err)
		}
		for _, r := range resp.GetRecords() {
			records = append(records, toAuditRecord(r))
		}
		req.Before = resp.GetNextBefore()
		if req.GetBefore() == 0 || q.Limit > 0 && len(records) >= q.Limit {
			return records, nil
		}
	}
}

// auditBound returns t in Unix nanoseconds, clamped to what the request can express. It is 0 only
// for the zero time.
func auditBound(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(1, int64(t.Sub(time.Unix(0, 0)))) // Sub saturates
}

func toAuditRecord(m *leasedv1.AuditRecord) AuditRecord {
	r := AuditRecord{ID: m.GetId(), Client: m.GetClient(), Address: m.GetAddress(),
		Program: m.GetProgram(), Node: m.GetNode(), Action: m.GetAction(), Budget: m.GetBudget(),
		Key: m.GetKey(), Target: m.GetTarget(), Omitted: int(m.GetOmitted()),
		ForClient: m.GetForClient(), ForAddress: m.GetForAddress()}
	if nanos := m.GetUnixNanos(); nanos != 0 {
		r.Time = time.Unix(0, nanos).UTC()
	}
	for _, c := range m.GetChanges() {
		r.Changes = append(r.Changes, AuditChange{c.GetField(), c.GetOld(), c.GetNew()})
	}
	return r
}
