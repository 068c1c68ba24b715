package admin_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
)

// The file has two common overrides with the same name, and an ambiguous override of 0 for a key.
func TestBackupWithAmbiguousOverrides(t *testing.T) {
	data, err := os.ReadFile("testdata/ambiguous-0.3.0.json")
	if err != nil {
		t.Fatal(err)
	}
	b, err := admin.ParseBackup(data)
	if err != nil {
		t.Fatal(err)
	}
	if b.Seal(b.Taken); len(b.Overrides) != 2 {
		t.Fatalf("got %+v, want both overrides", b.Overrides)
	}
	b.Overrides[0].Amount = 0
	synctest.Test(t, func(t *testing.T) {
		b.Seal(time.Now())
		cluster := clienttest.NewCoordinator()
		defer cluster.Close()
		c := cluster.Client().Admin()
		result, err := c.RestoreWith(t.Context(), b, admin.RestoreOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"m to 96", "no longer blocks m for budget c",
			`no longer blocks m for key "ann" of budget a`} {
			if !strings.Contains(strings.Join(result.Skipped, "\n"), want) {
				t.Errorf("got %q, want %q in it", result.Skipped, want)
			}
		}
	})
	b.Budgets[1].Limits = b.Budgets[1].Limits[:1]
	_, err = admin.ParseBackup(b.Encode())
	if err == nil || !strings.Contains(err.Error(), "unique") {
		t.Errorf("two overrides of one limit: got %v, want a rejection", err)
	}
}
