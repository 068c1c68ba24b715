package data

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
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
	compareRecords(t, "daily usage", want.Daily, daily.Rows, err)
	hourly, err := c.Usage(ctx, customers, admin.UsageQuery{Hourly: true})
	compareRecords(t, "hourly usage", want.Hourly, hourly.Rows, err)
	virtualKeys, err := c.VirtualKeys(ctx, nil)
	compareRecords(t, "virtual keys", want.VirtualKeys, virtualKeys, err)
	policy, err := c.GetAccess(ctx)
	compareRecords(t, "access", want.Access, policy.Clients, err)
	audit, err := c.Audit(ctx, admin.AuditQuery{})
	// The newest records come first, and the restart may have added some.
	compareRecords(t, "audit", want.Audit, audit[max(0, len(audit)-len(want.Audit)):], err)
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

// TestBackupRecords restores a backup of format 3 at the instant at which it was taken. A backup of
// the restored cluster has the same overrides, key settings, usage and virtual keys.
func TestBackupRecords(t *testing.T) {
	checkBackupRecords(t, version7Release+"/backup.json", "overrides keys virtual_keys")
}

// checkBackupRecords restores a backup, and compares its usage and the named lists with those of a
// new backup. It returns the JSON of both.
func checkBackupRecords(t *testing.T, file, lists string) (want, got map[string]any) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	backup, err := admin.ParseBackup(data)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // the bubble's time is before the backup's, so its age is 0
		c := operator(testcluster.New(t, testcluster.Config{Mode: testcluster.InMemory,
			Configure: func(config *node.Config) {
				config.Clock = func() time.Duration { return 0 }
				config.Wall = func() time.Time { return backup.Taken }
			}}))
		if _, err := c.Restore(t.Context(), backup, nil); err != nil {
			t.Fatal(err)
		}
		restored, err := c.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		checkUsage(t, backup, restored)
		if err := errors.Join(json.Unmarshal(data, &want),
			json.Unmarshal(restored.Encode(), &got)); err != nil {
			t.Fatal(err)
		}
	})
	for name := range strings.FieldsSeq(lists) {
		if records, _ := want[name].([]any); len(records) == 0 {
			t.Errorf("the fixture has no %s", name)
		}
		if at := differs(name, want[name], got[name]); at != "" {
			t.Error(at)
		}
	}
	return want, got
}

// checkUsage compares how much each account has used. How long that counts follows from the new
// cluster's windows. A token bucket may have fewer tokens, because restoring an override that
// raises its burst does not refill it.
func checkUsage(t *testing.T, original, restored admin.Backup) {
	t.Helper()
	type account struct {
		budget, key string
		limit       int
	}
	totals := func(b admin.Backup) map[account]budget.Credits {
		used := map[account]budget.Credits{}
		for _, u := range b.Usage {
			for _, charge := range u.Charges {
				used[account{u.Budget, u.Key, u.Limit}] += charge.N
			}
		}
		return used
	}
	want, got := totals(original), totals(restored)
	if len(want) == 0 {
		t.Error("the fixture has no usage")
	}
	for a, n := range want {
		i := slices.IndexFunc(original.Budgets, func(b budget.Budget) bool { return b.Name == a.budget })
		limit := original.Budgets[i].Limits[a.limit]
		if limit.Kind == budget.KindSlots { // it may have inherited more usage than it has slots
			n = min(n, limit.Amount)
		}
		if got[a] < n || got[a] > n && limit.Kind != budget.KindBucket {
			t.Errorf("%+v has used %d, want %d", a, got[a], n)
		}
	}
}
