package data

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
)

const (
	// version7Release is the first release with cluster version 7.
	version7Release = "88e7013e"
	// customers is the budget with plans, credits and debts: see testdata/make/version7.go.
	customers = "customers"
)

// version7State is what a cluster reported of the state that cluster version 7 added.
type version7State struct {
	Keys        []any    `json:"keys"`
	Daily       []any    `json:"daily"`
	Hourly      []any    `json:"hourly"`
	Audit       []any    `json:"audit"`
	VirtualKeys []any    `json:"virtual_keys"`
	Access      []any    `json:"access"`
	Credits     []credit `json:"credits"`
	Debts       []credit `json:"debts"`
}

// credit is a credit, or a reset if Amount is 0, and the result that it must have.
type credit struct {
	Target admin.CreditTarget `json:"target"`
	Amount budget.Credits     `json:"amount"`
	Limits []any              `json:"limits"`
}

// compareRecords compares the result of a call with the fixture's records, of which there must be
// some.
func compareRecords(t *testing.T, name string, want []any, got any, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if len(want) == 0 {
		t.Errorf("%s: the fixture has none", name)
	}
	if at := missing(t, want, got); at != "" {
		t.Errorf("%s%s", name, at)
	}
}

// checkVersion7 compares key settings, usage history, virtual keys, permissions and the audit log.
func checkVersion7(t *testing.T, c *admin.Client, want *version7State) {
	t.Helper()
	ctx := t.Context()
	var keys []budget.KeySettings
	for key, err := range c.Keys(ctx, customers) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	compareRecords(t, "keys", want.Keys, keys, nil)
	daily, err := c.Usage(ctx, customers, admin.UsageQuery{})
	compareRecords(t, "daily usage", want.Daily, asBefore060(daily.Rows), err)
	hourly, err := c.Usage(ctx, customers, admin.UsageQuery{Hourly: true})
	compareRecords(t, "hourly usage", want.Hourly, asBefore060(hourly.Rows), err)
	virtualKeys, err := c.VirtualKeys(ctx, nil)
	compareRecords(t, "virtual keys", want.VirtualKeys, virtualKeys, err)
	policy, err := c.GetAccess(ctx)
	compareRecords(t, "access", want.Access, policy.Clients, err)
	audit, err := c.Audit(ctx, admin.AuditQuery{})
	// The newest records come first, and the restart may have added some.
	compareRecords(t, "audit", want.Audit, audit[max(0, len(audit)-len(want.Audit)):], err)
}

// asBefore060 returns rows as earlier releases reported them: Used includes Uncertain.
func asBefore060(rows []admin.UsageRow) []admin.UsageRow {
	for i := range rows {
		rows[i].Used += rows[i].Uncertain
	}
	return rows
}

// checkCredits repeats each credit, which its id must prevent from taking effect again, and
// resets each key that has a debt.
func checkCredits(t *testing.T, c *admin.Client, want *version7State) {
	t.Helper()
	if len(want.Credits) == 0 || len(want.Debts) == 0 {
		t.Errorf("the fixture has %d credits and %d debts", len(want.Credits), len(want.Debts))
	}
	for _, one := range slices.Concat(want.Credits, want.Debts) {
		var got admin.CreditResult
		var err error
		if one.Amount == 0 {
			got, err = c.ResetAccount(t.Context(), customers, one.Target)
		} else {
			got, err = c.CreditAccount(t.Context(), customers, one.Target, one.Amount)
		}
		if err != nil {
			t.Fatal(err)
		}
		if at := missing(t, one.Limits, got.Limits); at != "" {
			t.Fatalf("%+v: limits%s", one.Target, at)
		}
		hasID := one.Target.ID != ""
		if got.Repeated != hasID || !hasID && got.Limits[0].Debt == 0 {
			t.Errorf("%+v: got %+v, want a repeated credit or a cancelled debt", one.Target, got)
		}
	}
}

// TestSnapshotsHaveVersion7State checks that the snapshots alone, without the log behind them, hold
// the state of cluster version 7. Otherwise the fixtures would not test its snapshot format.
func TestSnapshotsHaveVersion7State(t *testing.T) {
	for _, name := range []string{"boltdb-snapshot", "wal-snapshot"} {
		dir := unpack(t, filepath.Join("testdata", version7Release, name+".tar.zst"))
		var want expected
		readJSON(t, filepath.Join(dir, "expected.json"), &want)
		machine := fsm.NewFSM(nil)
		restore(t, filepath.Join(dir, "n1"), machine)
		machine.View(func(s *fsm.State) {
			key, _ := s.KeySettings(customers, "pro-early", s.T())
			for what, found := range map[string]bool{
				"version 7":       s.Version() == 7,
				"expected state":  want.Version7 != nil,
				"plan assignment": key.Plan == "pro",
				"virtual key":     s.VirtualKeyByName("kept-early") != nil,
				"audit record":    len(s.Audit(fsm.AuditQuery{Limit: 1})) > 0,
			} {
				if !found {
					t.Errorf("%s has no %s", name, what)
				}
			}
		})
	}
}

// TestBackupFormats checks that there is a fixture of each format that a release wrote.
func TestBackupFormats(t *testing.T) {
	for name, want := range map[string]int{
		"ad3b822/backup.json":                    1,
		version7Release + "/backup-format2.json": 2,
		version7Release + "/backup.json":         3,
		version8Release + "/backup.json":         4,
		version9Release + "/backup.json":         5,
	} {
		var file struct {
			Version int `json:"version"`
		}
		if readJSON(t, filepath.Join("testdata", name), &file); file.Version != want {
			t.Errorf("%s has format %d, want %d", name, file.Version, want)
		}
	}
}
