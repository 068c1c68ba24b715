package restorecheck

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
)

// With the default account memory, Run rejected a valid backup of over 1 GiB of accounts.
func TestReplicaHasTheMaximumAccountMemory(t *testing.T) {
	r, err := newReplica(t.Context(), derivedClusterID(""), 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	r.fsm.View(func(s *fsm.State) {
		if got := s.AccountMemory(); got != fsm.MaxAccountMemory {
			t.Errorf("got %d bytes, want %d", got, int64(fsm.MaxAccountMemory))
		}
	})
}

// The file has two common overrides with the same name, and an ambiguous override of 0 for a key.
func TestBackupWithAmbiguousOverrides(t *testing.T) {
	data, err := os.ReadFile("testdata/ambiguous-0.3.0.json")
	if err != nil {
		t.Fatal(err)
	}
	b, err := admin.ParseBackup(data)
	if err != nil || len(b.Overrides) != 2 {
		t.Fatalf("got %+v and %v, want both overrides", b.Overrides, err)
	}
	b.Overrides[0].Amount, b.Taken = 0, time.Now()
	result, err := Run(t.Context(), b)
	if err != nil || result.ID != b.ID() {
		t.Fatalf("got %+v and %v, want the ID %s", result, err, b.ID())
	}
	for _, want := range []string{"m to 96", "no longer blocks m for budget c",
		`no longer blocks m for key "ann" of budget a`} {
		if !strings.Contains(strings.Join(result.Skipped, "\n"), want) {
			t.Errorf("got %q, want %q in it", result.Skipped, want)
		}
	}
	b.Budgets[1].Limits = b.Budgets[1].Limits[:1]
	_, err = admin.ParseBackup(b.Encode())
	if err == nil || !strings.Contains(err.Error(), "unique") {
		t.Errorf("two overrides of one limit: got %v, want a rejection", err)
	}
}

// A backup of format 5 is restored 90 minutes after it was taken.
func TestConvertedBackupAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := func(metric string, per time.Duration) budget.Limit {
			return budget.Limit{Metric: metric, Amount: 5, Per: per}
		}
		used := func(limit int, d time.Duration) admin.BackupUsage {
			return admin.BackupUsage{Budget: "a", CarriedUsage: budget.CarriedUsage{Limit: limit, Key: "ann",
				Charges: []budget.CarriedCharge{{N: 3, For: d}}}}
		}
		blocked := func(key string, d time.Duration) admin.BackupKey {
			return admin.BackupKey{Budget: "a",
				KeySettings: budget.KeySettings{Key: key, Blocked: true, BlockedFor: d}}
		}
		b := admin.Backup{DriftPPM: 5000, ClusterTime: 20 * time.Hour,
			Taken: time.Now(),
			Budgets: []budget.Budget{{Name: "a", Keyed: true,
				Limits: []budget.Limit{limit("calls", time.Hour), limit("tokens", 24*time.Hour)}}},
			Usage: []admin.BackupUsage{used(0, 10*time.Minute), used(1, 4*time.Hour)},
			Keys:  []admin.BackupKey{blocked("bob", time.Hour), blocked("cy", 2*time.Hour)},
			Ledger: backup.Ledger{Phases: []backup.Phase{
				{Budget: "a", Metric: "calls", Per: time.Hour, Elapsed: 50 * time.Minute}}}}
		time.Sleep(90 * time.Minute) //nolint:forbidigo // virtual time: a synctest bubble
		cluster := clienttest.NewCoordinator()
		defer cluster.Close()
		c := cluster.Client().Admin()
		for _, want := range []bool{false, true} { // each conversion keeps the ID
			converted, _, err := Convert(t.Context(), b)
			if err != nil {
				t.Fatal(err)
			}
			if already, err := c.Restore(t.Context(), converted, nil); err != nil || already != want {
				t.Fatalf("got %t and %v, want already: %t", already, err, want)
			}
		}
		st, err := c.GetBudget(t.Context(), "a", "ann")
		if err != nil {
			t.Fatal(err)
		}
		bob, _ := c.GetKey(t.Context(), "a", "bob")
		cy, _ := c.GetKey(t.Context(), "a", "cy")
		got := fmt.Sprint(st.Limits[0].Left, st.Limits[0].EndsIn, st.Limits[1].Left, st.Limits[1].EndsIn,
			bob.Blocked, cy.BlockedFor)
		if want := "5 40m0s 2 2h30m0s false 30m0s"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// Release 0.5.0 has recorded an agent's file that blocks two keys. An operator has then raised the
// limit from 10, and lifted one block.
func TestConvertedRecordsBecomeDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const blockRecord = "aGuueSwjWHrX0LyhEfRW4uP6"
		file := documents.Write{Fields: budget.KeyAll,
			Source: documents.Source{Kind: documents.Agent, Name: "/etc/budgets.yaml"},
			Keys:   []budget.KeySettings{{Key: "ann", Blocked: true}, {Key: "bob", Blocked: true}},
			Budget: budget.Budget{Name: "b", Keyed: true,
				Limits: []budget.Limit{{Metric: "m", Amount: 10, Per: time.Hour}}}}
		stored := file.Budget.Canonical()
		stored.Limits[0].Amount = 15
		stored.Sources = []budget.Source{{Kind: "agent", Name: file.Source.Name,
			Record: "aVU530-bpfUeoFO-NKoFO-NKaVU530LjQu_7ZP7nZQZP7nZQaVU530WoeyJfWoeyJfWoeyJf"}}
		b := admin.Backup{DriftPPM: 5000, Taken: time.Now(), Budgets: []budget.Budget{stored},
			Keys: []admin.BackupKey{{Budget: "b", KeySettings: file.Keys[0]}},
			KeyRecords: []admin.BackupKey{{Budget: "b", Key: "ann", Record: blockRecord},
				{Budget: "b", Key: "bob", Record: blockRecord}}}
		cluster := clienttest.NewCoordinator()
		defer cluster.Close()
		c := cluster.Client().Admin()
		converted, _, err := Convert(t.Context(), b)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Restore(t.Context(), converted, nil); err != nil {
			t.Fatal(err)
		}
		if got, err := c.Merge(t.Context(), file, admin.MergeOptions{}); err != nil || got.Changed {
			t.Errorf("got %+v and %v, want no change from the same file", got, err)
		}
		file.Keys = nil
		got, err := c.Merge(t.Context(), file, admin.MergeOptions{})
		if err != nil || got.ChangedKeys != 1 || got.After.Limits[0].Amount != 15 {
			t.Errorf("got %+v and %v, want only ann's block lifted", got, err)
		}
	})
}
