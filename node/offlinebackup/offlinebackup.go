// Package offlinebackup creates a backup from a node's data directory. It is separate from package
// node because it links the admin client.
//
// The Go API of this package may change in any release.
package offlinebackup

import (
	"bytes"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
)

// Read returns a backup of the state in a stopped node's data directory. driftPPM is the nodes'
// node.Config.DriftPPM, which the directory does not record. It calls warn with what an
// inconsistent directory lacks.
func Read(dir string, driftPPM int64, warn func(string)) (admin.Backup, error) {
	var data bytes.Buffer
	state := fsm.NewFSM(nil)
	warnings, err := node.SalvageState(dir, &data)
	if err == nil {
		err = state.Restore(&data)
	}
	if err != nil {
		return admin.Backup{}, err
	}
	for _, warning := range warnings {
		warn(warning)
	}
	b := admin.Backup{DriftPPM: driftPPM}
	restoring, lastWritten := false, time.Time{}
	state.View(func(s *fsm.State) {
		restoring, lastWritten = s.Restoring(), s.WallTime()
		last := s.Last()
		b.ClusterTime, b.AppliedIndex, b.Digest = s.WindowTime(s.T()), s.Index(), s.Digest()
		b.Cluster, b.Lineage = s.ClusterID(), s.Lineage().ID
		b.Last = admin.Serials{Session: uint64(last.Session), Lease: uint64(last.Lease),
			Limit: last.Limit, Revision: last.Revision}
		b.Access, _ = s.Access()
		b.ObjectSecrets = s.ObjectSecrets()
		var next uint32
		for b.Objects, next = s.ObjectOwners(0); next != 0; {
			page, after := s.ObjectOwners(next)
			b.Objects.Owners, next = append(b.Objects.Owners, page.Owners...), after
		}
		for _, k := range s.VirtualKeys().Keys {
			b.VirtualKeys = append(b.VirtualKeys, k.Key)
		}
		for _, status := range s.Budgets(s.T()) {
			b.Budgets = append(b.Budgets, status.Budget)
			addRecords(&b, s, status)
		}
		for cursor, more := (fsm.LedgerCursor{}), true; more; {
			page, status := s.ExportLedger(&cursor, s.T()) // the state is fixed, so the cursor stays valid
			b.AddLedger(page)
			more = status == fsm.LedgerMore
		}
		for _, r := range s.Removed() {
			b.Removed = append(b.Removed,
				admin.RemovedLimit{Budget: r.Budget, Metric: r.Metric, Out: r.Out})
		}
	})
	if b.AppliedIndex == 0 {
		return b, fmt.Errorf("the node in %s never joined a cluster", dir)
	}
	if restoring {
		return b, fmt.Errorf("the node in %s has an incomplete restore; "+
			"restore that backup into a new cluster", dir)
	}
	taken := time.Now() // the durations count from the last log entry, if its wall time is known
	if !lastWritten.IsZero() && lastWritten.Before(taken) {
		taken = lastWritten
	}
	b.Seal(taken)
	b.CompactHistory()
	return b, nil
}

// addRecords adds the overrides, key settings, key records and usage of one budget to a backup.
func addRecords(b *admin.Backup, s *fsm.State, st fsm.BudgetStatus) {
	name, now := st.Budget.Name, s.T()
	for _, o := range st.Overrides { // these apply to all keys
		override := admin.Override{Limit: o.Limit, Amount: o.Amount, Burst: o.Burst}
		if o.Until > 0 {
			override.EndsIn = o.Until.Sub(now)
		}
		b.AddOverrides(st.Budget, []admin.Override{override})
	}
	for cursor, more := "", true; more; more = cursor != "" {
		var page []budget.KeySettings
		page, cursor = s.ListKeySettings(name, cursor, fsm.MaxKeysPerCommand, now)
		for _, k := range page {
			b.Keys = append(b.Keys, admin.BackupKey{Budget: name, KeySettings: k})
		}
	}
	records, _ := s.ListKeyRecords(name, "", fsm.MaxKeys)
	for _, k := range records {
		b.KeyRecords = append(b.KeyRecords, admin.BackupKey{Budget: name, KeySettings: k})
	}
	for cursor, more := (fsm.UsageCursor{}), true; more; {
		var page []budget.CarriedUsage
		page, cursor, more = s.BackupUsage(name, cursor, now)
		for _, u := range page {
			b.Usage = append(b.Usage, admin.BackupUsage{Budget: name, CarriedUsage: u})
		}
	}
}
