package admin

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// blocking returns a file that blocks n keys.
func blocking(n int) documents.Write {
	w := documents.Write{Source: documents.Source{Kind: documents.Agent, Name: "/b.yaml"},
		Budget: hourlyBudget, Fields: budget.KeyAll}
	w.Budget.Keyed = true
	for i := range n {
		w.Keys = append(w.Keys, budget.KeySettings{Key: strconv.Itoa(i), Blocked: true})
	}
	return w
}

func wantMerge(t *testing.T, c *Client, w documents.Write, changedKeys int) {
	t.Helper()
	for _, dryRun := range []bool{true, false} {
		got, err := c.Merge(t.Context(), w, MergeOptions{DryRun: dryRun})
		if err != nil || got.ChangedKeys != changedKeys {
			t.Fatalf("dry run %t: got %d changed keys and %v, want %d", dryRun, got.ChangedKeys, err,
				changedKeys)
		}
	}
}

func TestDocumentsSurviveARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost, w := alteredCluster(t, func(any) error { return nil }), blocking(2500)
		wantMerge(t, lost, w, 2500)
		lifted := []budget.KeySettings{{Key: "7"}}
		if _, err := lost.SetKeys(t.Context(), w.Budget.Name, lifted, SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
		backup, err := lost.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c := alteredCluster(t, func(any) error { return nil })
		if _, err := c.RestoreWith(t.Context(), backup, RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		wantMerge(t, c, w, 0)
		wantMerge(t, c, blocking(100), 2400)
	})
}

// Each command gives the budget a new revision, which must not keep a merge from committing.
func TestMergeWhileCommandsChangeKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, w := alteredCluster(t, func(any) error { return nil }), blocking(0)
		wantMerge(t, c, w, 0)
		var calls sync.WaitGroup
		for i := range 8 {
			calls.Go(func() {
				for n := range 50 {
					keys := []budget.KeySettings{{Key: "k" + strconv.Itoa(i), Blocked: n%2 == 1}}
					if _, err := c.SetKeys(t.Context(), w.Budget.Name, keys, SetKeysOptions{}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wantMerge(t, c, blocking(1500), 1500)
		calls.Wait()
		if counts, err := c.KeyCounts(t.Context(), w.Budget.Name); err != nil || counts.Blocked != 1508 {
			t.Errorf("got %+v and %v, want 1508 blocked keys", counts, err)
		}
	})
}
