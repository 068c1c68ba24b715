package transport

import (
	"context"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// ledgerServer exports and imports the ledger of a backup.
type ledgerServer struct {
	leasedv1.UnimplementedLedgerServer
	*Server
}

var _ leasedv1.LedgerServer = (*ledgerServer)(nil)

// ExportLedger reads one page of the ledger.
func (s *ledgerServer) ExportLedger(
	ctx context.Context, req *leasedv1.ExportLedgerRequest,
) (*leasedv1.ExportLedgerResponse, error) {
	var from fsm.LedgerCursor
	if cursor := req.GetCursor(); len(cursor) > 0 && backup.Decode(cursor, &from) != nil {
		return nil, invalid(fmt.Errorf("cursor: is %.40q, must be empty or that of the previous page",
			cursor))
	}
	decide := func(ctx context.Context) (*leasedv1.ExportLedgerResponse, error) {
		var (
			next   fsm.LedgerCursor
			page   backup.Page
			status fsm.LedgerStatus
		)
		err := s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
			next = from
			page, status = st.ExportLedger(&next, now)
		})
		switch {
		case err != nil:
			return nil, toStatus(err)
		case status == fsm.LedgerStale:
			return &leasedv1.ExportLedgerResponse{Stale: true}, nil
		}
		resp := &leasedv1.ExportLedgerResponse{Page: backup.Encode(page)}
		if status == fsm.LedgerMore {
			resp.NextCursor = backup.Encode(next)
		}
		return resp, checkSize(resp)
	}
	return call(ctx, s.Server, leasedv1.Ledger_ExportLedger_FullMethodName, req, decide)
}

// ImportLedger adds records from the backup during a staged restore.
func (s *ledgerServer) ImportLedger(
	ctx context.Context, req *leasedv1.ImportLedgerRequest,
) (*leasedv1.ImportLedgerResponse, error) {
	if err := wire.CheckKnown("import_ledger", req); err != nil {
		return nil, invalid(err)
	}
	c := fsm.Load{Backup: req.GetBackup(), Batch: &backup.Batch{}}
	if err := backup.Decode(req.GetBatch(), c.Batch); err != nil {
		return nil, invalid(fmt.Errorf("batch: %w", err))
	}
	if err := c.Validate(); err != nil {
		return nil, invalid(err)
	}
	return proposeRecovery(ctx, s.Server, leasedv1.Ledger_ImportLedger_FullMethodName, req,
		fsm.Command{Load: &c}, "import the ledger",
		func(bool) *leasedv1.ImportLedgerResponse { return &leasedv1.ImportLedgerResponse{} })
}

func encodeGap(g backup.Gap) *leasedv1.UsageGap {
	return &leasedv1.UsageGap{FromUnixMillis: int64(g.From), ToUnixMillis: int64(g.To),
		Cause: string(g.Cause)}
}
