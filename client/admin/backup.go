package admin

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Backup is what a new cluster needs to replace a lost one: its policy, its latest serial numbers,
// the usage of its long limits and its ledger. It does not include leases.
type Backup struct {
	// ClusterTime counts from the cluster's first epoch, and continues through restores. Fixed
	// windows without an alignment are multiples of their period in it.
	ClusterTime  time.Duration
	AppliedIndex uint64
	Digest       string // running digest of the log up to AppliedIndex
	DriftPPM     int64  // the max_clock_drift that its leases assume
	Cluster      string // the cluster ID; empty if it had none yet
	Lineage      string // the original cluster's ID, if this one was restored or recovered
	Last         Serials
	Budgets      []budget.Budget // sorted by name
	// Removed lists replaced or deleted limits that may still have valid leases, sorted by budget and
	// then by metric. It is empty in backups from releases that did not track them.
	Removed []RemovedLimit
	// Access is the access control policy. The restored cluster enforces it from the start.
	Access []access.Client
	// Overrides, Keys and Usage are each sorted by budget. Their durations count from Taken, which is
	// zero if all three, KeyRecords, VirtualKeys and Ledger are empty.
	Overrides []BackupOverride
	Keys      []BackupKey
	Usage     []BackupUsage
	Taken     time.Time
	// KeyRecords has the keys' budget.KeySettings.Record, without settings. It is sorted like Keys.
	KeyRecords []BackupKey
	// VirtualKeys has the keys of the LLM gateway, with hashes in place of tokens, sorted by name.
	VirtualKeys []access.VirtualKey
	// ObjectSecrets decrypt the object IDs that gateways have issued, the oldest first.
	ObjectSecrets []access.ObjectSecret
	// Objects has the owners of the objects that appear in providers' lists.
	Objects access.ObjectIndex
	// Ledger has the credits, debts, window phases, usage history and audit log. It is zero in
	// backups of releases before 0.4.0. Its durations count from Taken.
	Ledger backup.Ledger

	// guessed is set if ParseBackup had to guess which limits were blocked: see AssumedBlocked.
	guessed bool
	// keyTable is set if the file lists each key of the usage history once: see CompactHistory.
	keyTable bool
	// seenKeys has the keys of the usage history, from AddLedger until Seal.
	seenKeys map[string]string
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
// ErrClosed, ErrNotAllowed, ErrInvalid if the budgets exceed 64 MiB or a restore is incomplete,
// ErrConflict if budgets or the leader keep changing, or ErrUnavailable together with ctx's error.
func (c *Client) Backup(ctx context.Context) (Backup, error) {
	return c.BackupWithProgress(ctx, func(int) {})
}

// BackupWithProgress is like Backup, and calls progress after responses with the number of
// overrides, keys, accounts and ledger records that it has read.
func (c *Client) BackupWithProgress(
	ctx context.Context, progress func(records int),
) (b Backup, err error) {
	for range backupAttempts {
		r := collector{client: c, backup: &b, progress: progress}
		b, err = c.backupBudgets(ctx)
		if err == nil {
			err = r.collect(ctx)
		}
		if err == nil {
			err = r.collectVirtualKeys(ctx)
		}
		if err == nil { // after the last call, since sorting millions of records may outlast ctx
			b.Seal(time.Now())
			b.CompactHistory()
		}
		if !errors.Is(err, ErrConflict) {
			break
		}
	}
	if err != nil {
		return Backup{}, rpc.Errorf("backup: %w", err)
	}
	return b, nil
}

// backupBudgets reads a backup without its records.
func (c *Client) backupBudgets(ctx context.Context) (b Backup, err error) {
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().Backup(ctx, &leasedv1.BackupRequest{})
		if err != nil {
			return err
		}
		status, err := node.Cluster().Status(ctx, &leasedv1.StatusRequest{})
		if err != nil {
			return err
		}
		if status.GetRulesVersion() < baseClusterVersion { // such a backup would lack records
			if status.GetAppliedIndex() < resp.GetAppliedIndex() {
				return errors.New("the node has not applied the cluster version yet") // it is retried
			}
			return rpc.ErrOldCluster
		}
		b, err = toBackup(resp)
		b.DriftPPM = status.GetDriftPpm()
		return err
	})
	return b, err
}

func toBackup(in *leasedv1.BackupResponse) (Backup, error) {
	b := Backup{
		ClusterTime:  time.Duration(in.GetClusterTimeNanos()),
		AppliedIndex: in.GetAppliedIndex(),
		Digest:       in.GetDigest(),
		Cluster:      in.GetClusterId(),
		Lineage:      in.GetLineageId(),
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
