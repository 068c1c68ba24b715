package budgetcmd

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

func trialBudget(kind budget.Kind, amount budget.Credits) budget.Budget {
	return budget.Budget{Name: "trial", Keyed: true, Rules: budget.Rules{Mode: budget.ModeShadow},
		Limits: []budget.Limit{{Metric: "calls", Kind: kind, Amount: amount, Per: time.Hour}}}
}

func openTrial(t *testing.T, c *client.Client) *client.KeyedLimiter {
	t.Helper()
	k, err := c.Keyed(t.Context(), "trial")
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func admitTimes(t *testing.T, k client.Key, n int) {
	t.Helper()
	for range n {
		if d, err := k.Decide(t.Context(), 1); err != nil || !d.Allowed() {
			t.Fatalf("got %v and %v, want an admission", d.Verdict, err)
		}
	}
}

// shadowReport waits for the clients' reports, and returns that of "leased shadow trial".
func shadowReport(t *testing.T, args ...string) impact.Budget {
	t.Helper()
	clitest.Sleep(5 * time.Second)
	res := leased(t, "", append([]string{"shadow", "trial", "-o", "json"}, args...)...)
	var report impact.Report
	if err := json.Unmarshal([]byte(res.Out), &report); err != nil {
		t.Fatalf("%v: %+v", err, res)
	}
	return report.Budgets[0]
}

// Three clients share the requests of each key. The leader fails within a window, while reports are
// pending. Key "hot" is busy enough for leases, and the others are decided directly.
func TestShadowReportMatchesAnExactCounter(t *testing.T) {
	tier.Long(t)
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding} {
		for seed := range testseed.Range(t, 1) {
			synctest.Test(t, func(t *testing.T) { compareWithCounter(t, kind, seed) })
		}
	}
}

