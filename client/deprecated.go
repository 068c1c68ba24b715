package client

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// This file keeps the names of earlier releases. Each one forwards to its replacement.

// These types have moved to package admin.
//
// Deprecated: use the type of the same name in package [admin].
//
//nolint:revive // one comment covers the group
type (
	PutResult      = admin.PutResult
	BudgetStatus   = admin.BudgetStatus
	LimitUsage     = admin.LimitUsage
	LimitSetting   = admin.LimitSetting
	Override       = admin.Override
	Condition      = admin.Condition
	ConflictError  = admin.ConflictError
	NodeStatus     = admin.NodeStatus
	Member         = admin.Member
	CalendarStatus = admin.CalendarStatus
	Backup         = admin.Backup
	RemovedLimit   = admin.RemovedLimit
	RestoredBudget = admin.RestoredBudget
	Serials        = admin.Serials
)

// These constants have moved to package admin.
//
// Deprecated: use [admin.BackupVersion] and [admin.MaxBackupSize].
const (
	BackupVersion = admin.BackupVersion
	MaxBackupSize = admin.MaxBackupSize
)

// IfRevision makes a change conditional on a budget's revision.
//
// Deprecated: use [admin.IfRevision].
func IfRevision(revision uint64) Condition { return admin.IfRevision(revision) }

// IfAbsent makes a change conditional on a budget's absence.
//
// Deprecated: use [admin.IfAbsent].
func IfAbsent() Condition { return admin.IfAbsent() }

// ParseBackup parses a backup file.
//
// Deprecated: use [admin.ParseBackup].
func ParseBackup(data []byte) (Backup, error) { return admin.ParseBackup(data) }

// PutBudget creates or updates a budget.
//
// Deprecated: use c.Admin().PutBudget.
func (c *Client) PutBudget(
	ctx context.Context, b budget.Budget, conditions ...Condition,
) (PutResult, error) {
	return c.Admin().PutBudget(ctx, b, conditions...)
}

// PatchBudget reads, modifies and writes a budget.
//
// Deprecated: use c.Admin().PatchBudget.
func (c *Client) PatchBudget(
	ctx context.Context, name string, change func(*budget.Budget) error,
) (PutResult, error) {
	return c.Admin().PatchBudget(ctx, name, change)
}

// DeleteBudget deletes a budget.
//
// Deprecated: use c.Admin().DeleteBudget.
func (c *Client) DeleteBudget(ctx context.Context, name string, conditions ...Condition) error {
	return c.Admin().DeleteBudget(ctx, name, conditions...)
}

// SetLimit overrides a limit.
//
// Deprecated: use c.Admin().SetLimit.
func (c *Client) SetLimit(
	ctx context.Context, name string, s LimitSetting, conditions ...Condition,
) (PutResult, error) {
	return c.Admin().SetLimit(ctx, name, s, conditions...)
}

// GetBudget returns a budget and the usage of one key.
//
// Deprecated: use c.Admin().GetBudget.
func (c *Client) GetBudget(ctx context.Context, name, key string) (BudgetStatus, error) {
	return c.Admin().GetBudget(ctx, name, key)
}

// GetBudgetOf returns a budget and the usage of the account with these labels.
//
// Deprecated: use c.Admin().GetBudgetOf.
func (c *Client) GetBudgetOf(
	ctx context.Context, name string, labels map[string]string,
) (BudgetStatus, error) {
	return c.Admin().GetBudgetOf(ctx, name, labels)
}

// Budgets lists all budgets.
//
// Deprecated: use c.Admin().Budgets.
func (c *Client) Budgets(ctx context.Context) ([]BudgetStatus, error) {
	return c.Admin().Budgets(ctx)
}

// Status returns the status of one node.
//
// Deprecated: use c.Admin().Status.
func (c *Client) Status(ctx context.Context, endpoint string) (NodeStatus, error) {
	return c.Admin().Status(ctx, endpoint)
}

// Members lists the nodes of the cluster.
//
// Deprecated: use c.Admin().Members.
func (c *Client) Members(ctx context.Context) ([]Member, error) { return c.Admin().Members(ctx) }

// RemoveMember removes a node from the cluster.
//
// Deprecated: use c.Admin().RemoveMember.
func (c *Client) RemoveMember(ctx context.Context, id string) (removed bool, err error) {
	return c.Admin().RemoveMember(ctx, id)
}

// Backup returns a backup of the cluster.
//
// Deprecated: use c.Admin().Backup.
func (c *Client) Backup(ctx context.Context) (Backup, error) { return c.Admin().Backup(ctx) }

// Restore restores a backup into a new cluster.
//
// Deprecated: use c.Admin().Restore.
func (c *Client) Restore(
	ctx context.Context, b Backup, each func(RestoredBudget),
) (already bool, err error) {
	return c.Admin().Restore(ctx, b, each)
}

// AllowKey decides immediately on n credits of a key.
//
// Deprecated: use k.For(key).AllowN(n).
func (k *KeyedLimiter) AllowKey(key string, n int64) Decision { return k.For(key).AllowN(n) }

// AllowCostKey decides immediately on a cost of a key.
//
// Deprecated: use k.For(key).AllowCost(cost).
func (k *KeyedLimiter) AllowCostKey(key string, cost Cost) Decision {
	return k.For(key).AllowCost(cost)
}

// DecideKey decides on n credits of a key.
//
// Deprecated: use k.For(key).Decide(ctx, n).
func (k *KeyedLimiter) DecideKey(ctx context.Context, key string, n int64) (Decision, error) {
	return k.For(key).Decide(ctx, n)
}

// DecideCostKey decides on a cost of a key.
//
// Deprecated: use k.For(key).DecideCost(ctx, cost).
func (k *KeyedLimiter) DecideCostKey(
	ctx context.Context, key string, cost Cost,
) (Decision, error) {
	return k.For(key).DecideCost(ctx, cost)
}

// WaitKey waits for n credits of a key.
//
// Deprecated: use k.For(key).Wait(ctx, n).
func (k *KeyedLimiter) WaitKey(ctx context.Context, key string, n int64) error {
	return k.For(key).Wait(ctx, n)
}

// WaitCostKey waits for a cost of a key.
//
// Deprecated: use k.For(key).WaitCost(ctx, cost).
func (k *KeyedLimiter) WaitCostKey(ctx context.Context, key string, cost Cost) error {
	return k.For(key).WaitCost(ctx, cost)
}
