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

// Backup is what a new cluster needs to replace a lost one: its policy and its latest serial
// numbers. It does not include leases.
type Backup struct {
	ClusterTime  time.Duration // since the cluster's first epoch began
	AppliedIndex uint64
	Digest       string // running digest of the log up to AppliedIndex
	DriftPPM     int64  // the max_clock_drift that its leases assume
	Cluster      string // the cluster ID; empty if it had none yet
	Last         Serials
	Budgets      []budget.Budget // sorted by name
	// Removed lists replaced or deleted limits that may still have valid leases, sorted by budget and
	// then by metric. It is empty in backups from releases that did not track them.
	Removed []RemovedLimit
	// Access is the access control policy. The restored cluster enforces it from the start.
	Access []access.Client

	// guessed is set if ParseBackup had to guess which limits were blocked: see AssumedBlocked.
	guessed bool
}

// RemovedLimit records how long leases may stay valid for a limit that is not in the backup.
type RemovedLimit struct {
	// Budget and Metric identify the limit. Both are empty if the entry applies to any limit.
	Budget string        `json:"budget,omitempty"`
	Metric string        `json:"metric,omitempty"`
	Out    time.Duration `json:"out_ns"` // measured from the time of the backup
}

// Serials are the latest serial numbers that a cluster issued.
type Serials struct {
	Session  uint64 `json:"session"`
	Lease    uint64 `json:"lease"`
	Limit    uint64 `json:"limit"`
	Revision uint64 `json:"revision"`
}

// Backup reads a backup of the cluster, confirmed by the leader, so it includes every change that
// was acknowledged earlier. It blocks until the backup is read or ctx is done. Errors match
// ErrClosed, ErrInvalid if the backup exceeds 64 MiB, or ErrUnavailable together with ctx's error.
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

// Restore makes the client's cluster, which must be new, replace the cluster that b came from. The
// nodes of the old cluster must be stopped permanently: two clusters that serve the same budgets
// admit twice as much. Limiters of the old cluster can keep running; they open new sessions.
//
// Leases from the old cluster may still be spent. Each limit therefore denies all requests until
// those leases have expired and no longer count, and grants again from the next window. Changes
// made after the backup are unknown. If a limit had a longer period by then, put that version of
// its budget right after Restore, before the restored limit starts granting.
//
// Restore blocks until every budget exists or ctx is done. It calls each, which may be nil, for
// every budget: parents first, and otherwise in the order of b. Calling Restore again with the same
// b resumes an interrupted restore and leaves existing budgets unchanged; already reports that it
// was called before. Errors match ErrNotNew, ErrInvalid, ErrClosed, or ErrUnavailable together with
// ctx's error.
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

// RestoredBudget reports what Restore did with one budget of a backup.
type RestoredBudget struct {
	Budget budget.Budget // as it is in the backup
	// Created reports that the budget did not exist and was created.
	Created bool
	// Differs reports that the budget exists with different limits, which are kept: it was modified
	// after an earlier Restore. If neither field is set, the budget already matched the backup.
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