func compareWithCounter(t *testing.T, kind budget.Kind, seed uint64) {
	c, rng := clitest.StartCluster(t, testcluster.Config{Nodes: 3}), rand.New(rand.NewPCG(seed, 1))
	b := trialBudget(kind, 10)
	b.Limits[0].Per = time.Minute
	b.Plans = []budget.Plan{{Name: "pro",
		Limits: []budget.LimitAmount{{Metric: "calls", Amount: 9000}}}}
	c.Put(b)
	leased(t, "", "key", "set", "trial", "hot", "--plan", "pro").WantOut(t, `(?s).*`)
	clients := []*client.Client{c.Client(), c.Client(), c.Client()}
	var fleet []*client.KeyedLimiter
	for _, cl := range clients {
		fleet = append(fleet, openTrial(t, cl))
	}
	var total impact.Counts
	want, peaks := map[string]impact.Counts{}, map[string]budget.Credits{}
	for range 2 {
		end, used := time.Now().Add(2*time.Minute), map[string]budget.Credits{}
		for i := range 60 {
			key := fmt.Sprint("k", rng.IntN(1+rng.IntN(5)))
			admitTimes(t, fleet[rng.IntN(3)].For(key), 1)
			admitTimes(t, fleet[i%3].For("hot"), 20)
			used[key]++
			counts := want[key]
			counts.Count(used[key] > 10)
			total.Count(used[key] > 10)
			want[key] = counts
			peaks[key], peaks[""] = max(peaks[key], used[key]), max(peaks[""], used[key])
			if clitest.Sleep(100 * time.Millisecond); i == 34 {
				old := c.Leader()
				c.Kill(old)
				clitest.Sleep(5 * time.Second)
				c.Start(old)
			}
		}
		clitest.Sleep(time.Until(end) + 5*time.Second)
	}
	for _, cl := range clients {
		if err := cl.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	got := shadowReport(t)
	if total.Requests += 2400; got.Counts != total || got.Timeline.Points[0] != total ||
		got.Limits[0].Denied != total.Denied || got.Limits[0].Smallest.Amount != peaks[""] ||
		got.Limits[1].Plan != "pro" || got.Limits[1].Smallest.Amount != 1200 || len(got.TopKeys) == 0 {
		t.Errorf("%s: got %+v, want %+v and a peak of %d", kind, got, total, peaks[""])
	}
	for _, k := range got.TopKeys {
		if k.Counts != want[k.Key] || len(k.Needs) != 1 || k.Needs[0].Amount != peaks[k.Key] {
			t.Errorf("%s: got %+v, want %+v and a peak of %d", kind, k, want[k.Key], peaks[k.Key])
		}
	}
	leased(t, "", "usage", "trial", "--sum", "-o", "csv").WantOut(t, `.*\n.*,calls,2520\s+`)
}

// The usage report counted only the requests within the limit.
func TestShadowTrial(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		b, parent := trialBudget(budget.KindBucket, 2), trialBudget(budget.KindWindow, 100)
		b.Parent, parent.Name, parent.Keyed, parent.Mode = "all", "all", false, budget.ModeLeased
		c.Put(parent, b)
		leased(t, "", "shadow", "trial").WantOut(t, `(?s).*No requests were reported.*`)
		leased(t, "", "key", "block", "trial", "bot").WantOut(t, `(?s).*blocked.*`)
		leased(t, "", "key", "get", "trial", "ann").WantOut(t, `(?s).*mode shadow: .*`)
		cl := c.Client()
		keys := openTrial(t, cl)
		admitTimes(t, keys.For("ann"), 6)
		if d, err := keys.For("bot").Decide(t.Context(), 1); err != nil || d.Allowed() {
			t.Errorf("got %v and %v, want the block to be enforced", d.Verdict, err)
		}
		var open []*client.Reservation
		for range 3 {
			r, err := keys.For("ann").Reserve(t.Context(), client.Cost{"calls": 1})
			if open = append(open, r); err != nil {
				t.Fatal(err)
			}
		}
		open[0].Cancel() // and open[2] counts as reserved
		if err := open[1].Settle(client.Cost{"calls": 3}); err != nil {
			t.Fatal(err)
		}
		b.Mode, b.Limits[0].Amount = budget.ModeLeased, 5
		c.Put(b) // before the client has reported
		if err := cl.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		leased(t, "", "usage", "trial").WantOut(t, `.*\n.* ann +calls +10\n`)
		leased(t, "", "usage", "all").WantOut(t, `.*\n.* calls +10\n`)
		leased(t, "", "shadow", "trial").WantOut(t, `(?s).*would deny 6 of 8 requests.*`+
			`budget +6 +10, burst 10\n.*ann +8 +6 .*enforced now.*`)
		if got := shadowReport(t, "--key", "ann"); got.Requests != 8 {
			t.Errorf("--key: got %+v, want 8 requests", got)
		}
		if got := shadowReport(t, "--to", "1999-12"); got.Requests != 0 {
			t.Errorf("--to: got %+v, want no requests", got)
		}
		b.Limits[0].Per, b.History = time.Minute, &budget.History{Days: 7, Keys: 10}
		c.Put(b)
		leased(t, "", "shadow", "trial").WantOut(t, `(?s).*6 of 8.*whole UTC days.*since replaced.*`)
		leased(t, "", "shadow", "trial", "--from", "soon").WantError(t, cli.ExitUsage, `--from is.*`)
	})
}

// A tenant reads and reports only its own keys.
func TestShadowPermissions(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(trialBudget(budget.KindWindow, 1))
		ops, ann := admin.NewToken(), admin.NewToken()
		operator := c.Client(client.WithToken(ops), client.TokenInPlainText())
		_, err := operator.Admin().PutAccess(t.Context(), admin.Access{Clients: []access.Client{
			{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken(ops)}},
			{Name: "ann", Tokens: []access.TokenHash{access.HashToken(ann)},
				Lease: []access.Scope{{Budget: "trial", Labels: map[string]string{"key": "ann"}}}},
		}}, false)
		if err != nil {
			t.Fatal(err)
		}
		tenant := openTrial(t, c.Client(client.WithToken(ann), client.TokenInPlainText()))
		admitTimes(t, tenant.For("ann"), 3)
		tenant.For("bob").AllowN(20) // it precedes the cluster's response, and the report omits it
		for range 20 {               // shadow mode does not replace the permission
			if d, err := tenant.For("bob").Decide(t.Context(), 1); d.Verdict != client.NotAllowed {
				t.Fatalf("got %v and %v, want %v", d.Verdict, err, client.NotAllowed)
			}
		}
		admitTimes(t, openTrial(t, operator).For("bob"), 5)
		for token, want := range map[string][2]int64{ops: {8, 5}, ann: {3, 3}} {
			t.Setenv(cli.TokenEnv, token)
			got := shadowReport(t)
			if want != [2]int64{got.Requests, int64(got.Limits[0].Smallest.Amount)} {
				t.Errorf("got %+v, want requests and a smallest amount of %d", got, want)
			}
		}
	})
}
