package data

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// TestRecover rebuilds each earlier release's cluster from the directory of one node. Every account
// is as it was, and no serial number is assigned again.
func TestRecover(t *testing.T) {
	tier.Long(t)
	eachCluster(t, inMemory, func(t *testing.T, dir string, want expected) {
		for _, id := range nodesIn(t, dir)[1:] {
			if err := os.RemoveAll(filepath.Join(dir, id)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := node.Recover(filepath.Join(dir, "n1"), node.RecoverOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			c := operator(start(t, testcluster.InMemory, dir, want.Wall))
			for _, account := range want.Accounts {
				was := account.Status.(map[string]any)
				name := was["Budget"].(map[string]any)["name"].(string)
				status, err := c.GetBudgetOf(t.Context(), name, account.Labels)
				if err != nil {
					t.Fatal(err)
				}
				delete(was, "Revision")
				if at := missing(t, was, status); at != "" {
					t.Errorf("%s %v: %s", name, account.Labels, at)
				}
			}
			if b, err := c.Backup(t.Context()); err != nil || b.Last.Lease <= want.Last.Lease {
				t.Errorf("the last numbers are %+v, want them after %+v: %v", b.Last, want.Last, err)
			}
		})
	})
}
