package transport

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/internal/revision"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// exportMethod describes a method whose response a client may save.
type exportMethod struct {
	since revision.Revision // added the method, so every caller knows at least this revision
	// always is set if every call counts as an export. Otherwise it takes wire.ExportHeader.
	always bool
}

// exportMethods has the methods that backups and exports read.
var exportMethods = map[string]exportMethod{
	leasedv1.Cluster_Backup_FullMethodName:               {revision.Release5ca54ca, true},
	leasedv1.Recovery_BackupUsage_FullMethodName:         {revision.Release88e7013e, true},
	leasedv1.Keys_ListKeySettings_FullMethodName:         {revision.Release88e7013e, true},
	leasedv1.Ledger_ExportLedger_FullMethodName:          {4, true},
	leasedv1.ObjectOwners_GetObjectOwners_FullMethodName: {4, true},
	leasedv1.Budgets_GetBudget_FullMethodName:            {revision.Release5ca54ca, false},
	leasedv1.Budgets_ListBudgets_FullMethodName:          {revision.Release5ca54ca, false},
	leasedv1.Cluster_GetAccess_FullMethodName:            {revision.ReleaseAd3b822, false},
	leasedv1.VirtualKeys_SyncVirtualKeys_FullMethodName:  {revision.Release88e7013e, false},
}

// checkExport rejects a response that its client would save without some of its fields.
func checkExport(ctx context.Context, method string, resp proto.Message) error {
	m, ok := exportMethods[method]
	if !ok || !m.always && !hasHeader(ctx, wire.ExportHeader) {
		return nil
	}
	r, err := revisionOf(ctx)
	if r = max(r, m.since); err != nil || r >= revision.Latest {
		return err
	}
	if loss := r.CheckExport("", resp); loss != nil {
		return outdated(ctx, loss)
	}
	return nil
}

// checkBackupRecords returns the loss in a backup of a client that does not read key blocks or
// virtual keys, which are not in the BackupResponse. Data that its release documents as missing
// from backups is no loss: overrides and usage before 88e7013e, and credits and history in it.
func checkBackupRecords(r revision.Revision, st *fsm.State) error {
	if block := (&leasedv1.KeySettings{Blocked: true}); r.CheckExport("", block) != nil {
		for _, name := range st.BudgetNames() {
			if st.KeyCounts(name).Blocked > 0 {
				return r.CheckExport(fmt.Sprintf("budgets[%q].keys", name), block)
			}
		}
	}
	if r.Knows(&leasedv1.VirtualKey{}) {
		return nil
	}
	for _, k := range st.VirtualKeys().KeysAfter(0) {
		path := fmt.Sprintf("virtual_keys[%q]", k.Key.Name)
		if loss := r.CheckExport(path, wire.EncodeVirtualKey(&k.Key)); loss != nil {
			return loss
		}
	}
	return nil
}
