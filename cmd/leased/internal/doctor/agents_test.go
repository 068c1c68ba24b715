package doctor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/inline"
	"github.com/leased-io/leased/test/testcluster"
)

// TestOldAgent: doctor was silent while an old and a current agent each admitted a whole limit.
func TestOldAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.New(t, testcluster.Config{})
		limit := budget.Limit{Amount: 10, Per: 24 * time.Hour}
		old := inline.PerAmount("login", limit)
		shared, _ := inline.Shared("login", limit)
		cluster.Put(old, shared)
		c := cluster.Client()
		use := func(b budget.Budget, key string) {
			keyed, err := c.Keyed(t.Context(), b.Name)
			if err != nil {
				t.Fatal(err)
			}
			for range 12 {
				_, _ = keyed.For(key).Decide(t.Context(), 1) // the last ones are denied
			}
		}
		want := func(found bool, when string) {
			t.Helper()
			<-time.After(2 * time.Second) // a node caches its overview
			checks, err := CheckCluster(t.Context(), c.Admin(), cluster.Endpoints(), "")
			if err != nil ||
				slices.ContainsFunc(checks, func(c Check) bool { return c.Name == "agents" }) != found {
				t.Errorf("%s: got %+v, %v", when, checks, err)
			}
			<-time.After(recentUse)
		}
		use(old, "ann")
		want(false, "only old agents")
		use(shared, "ann")
		want(false, "counts of a stopped agent")
		use(old, "bob")
		want(true, "both releases")
		blocked := []budget.KeySettings{{Key: "eve", Blocked: true}}
		_, err := c.Admin().SetKeys(t.Context(), old.Name, blocked, admin.SetKeysOptions{})
		if err != nil {
			t.Fatal(err)
		}
		use(old, "eve")
		want(false, "a blocked key at a current agent")
	})
}
