package client

import (
	"context"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

// What operators need is in package admin. The names below are those that it had here.

// Admin returns a client for managing budgets, members and backups that shares the connections of
// c. It does not need to be closed.
func (c *Client) Admin() *admin.Client { return admin.On(c.cluster) }

// These are aliases of types in package admin, which documents them.
//
//nolint:revive // each is explained there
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

// The version and size limit of a backup file, as defined in package admin.
const (
	BackupVersion = admin.BackupVersion
	MaxBackupSize = admin.MaxBackupSize
)

// IfRevision is admin.IfRevision.
func IfRevision(revision uint64) Condition { return admin.IfRevision(revision) }

// IfAbsent is admin.IfAbsent.
func IfAbsent() Condition { return admin.IfAbsent() }

// ParseBackup is admin.ParseBackup.
func ParseBackup(data []byte) (Backup, error) { return admin.ParseBackup(data) }

// PutBudget is admin.Client.PutBudget.
func (c *Client) PutBudget(
	ctx context.Context, b budget.Budget, conditions ...Condition,
) (PutResult, error) {
	return c.Admin().PutBudget(ctx, b, conditions...)
}

// PatchBudget is admin.Client.PatchBudget.
func (c *Client) PatchBudget(
	ctx context.Context, name string, change func(*budget.Budget) error,
) (PutResult, error) {
	return c.Admin().PatchBudget(ctx, name, change)
}

// DeleteBudget is admin.Client.DeleteBudget.
func (c *Client) DeleteBudget(ctx context.Context, name string, conditions ...Condition) error {
	return c.Admin().DeleteBudget(ctx, name, conditions...)
}

// SetLimit is admin.Client.SetLimit.
func (c *Client) SetLimit(
	ctx context.Context, name string, s LimitSetting, conditions ...Condition,
) (PutResult, error) {
	return c.Admin().SetLimit(ctx, name, s, conditions...)
}

// GetBudget is admin.Client.GetBudget.
func (c *Client) GetBudget(ctx context.Context, name, key string) (BudgetStatus, error) {
	return c.Admin().GetBudget(ctx, name, key)
}

// GetBudgetOf is admin.Client.GetBudgetOf.
func (c *Client) GetBudgetOf(
	ctx context.Context, name string, labels map[string]string,
) (BudgetStatus, error) {
	return c.Admin().GetBudgetOf(ctx, name, labels)
}

// Budgets is admin.Client.Budgets.
func (c *Client) Budgets(ctx context.Context) ([]BudgetStatus, error) {
	return c.Admin().Budgets(ctx)
}

// Status is admin.Client.Status.
func (c *Client) Status(ctx context.Context, endpoint string) (NodeStatus, error) {
	return c.Admin().Status(ctx, endpoint)
}

// Members is admin.Client.Members.
func (c *Client) Members(ctx context.Context) ([]Member, error) { return c.Admin().Members(ctx) }

// RemoveMember is admin.Client.RemoveMember.
func (c *Client) RemoveMember(ctx context.Context, id string) (removed bool, err error) {
	return c.Admin().RemoveMember(ctx, id)
}

// Backup is admin.Client.Backup.
func (c *Client) Backup(ctx context.Context) (Backup, error) { return c.Admin().Backup(ctx) }

// Restore is admin.Client.Restore.
func (c *Client) Restore(
	ctx context.Context, b Backup, each func(RestoredBudget),
) (already bool, err error) {
	return c.Admin().Restore(ctx, b, each)
}
