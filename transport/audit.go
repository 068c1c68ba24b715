package transport

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// A page of audit records ends at either of these bounds.
const (
	maxAuditPage      = 500
	maxAuditPageBytes = 512 << 10
)

// auditServer reads the audit history.
type auditServer struct {
	leasedv1.UnimplementedAuditServer
	*Server
}

var _ leasedv1.AuditServer = (*auditServer)(nil)

// ListAuditRecords returns a page of the records that the caller may read.
func (s *auditServer) ListAuditRecords(
	ctx context.Context, req *leasedv1.ListAuditRecordsRequest,
) (*leasedv1.ListAuditRecordsResponse, error) {
	// An ignored filter would return records that the caller did not ask for.
	if err := wire.CheckKnown("audit", req); err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ListAuditRecordsResponse, error) {
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		g, err := s.grants(ctx)
		if err != nil {
			return nil, err
		}
		var history fsm.AuditHistory
		err = s.coordinator.Read(ctx, func(st *fsm.State, _ budget.Instant) {
			history = st.AuditHistory()
		})
		if err != nil {
			return nil, toStatus(err)
		}
		q := parseAuditQuery(req)
		size := q.Limit
		q.Limit++ // one more shows whether there is a next page
		q.View = fsm.AuditViewOf(g)
		return auditPage(history.Find(q), size), nil
	}
	return call(ctx, s.Server, leasedv1.Audit_ListAuditRecords_FullMethodName, req, decide)
}

func parseAuditQuery(req *leasedv1.ListAuditRecordsRequest) fsm.AuditQuery {
	q := fsm.AuditQuery{Budget: req.GetBudget(), Key: req.GetKey(), Client: req.GetClient(),
		Action: req.GetAction(), Before: req.GetBefore(), Limit: maxAuditPage, Dropped: true}
	if n := req.GetLimit(); n > 0 && n < maxAuditPage {
		q.Limit = int(n)
	}
	if nanos := req.GetSinceUnixNanos(); nanos != 0 {
		q.Since = time.Unix(0, nanos)
	}
	if nanos := req.GetUntilUnixNanos(); nanos != 0 {
		q.Until = time.Unix(0, nanos)
	}
	return q
}

// auditPage returns the first records, at most size of them.
func auditPage(records []fsm.AuditRecord, size int) *leasedv1.ListAuditRecordsResponse {
	resp, bytes := &leasedv1.ListAuditRecordsResponse{}, 0
	for i, r := range records {
		if i == size || bytes >= maxAuditPageBytes {
			resp.NextBefore = records[i-1].ID
			break
		}
		m := &leasedv1.AuditRecord{Id: r.ID, UnixNanos: r.Actor.Wall, Client: r.Actor.Client,
			Address: r.Actor.Address, Program: r.Actor.Program, Node: r.Actor.Node, Action: r.Action,
			Budget: r.Budget, Key: r.Key, Target: r.Target, Omitted: uint32(r.Omitted),
			ForClient: r.Actor.ForClient, ForAddress: r.Actor.ForAddress}
		for _, c := range r.Changes {
			m.Changes = append(m.Changes, &leasedv1.AuditChange{Field: c.Field, Old: c.Old, New: c.New})
		}
		resp.Records, bytes = append(resp.Records, m), bytes+proto.Size(m)
	}
	return resp
}
