package node

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/search"
)

// An overview scanned all accounts while its caller waited, which outlasted the caller's timeout.
func TestOverviewOfLargeStateDoesNotWaitForTheScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "users",
			Keyed: true, Limits: []budget.Limit{{Metric: "calls", Amount: 100, Per: time.Hour}}}}})
		use := func(key string) {
			open, err := n.committer.propose(t.Context(),
				fsm.Command{OpenSession: &fsm.OpenSession{Budget: "users", Key: key}})
			if err != nil || open.Code != fsm.CodeDone {
				t.Fatalf("got %+v, %v", open, err)
			}
			h := holder{session: open.Session, revision: open.Revision}
			propose(t, n, h.ask(5))
		}
		use("alice")
		r, unblock := newRankings(), make(chan struct{})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() {
			r.run(ctx, func(read func(*fsm.State)) {
				<-unblock
				n.fsm.View(read)
			})
		})
		all := grantsOf(t, access.Client{Name: "ops", Operate: true})
		find := func(text string, wantScanning bool, wantKeys ...string) {
			t.Helper()
			synctest.Wait()
			now, _ := n.clusterTime(n.Status())
			d := r.search(n.fsm.View, overviewKey{all: true, find: text},
				search.Query{Grants: all, Text: text, Now: now}, maxInlineAccounts+1)
			d.Keys = slices.DeleteFunc(d.Keys, func(k overview.Key) bool { return !k.Known })
			var keys []string
			for _, k := range d.Keys {
				keys = append(keys, k.Key)
			}
			if d.Scanning != wantScanning || !slices.Equal(keys, wantKeys) {
				t.Errorf("%q: got %q and scanning %t, want %q and %t",
					text, keys, d.Scanning, wantKeys, wantScanning)
			}
		}
		find("lic", true)
		find("alice", true, "alice") // an exact key needs no scan
		close(unblock)
		synctest.Wait()
		use("malice")
		find("lic", false, "alice") // the ranking is due, and is used until the next one is made
		find("lic", false)          // two keys match now, so neither has a report
		<-time.After(staleRanking)
		find("lic", true) // a stale ranking was reported as current
		find("lic", false)
	})
}
