package fsm

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/virtualkeys"
)

// A snapshot has all replicated state, so its items say what a backup has to account for. Each
// field is in one of these tables, as "type.Field". Package usage has the same test for its items.

// backedUp has the state that a restore brings back. The comparisons of TestRandomLogs check that.
const backedUp = `
	header.Last header.Budgets header.Tombstones header.Cluster header.Retired header.Access
	header.Offsets header.Receipts header.Audit header.Usage header.VirtualKeys
	Image.head Image.budgets Image.ledger Image.receipts Image.usage
	Image.virtualKeys header.ObjectSecrets header.ObjectOwners Image.objectOwners
	budgetItem.Budget budgetItem.States budgetItem.Keys TableItem.Count TableItem.Records
	KeyItem.Key KeyItem.Plan KeyItem.Overrides
	OverrideItem.Key OverrideItem.Amount OverrideItem.Burst OverrideItem.Until OverrideItem.Per
	LimitItem.Window LimitItem.Accounts LimitItem.Past LimitItem.Overrides LimitItem.Debts
	accountItem.Key accountItem.Account
	Account.Used Account.Tokens Account.Out Account.Timed
	debt.N debt.Expires debt.Overspend debt.Window
	offset.Limit offset.Key offset.Window offset.Extra offset.Cancelled offset.Expires
	receipt.ID receipt.Request receipt.Credited
	LimitCredit.Limit LimitCredit.Credited LimitCredit.Debt LimitCredit.Before LimitCredit.Left
	accessItem.Clients HeaderItem.Keys StoredKey.Key
	Snapshot.LastID Snapshot.Queues Snapshot.Dropped
	Record.ID Record.Actor Record.Category Record.Action Record.Budget
	Record.Key Record.Target Record.Changes Record.Omitted
	Actor.Client Actor.Address Actor.Program Actor.Node Actor.Wall
	Actor.ForClient Actor.ForAddress Actor.Application
	LimitItem.Phase Origin.Phase Origin.Removed origin.Origin origin.Wall origin.HistoryUntil
	origin.Lineage`

// leftOut has the state that a backup omits on purpose, by reason.
var leftOut = map[string]string{
	"the new cluster has its own log, version and members": `header.Form header.Version header.Epoch
		header.Index header.Term header.Entries header.Digest header.Rules header.Recovered
		Snapshot.Cluster`,
	"the new cluster has its own clocks, and a backup has durations": `header.T header.Calendar
		LimitItem.Rebase receipt.At LimitItem.Created Account.At Account.Parts`,
	"leases and reservations end with the old cluster, and count as used": `header.Sessions
		header.Reserved Image.sessions Image.reservations LimitItem.WrittenOff LimitItem.TimedUntil
		LimitItem.TablesUntil Account.Ticked offset.Uncancelled offset.LastLease offset.Shared
		accountItem.Creator LimitItem.Parts LimitItem.ExtendedUntil`,
	"batches end with their sessions, and their charges count as used": `header.Batches
		Image.batches`,
	"the new cluster assigns new numbers": `budgetItem.Revision budgetItem.Changes LimitItem.Serial
		OverrideItem.Lineage debt.Session debt.Seq accessItem.Revision HeaderItem.Created
		HeaderItem.Revocations StoredKey.Serial`,
	"a backup has each account as it is now, without its earlier rates and bounds": `
		LimitItem.RateHistory LimitItem.Keys Account.Peak TableItem.SweepCursor accountItem.Baseline
		Account.Size LimitItem.SharesUsage LimitItem.NetworkChanges`,
	"the new cluster has its own memory, and only the accounts of active limits": `
		header.AccountMemory header.Sweep LimitItem.DroppedUntil`,
	"demand only sizes and shares leases": `Account.Askers Account.PrevAskers Account.Tenants`,
	"a restore closes every limit anew, and has its own progress": `header.Origin origin.Backup
		Origin.At origin.Floor origin.Cluster Origin.Timed Origin.Staged Origin.Restoring
		Origin.Resumed origin.HistoryRecords origin.LastAuditID LimitItem.ClosedUntil
		LimitItem.LostLeasesEnd debt.Imported Origin.ResumedBudgets`,
	"holds count as used, and their reporters tell the new cluster the cost": `header.Holds
		Image.holds`,
	"the usage history has the results of shadow reports": `header.Demand Image.demand`,
}

// TestEveryStateFieldIsBackedUpOrLeftOut fails for new replicated state until its author decides
// how it is backed up. Credits, debts and both histories were once lost without a decision.
func TestEveryStateFieldIsBackedUpOrLeftOut(t *testing.T) {
	listed := map[string]int{}
	for _, list := range append(slices.Collect(maps.Values(leftOut)), backedUp) {
		for _, field := range strings.Fields(list) {
			listed[field]++
		}
	}
	for _, item := range []any{header{}, Image{}, budgetItem{},
		keys.TableItem{}, keys.KeyItem{}, keys.OverrideItem{},
		ledger.LimitItem{}, ledger.Origin{}, accountItem{}, budget.Account{},
		zeroOf(ledger.Limit{}, "debts"), zeroOf(ledger.Ledger{}, "offsets", "byAccount", "offset"),
		receipt{}, LimitCredit{},
		accessItem{}, virtualkeys.HeaderItem{}, StoredVirtualKey{}, audit.Snapshot{}, AuditRecord{},
		Actor{}, origin{}} {
		typ := reflect.TypeOf(item)
		for f := range typ.Fields() {
			if !f.IsExported() && typ != reflect.TypeFor[Image]() {
				continue // it is derived, and in no snapshot
			}
			name := typ.Name() + "." + f.Name
			if listed[name] != 1 {
				t.Errorf("%s is listed %d times: back it up and add it to backedUp, or add it to "+
					"leftOut and to docs/reference/restore.md", name, listed[name])
			}
			delete(listed, name)
		}
	}
	if len(listed) > 0 {
		t.Errorf("these fields no longer exist: %q", slices.Sorted(maps.Keys(listed)))
	}
}
