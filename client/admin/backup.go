package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Backup is what a new cluster needs to take the place of one that is lost: its policy, and how
// far its numbers went. Who holds what is not part of it.
type Backup struct {
	ClusterTime  time.Duration // since the cluster's first epoch began
	AppliedIndex uint64
	Digest       string // running, of what the log did up to AppliedIndex
	DriftPPM     int64  // the max_clock_drift that its leases are cut for
	Cluster      string // the cluster's id; empty if it had none yet
	Last         Serials
	Budgets      []budget.Budget // by name
	// Removed has the limits that were replaced or deleted before, and of which leases may still be
	// spent, by budget and then by metric. Releases that did not know them left it empty.
	Removed []RemovedLimit
	// Access says who may do what. The restored cluster has it from its first moment on.
	Access []access.Client

	// guessed is set if ParseBackup had to guess which limits were blocked: see AssumedBlocked.
	guessed bool
}

// RemovedLimit says for how long leases may be out of a limit that a backup does not have.
type RemovedLimit struct {
	// Budget and Metric name the limit. Both are empty if any limit may be meant.
	Budget string        `json:"budget,omitempty"`
	Metric string        `json:"metric,omitempty"`
	Out    time.Duration `json:"out_ns"` // from the backup on
}

// Serials are the serial numbers that a cluster handed out last.
type Serials struct {
	Session  uint64 `json:"session"`
	Lease    uint64 `json:"lease"`
	Limit    uint64 `json:"limit"`
	Revision uint64 `json:"revision"`
}

// Backup reads a backup of the cluster, confirmed by the leader: it has every change that was
// acknowledged before. It blocks until it is read or ctx ends.
// Errors match ErrClosed, ErrInvalid if the backup exceeds 64 MiB, or ErrUnavailable with ctx's
// error.
func (c *Client) Backup(ctx context.Context) (Backup, error) {
	var result Backup
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		drift, err := driftOf(ctx, node)
		if err != nil {
			return err
		}
		resp, err := node.Cluster().Backup(ctx, &leasedv1.BackupRequest{})
		if err != nil {
			return err
		}
		result, err = toBackup(resp)
		result.DriftPPM = drift
		return err
	})
	if err != nil {
		return Backup{}, rpc.Errorf("backup: %w", err)
	}
	return result, nil
}

// driftOf asks a node for the cluster's max_clock_drift.
func driftOf(ctx context.Context, node *rpc.Node) (int64, error) {
	resp, err := node.Cluster().Status(ctx, &leasedv1.StatusRequest{})
	return resp.GetDriftPpm(), err
}

func toBackup(in *leasedv1.BackupResponse) (Backup, error) {
	b := Backup{
		ClusterTime:  time.Duration(in.GetClusterTimeNanos()),
		AppliedIndex: in.GetAppliedIndex(),
		Digest:       in.GetDigest(),
		Cluster:      in.GetClusterId(),
		Last: Serials{
			Session:  in.GetLast().GetSession(),
			Lease:    in.GetLast().GetLease(),
			Limit:    in.GetLast().GetLimit(),
			Revision: in.GetLast().GetRevision(),
		},
	}
	for _, w := range in.GetBudgets() {
		one, err := wire.DecodeBudget(w)
		if err != nil {
			return Backup{}, err
		}
		b.Budgets = append(b.Budgets, one)
	}
	var err error
	if b.Access, err = wire.DecodeAccess(in.GetAccess()); err != nil {
		return Backup{}, err
	}
	for _, r := range in.GetRemoved() {
		b.Removed = append(b.Removed, RemovedLimit{
			Budget: r.GetBudget(), Metric: r.GetMetric(), Out: time.Duration(r.GetOutNanos())})
	}
	return b, nil
}

// Restore has the client's cluster, which must be new, take the place of the cluster that b was
// read from. The nodes of the old cluster must be stopped for good: two clusters that hand out the
// same budgets admit twice as much. Limiters of the old cluster may go on running; they start over.
//
// Leases of the old cluster may still be spent. So each limit denies everything until they are over
// and count no more, and grants from the next window on. What was changed after the backup is not
// known: if a limit had a longer period then, put its budget as it was right after Restore, before
// the limit of the backup grants.
//
// Restore blocks until every budget is there or ctx ends. It calls each for every budget, parents
// first and else in the order of b; each may be nil. Calling Restore again with the same b
// completes what was interrupted and changes nothing that is there; already says that it was called
// before. Errors match ErrNotNew, ErrInvalid, ErrClosed, or ErrUnavailable with ctx's error.
func (c *Client) Restore(
	ctx context.Context, b Backup, each func(RestoredBudget),
) (already bool, err error) {
	if err := b.Validate(); err != nil {
		return false, rpc.Errorf("restore: %w", err)
	}
	if c.cluster == nil {
		return false, ErrClosed
	}
	c.cluster.ForgetCluster()
	if already, err = c.takeOver(ctx, b); err != nil {
		return false, rpc.Errorf("restore: %w", err)
	}
	there, err := c.Budgets(ctx)
	if err != nil {
		return already, rpc.Errorf("restore: %w", err)
	}
	have := make(map[string]budget.Budget, len(there))
	for _, st := range there {
		have[st.Budget.Name] = st.Budget
	}
	for i, want := range budget.ParentsFirst(b.Budgets) {
		is, found := have[want.Name]
		restored := RestoredBudget{Budget: want, Created: !found,
			Differs: found && !is.Equal(want.Canonical().Adopt(is))}
		if !found {
			if _, err := c.PutBudget(ctx, want); err != nil {
				return already, rpc.Errorf("restore: %w: %d of %d budgets were restored",
					err, i, len(b.Budgets))
			}
		}
		if each != nil {
			each(restored)
		}
	}
	return already, nil
}

// RestoredBudget says what Restore did with one budget of a backup.
type RestoredBudget struct {
	Budget budget.Budget // as it is in the backup
	// Created says that the budget was not there, and is now.
	Created bool
	// Differs says that the budget is there with other limits, which stay: it was changed since an
	// earlier Restore. With neither, the budget was there as it is in the backup.
	Differs bool
}

// takeOver makes the cluster the successor of the one that b was read from, unless it is already.
func (c *Client) takeOver(ctx context.Context, b Backup) (already bool, err error) {
	req := &leasedv1.RestoreRequest{Backup: b.ID(), ClusterId: b.Cluster, Last: &leasedv1.Counters{
		Session: b.Last.Session, Lease: b.Last.Lease,
		Limit: b.Last.Limit, Revision: b.Last.Revision,
	}}
	for _, r := range b.Removed {
		req.Removed = append(req.Removed, &leasedv1.RemovedLimit{
			Budget: r.Budget, Metric: r.Metric, OutNanos: int64(r.Out)})
	}
	req.Access = wire.EncodeAccess(b.Access)
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		drift, err := driftOf(ctx, node)
		if err != nil {
			return err
		}
		if drift > b.DriftPPM {
			return &rpc.Refusal{Err: ErrInvalid, Message: fmt.Sprintf("max_clock_drift: is %d ppm in this "+
				"cluster, must be at most %d, the value for which the backup's leases were granted",
				drift, b.DriftPPM)}
		}
		resp, err := node.Cluster().Restore(ctx, req)
		already = resp.GetAlready()
		return err
	})
	return already, err
}
