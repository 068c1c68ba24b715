package transport

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// recoveryServer has the leader back up usage, restore in stages, and resume long limits.
type recoveryServer struct {
	leasedv1.UnimplementedRecoveryServer
	*Server
}

var _ leasedv1.RecoveryServer = (*recoveryServer)(nil)

// readsAllBudgets is the permission for GetRecovery, which names budgets.
var readsAllBudgets = need{what: "read all budgets",
	may: func(g access.Grants, _ *fsm.State, _ any) bool { return g.MayReadAll() }}

// BackupUsage reads one page of the usage of a budget's long limits.
func (s *recoveryServer) BackupUsage(
	ctx context.Context, req *leasedv1.BackupUsageRequest,
) (*leasedv1.BackupUsageResponse, error) {
	c := req.GetCursor()
	at := fsm.UsageCursor{Limit: int(c.GetLimit()), Serial: c.GetSerial(),
		Window: budget.Window(c.GetWindow()), Row: int(c.GetRow())}
	decide := func(ctx context.Context) (*leasedv1.BackupUsageResponse, error) {
		var (
			page []budget.CarriedUsage
			next fsm.UsageCursor
			more bool
		)
		err := s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
			page, next, more = st.BackupUsage(req.GetBudget(), at, now)
		})
		if err != nil {
			return nil, toStatus(err)
		}
		resp := &leasedv1.BackupUsageResponse{Usage: wire.EncodeCarried(page)}
		if more {
			resp.Next = &leasedv1.BackupUsageCursor{Limit: uint32(next.Limit), Serial: next.Serial,
				Window: int64(next.Window), Row: uint32(next.Row)}
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Recovery_BackupUsage_FullMethodName, req, decide)
}

// BeginRestore starts a staged restore.
func (s *recoveryServer) BeginRestore(
	ctx context.Context, req *leasedv1.BeginRestoreRequest,
) (*leasedv1.BeginRestoreResponse, error) {
	if err := wire.CheckKnown("begin_restore", req); err != nil {
		return nil, invalid(err)
	}
	c, err := parseTakeOver(ctx, req.GetRestore())
	c.Staged, c.Adopt, c.WindowTime = true, req.GetAdopt(), time.Duration(req.GetWindowTimeNanos())
	if id := req.GetLineageId(); id != "" {
		c.Lineage = fsm.Lineage{ID: id, Since: backup.UnixMillis(s.cluster.Wall().UnixMilli())}
	}
	if err == nil {
		err = c.Validate()
	}
	if err != nil {
		return nil, invalid(err)
	}
	return proposeRecovery(ctx, s.Server, leasedv1.Recovery_BeginRestore_FullMethodName, req,
		fsm.Command{TakeOver: &c}, fmt.Sprintf("restore backup %.12s", c.Backup),
		func(changed bool) *leasedv1.BeginRestoreResponse {
			return &leasedv1.BeginRestoreResponse{Already: !changed}
		})
}

// LoadUsage adds usage from the backup to a restored budget.
func (s *recoveryServer) LoadUsage(
	ctx context.Context, req *leasedv1.LoadUsageRequest,
) (*leasedv1.LoadUsageResponse, error) {
	if err := wire.CheckKnown("load_usage", req); err != nil {
		return nil, invalid(err)
	}
	usage, err := wire.DecodeCarried(req.GetUsage())
	c := fsm.Load{Backup: req.GetBackup(), Budget: req.GetBudget(), Usage: usage}
	if err == nil {
		err = c.Validate()
	}
	if err != nil {
		return nil, invalid(err)
	}
	return proposeRecovery(ctx, s.Server, leasedv1.Recovery_LoadUsage_FullMethodName, req,
		fsm.Command{Load: &c}, fmt.Sprintf("load the usage of budget %.140q", c.Budget),
		func(bool) *leasedv1.LoadUsageResponse { return &leasedv1.LoadUsageResponse{} })
}

// FinishRestore ends a staged restore.
func (s *recoveryServer) FinishRestore(
	ctx context.Context, req *leasedv1.FinishRestoreRequest,
) (*leasedv1.FinishRestoreResponse, error) {
	c := fsm.Load{Backup: req.GetBackup(), Finish: true}
	if err := c.Validate(); err != nil {
		return nil, invalid(err)
	}
	return proposeRecovery(ctx, s.Server, leasedv1.Recovery_FinishRestore_FullMethodName, req,
		fsm.Command{Load: &c}, "finish the restore",
		func(bool) *leasedv1.FinishRestoreResponse { return &leasedv1.FinishRestoreResponse{} })
}

// Resume opens the long limits of a restored cluster.
func (s *recoveryServer) Resume(
	ctx context.Context, req *leasedv1.ResumeRequest,
) (*leasedv1.ResumeResponse, error) {
	if err := wire.CheckKnown("resume", req); err != nil {
		return nil, invalid(err)
	}
	return proposeRecovery(ctx, s.Server, leasedv1.Recovery_Resume_FullMethodName, req,
		fsm.Command{Resume: &fsm.Resume{Budget: req.GetBudget()}}, "nothing was resumed",
		func(bool) *leasedv1.ResumeResponse { return &leasedv1.ResumeResponse{} })
}

// proposeRecovery has the leader commit a command. What begins the message of a refusal.
func proposeRecovery[T any, R interface {
	*T
	proto.Message
}](
	ctx context.Context, s *Server, method string, req proto.Message, cmd fsm.Command, what string,
	respond func(changed bool) R,
) (R, error) {
	return call(ctx, s, method, req, func(ctx context.Context) (R, error) {
		res, err := s.commit(ctx, cmd, what)
		if err != nil {
			return nil, err
		}
		return respond(res.Changed), nil
	})
}

// GetRecovery reads the progress of the restore.
func (s *recoveryServer) GetRecovery(
	ctx context.Context, req *leasedv1.GetRecoveryRequest,
) (*leasedv1.GetRecoveryResponse, error) {
	decide := func(ctx context.Context) (*leasedv1.GetRecoveryResponse, error) {
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		var r fsm.Recovery
		resp := &leasedv1.GetRecoveryResponse{}
		err = s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
			if r = st.Recovery(now); st.Last() != (fsm.Counters{}) {
				resp.UsedForNanos = max(1, int64(now))
			}
		})
		if err != nil {
			return nil, toStatus(err)
		}
		resp.Backup, resp.Restoring, resp.Resumed = r.Backup, r.Restoring, r.Resumed
		for _, c := range r.Closed {
			resp.Closed = append(resp.Closed, &leasedv1.ClosedLimit{Budget: c.Budget, Keyed: c.Keyed,
				Limit: wire.EncodeLimit(c.Limit), OpensInNanos: int64(c.OpensIn), Used: int64(c.Used),
				Credit: int64(c.Credit)})
		}
		return resp, checkSize(resp)
	}
	return call(ctx, s.Server, leasedv1.Recovery_GetRecovery_FullMethodName, req, decide)
}
