package node_test

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/metrics"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/autonomy"
	"github.com/leased-io/leased/transport/wire"
)

// region is a regional client behind a link, with limiters for a short limit, a long one and a
// budget that is not regional.
type region struct {
	t        *testing.T
	cluster  *testcluster.Cluster
	link     *testcluster.Link
	client   *client.Client
	limiters []*client.Limiter
}

func newRegion(t *testing.T, mode testcluster.Mode) *region {
	c := testcluster.New(t, testcluster.Config{Mode: mode, Nodes: 3})
	rules := budget.Rules{Regional: budget.Regional{Survive: time.Minute, Percent: 50}}
	short := []budget.Limit{{Metric: "calls", Kind: budget.KindSliding, Amount: 100, Per: time.Second}}
	long := []budget.Limit{{Metric: "calls", Amount: 1e7, Per: 24 * time.Hour}}
	c.Put(budget.Budget{Name: "api", Limits: short, Rules: rules},
		budget.Budget{Name: "daily", Limits: long, Rules: rules},
		budget.Budget{Name: "plain", Limits: long})
	return &region{t: t, cluster: c}
}

func (r *region) open(rtt time.Duration) {
	r.link = r.cluster.NewLink(rtt)
	r.client = r.link.Client(client.Regional(), client.WithCallTimeout(max(time.Second, 8*rtt)))
	for _, name := range []string{"api", "api", "daily", "plain"} {
		l, err := r.client.Limiter(r.t.Context(), name)
		if err != nil {
			r.t.Fatal(err)
		}
		r.limiters = append(r.limiters, l)
	}
	// The agent opens such a limiter for durable reservations. It must not lower the figure.
	if _, err := r.client.Limiter(r.t.Context(), "api", client.WithoutPrefetch()); err != nil {
		r.t.Fatal(err)
	}
}

// serve offers each limiter five requests a second.
func (r *region) serve(d time.Duration) {
	const step = 200 * time.Millisecond
	for range d / step {
		for _, l := range r.limiters {
			l.Allow()
		}
		time.Sleep(step) //nolint:forbidigo // in a synctest bubble
	}
}

// expect returns a follower's overview, which must have one row for each of the budgets.
func (r *region) expect(by *admin.Client, find string, budgets ...string) (d overview.Document) {
	r.t.Helper()
	data, err := by.Overview(r.t.Context(), r.cluster.Endpoint(r.cluster.Follower()), find)
	if err == nil {
		err = json.Unmarshal(data, &d)
	}
	if err != nil || d.Total.Regional != len(budgets) || !slices.EqualFunc(d.Regional, budgets,
		func(row overview.Regional, name string) bool { return row.Budget == name }) {
		r.t.Fatalf("got %+v, %v (%s), want rows for %v", d.Regional, err, d.DenialsError, budgets)
	}
	return d
}

// gauge returns the values of a client metric by budget.
func (r *region) gauge(name string) map[string]float64 {
	registry, values := prometheus.NewPedanticRegistry(), map[string]float64{}
	registry.MustRegister(metrics.Of(r.client))
	families, err := registry.Gather()
	if err != nil {
		r.t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "leased_client_"+name {
				values[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
	}
	return values
}

func TestAutonomyCountsDownInAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegion(t, testcluster.InMemory)
		r.open(80 * time.Millisecond)
		r.serve(30 * time.Second)
		ops := r.cluster.Admin()
		r.expect(ops, "DAI", "daily")
		before, gauges := r.expect(ops, "", "api", "daily"), r.gauge("autonomy_seconds")
		if s := r.limiters[0].Status(); !s.Regional || s.Autonomy < time.Minute || len(gauges) != 2 {
			t.Errorf("got status %+v and gauges %v", s, gauges)
		}
		r.link.Cut(testcluster.Drop)
		r.serve(30 * time.Second)
		for i, row := range r.expect(ops, "", "api", "daily").Regional {
			was, gauge := before.Regional[i], r.gauge("autonomy_seconds")[row.Budget]
			if was.Stale || was.AutonomyMS < 55_000 || !row.Stale || row.Program == "" ||
				row.AutonomyMS == 0 || row.AutonomyMS > was.AutonomyMS-20_000 || row.HeardAgoMS < 29_000 {
				t.Errorf("got %+v, and %+v after 30 s", was, row)
			}
			if gauge < 25 || gauge > gauges[row.Budget]-20 {
				t.Errorf("%s: got gauge %v, and %v after 30 s", row.Budget, gauges[row.Budget], gauge)
			}
		}
		if lost := r.gauge("credits_unaccounted"); lost["api"] != 0 || lost["daily"] != 0 {
			t.Errorf("got unaccounted credits: %v", lost)
		}

		r.cluster.Stop(r.cluster.Leader())
		r.serve(5 * time.Second)
		if row := r.expect(ops, "", "api", "api").Regional[0]; !row.UpperBound || len(row.Parts) != 1 {
			t.Errorf("a new leader shows %+v", row)
		}
		r.link.Heal()
		r.serve(10 * time.Second)
		if row := r.expect(ops, "", "api", "daily").Regional[0]; row.UpperBound || row.Stale {
			t.Errorf("got %+v after the partition", row)
		}
		if err := r.client.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.serve(time.Second)
		if r.expect(ops, ""); len(r.gauge("autonomy_seconds")) != 0 {
			t.Error("a closed client still has the gauge")
		}
	})
}

func TestUsageTellsPartsApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegion(t, testcluster.InMemory)
		r.open(600 * time.Millisecond) // too long for ordinary leases
		r.serve(20 * time.Second)
		if s := r.limiters[0].Status(); s.Limits[0].TooSlow || s.RoundTrip < s.Limits[0].MaxRoundTrip {
			t.Errorf("got %+v, want a limit that works at a long round trip", s)
		}
		r.link.Cut(testcluster.Drop) // so that the parts do not change
		r.serve(3 * time.Second)
		ops := r.cluster.Admin()
		d := r.expect(ops, "api", "api")
		b, err := ops.GetBudget(t.Context(), "api", "")
		if err != nil || len(d.Regional[0].Parts) != 1 {
			t.Fatalf("got %+v, %v", d.Regional, err)
		}
		held := d.Regional[0].Parts[0].Amount
		if l := d.Limits[0]; l.Parts != held || l.Used < held || int64(b.Limits[0].Parts) != held {
			t.Errorf("got %+v and %+v, want %d parts", l, b.Limits[0], held)
		}
	})
}

func TestAutonomyNeedsPermissions(t *testing.T) {
	tier.Long(t)
	r := newRegion(t, testcluster.Loopback) // a client sends tokens only over TLS or loopback
	ops, team := admin.NewToken(), admin.NewToken()
	operator := r.cluster.Admin(client.WithToken(ops))
	if _, err := operator.PutAccess(t.Context(), admin.Access{Clients: []access.Client{
		{Name: "ops", Operate: true, Tokens: []access.TokenHash{access.HashToken(ops)}},
		{Name: "team", Lease: []access.Scope{{Budget: "daily"}},
			Tokens: []access.TokenHash{access.HashToken(team)}},
	}}, false); err != nil {
		t.Fatal(err)
	}
	var own []*leasedv1.AutonomyReport
	for _, name := range []string{"api", "daily"} {
		l, err := r.cluster.Client(client.WithToken(ops)).Limiter(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		own = append(own, &leasedv1.AutonomyReport{Session: uint64(l.Status().Session)})
	}
	r.cluster.WaitConverged()
	follower := leasedv1.NewAutonomyClient(r.cluster.Conn(r.cluster.Follower()))
	var source uint64
	report := func(token string, want codes.Code, reports ...*leasedv1.AutonomyReport) {
		t.Helper()
		ctx := metadata.AppendToOutgoingContext(t.Context(), wire.TokenHeader, token)
		source++
		_, err := follower.ReportAutonomy(ctx,
			&leasedv1.ReportAutonomyRequest{Source: source, Reports: reports})
		if status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	report(ops, codes.OK, own...)
	report(team, codes.OK, own[1], &leasedv1.AutonomyReport{Session: 1 << 40}) // both are skipped
	report(ops, codes.InvalidArgument, &leasedv1.AutonomyReport{AutonomyNanos: -1})
	report(ops, codes.InvalidArgument, slices.Repeat(own[:1], autonomy.MaxReports+1)...)
	r.expect(operator, "", "api", "daily")
	r.expect(r.cluster.Admin(client.WithToken(team)), "", "daily")
}
