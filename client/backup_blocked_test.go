package client

import (
	"bytes"
	"os"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// TestOldBackupKeepsBlocks: release ad3b822 wrote a limit with an amount of 0 as the largest amount
// of its kind, which was then restored as unlimited. The file was written by that release.
func TestOldBackupKeepsBlocks(t *testing.T) {
	data, err := os.ReadFile("testdata/backup-ad3b822-amount-0.json")
	if err != nil {
		t.Fatal(err)
	}
	b, err := admin.ParseBackup(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range b.Budgets {
		for _, l := range one.Limits {
			if want := l.Metric != "tokens"; l.Blocked != want {
				t.Errorf("budget %s: got %+v, want blocked: %t", one.Name, l, want)
			}
		}
	}
	if got := b.AssumedBlocked(); len(got) != 4 || len(got[1].Limits) != 1 {
		t.Errorf("got %+v, want four budgets with one limit each", got)
	}
	// A restore that the old release began is recognized by the ID, and can be completed.
	if !bytes.Equal(b.Encode(), data) {
		t.Errorf("got another file, with ID %s:\n%s", b.ID(), b.Encode())
	}
}

// TestBackupVersion: older releases can read a backup unless they would restore it wrongly, or the
// file would be ambiguous.
func TestBackupVersion(t *testing.T) {
	for _, tt := range []struct {
		amount  budget.Credits
		blocked bool
		version string
	}{
		{10, false, "1"}, {10, true, "2"}, {budget.MaxAmount, true, "2"}, {budget.MaxAmount, false, "2"},
	} {
		l := perMinute("requests", tt.amount)
		l.Blocked = tt.blocked
		data := admin.Backup{Budgets: []budget.Budget{{Name: "a", Limits: []budget.Limit{l}}}}.Encode()
		got, err := admin.ParseBackup(data)
		if err != nil || got.Budgets[0].Limits[0].InForce() != l.InForce() ||
			got.AssumedBlocked() != nil || !bytes.Contains(data, []byte(`"version": `+tt.version)) {
			t.Errorf("%+v: got %+v, %v from %s", tt, got, err, data)
		}
	}
}
