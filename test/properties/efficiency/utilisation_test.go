//go:build !race

package efficiency

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/jepsen-lite/cluster"
	"github.com/leased-io/leased/trace"
)

// usage is what a cell admitted in full windows, according to its trace.
type usage struct {
	mean, lowest float64 // the share of the limit, over all windows and in the worst one
	byTenant     []int64 // credits
	withheld     int64   // denials that kept remaining credits for other tenants
}

// denialCounter counts the denials that report fewer credits than the limit has left. The count is
// meaningful only for a fixed window, where it is zero without fair sharing.
type denialCounter struct {
	limit    budget.Limit
	window   int64           // of the latest grant
	granted  map[int64]int64 // by window, less returns
	withheld int64
}

func (c *denialCounter) observe(e *trace.Event) {
	switch {
	case e.Kind == trace.KindGrant || e.Kind == trace.KindCharge:
		c.window = e.Window
		c.granted[e.Window] += e.Amount
	case e.Kind == trace.KindReturn && e.OK:
		c.granted[e.Window] -= e.Amount
	case e.Kind == trace.KindDeny:
		left := int64(c.limit.Amount) - e.Kept
		for w := c.window - int64(c.limit.TrailingWindows()); w <= c.window; w++ {
			left -= c.granted[w]
		}
		if e.Amount < left {
			c.withheld++
		}
	}
}

// measureUsage runs a cell on three whole nodes for the given number of full windows. The nodes'
// network adds its own latency, so the cell's round trip is ignored. The trace must be valid.
func measureUsage(t *testing.T, line string, windows int) usage {
	t.Helper()
	c := must(parseCell(line))
	b := must(c.budgets("b"))[0].Canonical()
	limit, span := b.Limits[0], c.per
	if limit.Kind == budget.KindSliding {
		span = limit.Span()
	}
	c.rtt, c.run = 0, span*time.Duration(windows)+2*c.per
	admitted, last := map[int64]int64{}, int64(0) // by window
	byTenant := map[[2]int64]int64{}              // by window and tenant
	denials := denialCounter{limit: limit, granted: map[int64]int64{}}
	run := cluster.Healthy{Seed: uint64(c.seed), Budget: b, Length: c.run,
		OnNodeEvent: denials.observe,
		OnAdmit: func(process int, e *trace.Event) {
			admitted[e.Window] += e.N
			byTenant[[2]int64{e.Window, int64(c.tenantOf(process))}] += e.N
			last = max(last, e.Window)
		}}
	var outcomes []outcome
	var requests int64
	report := run.Run(t, func(ctx context.Context, connect cluster.Connect) {
		f := &fleet{cell: c, budget: b.Name}
		f.connect = func(i int, link client.Option) *client.Client { return must(connect(i, link)) }
		f.start(ctx, 0, c.processes)
		outcomes, requests = f.play(ctx, c.arrivals(), time.Now())
	})
	if slices.ContainsFunc(outcomes, func(o outcome) bool { return o.Failed }) {
		t.Fatalf("%s: a request was neither admitted nor rejected", line)
	}
	// The last window is incomplete. A saturated sliding limit has windows that admit nothing: ending
	// at one of them counts each period's burst as a whole.
	end := last
	for w := last; w > last-int64(limit.TrailingWindows()); w-- {
		if admitted[w] == 0 {
			end = w
			break
		}
	}
	u, total := usage{lowest: 1, byTenant: make([]int64, len(c.tenants))}, int64(0)
	perWindow := int64(c.amount) * int64(limit.Span()) / int64(c.per)
	for w := end - int64(windows); w < end; w++ {
		total += admitted[w]
		u.lowest = min(u.lowest, float64(admitted[w])/float64(perWindow))
		for i := range u.byTenant {
			u.byTenant[i] += byTenant[[2]int64{w, int64(i)}]
		}
	}
	u.mean = float64(total) / float64(perWindow*int64(windows))
	u.withheld = denials.withheld
	t.Logf("%s: used %.4f in %d windows, %.4f in the worst; %.1f requests per 1,000 credits",
		line, u.mean, windows, u.lowest, 1000*float64(requests)/float64(report.Credits))
	return u
}

// TestUtilisation: under threefold overload, a fleet of any size uses nearly all of its budget, and
// never more.
func TestUtilisation(t *testing.T) {
	sizes, windows := []string{"8"}, 4
	if *full {
		// Each client has two streams. All count as one program, which may have 1,024 on a node.
		sizes, windows = []string{"2", "8", "32", "128", "400"}, 20
	}
	for _, size := range sizes {
		u := measureUsage(t, "window 1000/10s "+size+" 3 Allow spread=random", windows)
		if u.mean < 0.98 || u.mean > 1 {
			t.Errorf("%s limiters used %.4f of the budget, want 0.98..1", size, u.mean)
		}
	}
}

// threeTenants is the part of a cell after its limit. Of 1,000 credits, the tenants want 150, 1,500
// and 6,000.
const threeTenants = " 17 7.65 Allow tenants=2:150,3:1500,12:6000"

// TestSharedBudget is a sample of TestSharing that asserts only what holds in any order of
// goroutines: the trace is valid, credits are withheld, and every tenant is served.
func TestSharedBudget(t *testing.T) {
	u := measureUsage(t, "window 1000/10s"+threeTenants+" sharing=fair", 2)
	if u.withheld == 0 || slices.Contains(u.byTenant, 0) {
		t.Errorf("%d requests withheld; admitted by tenant: %v", u.withheld, u.byTenant)
	}
}
