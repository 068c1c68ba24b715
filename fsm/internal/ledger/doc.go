// Package ledger connects the accounts of package account to the limits of budgets: their windows,
// overrides, plans, tenants and regional parts. Package fsm is its only caller.
//
// # What it owns
//
// A Limit is the state of one limit of a budget. Its accounts are in a table that belongs to its
// lineage, so an edit hands them to the next limit (lineage.go). The Ledger has all limits, the
// queue of window ends, and the sweep that drops idle accounts (sweep.go).
//
// The ledger knows no commands, sessions or cluster versions. The caller stores each Lease and
// passes it back, checks all limits of a request before it charges any, and selects the behaviour
// of a cluster version with Rules. Time advances only in Ledger.Roll. A query with a time argument
// reads the state as it will be at that time, changes nothing, and is safe under a read lock.
//
// # Operations
//
// The grant path is a few methods of Limit. For each limit of a request, the caller calls:
//
//  1. AddAccount and CountHolder, which create the account and advance it to the current time;
//  2. Divide, if the limit is shared among tenants;
//  3. Grantable, which returns the available credits;
//  4. Grant if every limit has enough, and otherwise RetryAfter and DenialReason.
//
// Return refunds a lease. Read row.go, view.go, grant.go and refund.go first. The other main
// operations, by purpose:
//
//   - Time: Roll, Expire, Reclaim, SetZone.
//   - Leases: Returnable, Spendable, Obsolete, WriteOff, ApplySpent, Settle, SettleLease, DryRun.
//   - Budgets and overrides: Put, Preview, Delete, ChangeKey, SetOverride, ClearOverride.
//   - Parts of regional budgets: AskParts, ReleaseParts, AssumePartsLeased, Parts.
//   - Debts and credits: AddDebt, AddOverspend, Headroom, Credit.
//   - Queries: ForKey, Available, ReadyAt, DenialAt, Balance, Status, Usage, Scanner, Tally.
//   - Snapshots: Snapshot, ReadLimits, ReadSnapshot, RestoreCounters.
//
// A limit is active until it is removed from its budget, and retired afterwards. A closed limit is
// active but grants nothing yet (closed.go). The default override applies to all keys of a limit.
// docs/reference/glossary.md defines the other terms.
//
// # Invariants
//
// Ledger.Check verifies them under their names in fsm.Invariants. The most important are:
//
//   - Every account is well formed, counted, and due for a sweep (TypeOK).
//   - What holders were granted agrees with what accounts were charged (Audited).
//   - Every active limit is in the window that contains the current time (OneWindow).
//
// # Cluster versions 1 to 9
//
// The files v9_*.go have the account rules of those versions, and never change. They replay old
// logs, serve a cluster until it is upgraded, and read old backups. A Limit uses them if it has no
// table, and ConvertAccounts converts all limits once.
package ledger
