package agent

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testcluster"
)

const regionalBudgets = `budgets:
- {name: api, regional: {survive: %[1]s},
   limits: [{metric: requests, kind: sliding, amount: 100, per: 1s}]}
- {name: daily, regional: {survive: %[1]s}, limits: [{metric: tokens, amount: 100000, per: 1d}]}
- {name: plain, limits: [{metric: requests, kind: sliding, amount: 100, per: 1s}]}
`

// inRegion runs a test with a started agent behind a link. Its callers must send asWeb.
func inRegion(
	t *testing.T, survive time.Duration, test func(*fixture, *testcluster.Link), opts ...client.Option,
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster, f := testcluster.New(t, testcluster.Config{}), newFixture(t, nil)
		opts = append(opts, client.WithToken("ops"), client.TokenInPlainText())
		_, err := cluster.Admin(opts...).PutAccess(t.Context(), admin.Access{Clients: []access.Client{
			{Name: "ops", Tokens: []access.TokenHash{access.HashToken("ops")}, Operate: true},
			{Name: "web", Tokens: []access.TokenHash{access.HashToken("web")},
				Lease: []access.Scope{{Budget: "*"}}}}}, false)
		must(t, err)
		link := cluster.NewLink(80 * time.Millisecond)
		write(t, f.path(), fmt.Sprintf(regionalBudgets, survive))
		f.daemon.NewClient = func([]string) (*client.Client, error) { return link.Client(opts...), nil }
		f.readsOnce, f.connBuffer = true, 4<<10
		f.start()
		test(f, link)
	})
}

// repeat calls send every two seconds, for the duration or until the test has failed.
func (f *fixture) repeat(duration time.Duration, send func()) {
	for start := time.Now(); time.Since(start) < duration; sleep(2 * time.Second) {
		if send(); f.t.Failed() {
			f.t.Fatalf("failed after %s of %s", time.Since(start), duration)
		}
	}
}

func TestRegionalAgentServesThroughAPartition(t *testing.T) {
	inRegion(t, budget.MaxSurvive, func(f *fixture, link *testcluster.Link) {
		const plain, daily = `{"budget": "plain"}`, `{"budget": "daily"}`
		id := 0
		send := func() {
			id++
			f.want(200, "", "/v1/auth/api", "", "X-Leased-Token", "web")
			for _, call := range [][2]string{
				{"/v1/check", checkAPI}, {"/readyz", ""},
				{"/v1/wait", `{"budget": "api", "timeout_ms": 5000}`},
				{"/v1/check-all", `{"checks": [` + checkAPI + "," + daily + "]}"},
				{"/v1/estimate?budget=daily&api=chat", `{"model": "m"}`},
				{"/v1/reserve", fmt.Sprintf(`{"budget": "daily", "cost": 9, "local": true, "id": "%d"}`, id)},
				{"/v1/settle", fmt.Sprintf(`{"id": "local:%d", "used": 2}`, id)},
			} {
				f.want(200, "", call[0], call[1], asWeb...)
			}
		}
		f.repeat(30*time.Second, send)
		f.want(200, "", "/v1/check", plain, asWeb...)
		link.Cut(testcluster.Drop)
		f.repeat(budget.MaxSurvive, send)
		f.want(401, "", "/v1/check", checkAPI)
		f.want(503, "unavailable", "/v1/check", plain, asWeb...)
		f.want(503, "unavailable", "/v1/reserve", daily, asWeb...)
		f.want(503, "unavailable", "/v1/peek", checkAPI, asWeb...)

		sleep(budget.MaxRegionalLease - budget.MaxSurvive)
		f.want(503, "unavailable", "/v1/check", checkAPI, asWeb...)
		f.want(503, "has not responded", "/readyz", "")
		link.Heal()
		sleep(10 * time.Second)
		send()
	}, client.Regional())
}

// One waiter that needed more than the region held once blocked all other callers.
func TestLargeWaiterDoesNotBlockARegion(t *testing.T) {
	for name, cost := range map[string]int{"api": 60, "daily": 50_000} {
		inRegion(t, time.Minute, func(f *fixture, link *testcluster.Link) {
			wait := func(cost, seconds int) {
				f.want(200, "", "/v1/wait",
					fmt.Sprintf(`{"budget": %q, "cost": %d, "timeout_ms": %d000}`, name, cost, seconds), asWeb...)
			}
			check := func() { f.want(200, "", "/v1/check", fmt.Sprintf(`{"budget": %q}`, name), asWeb...) }
			f.repeat(20*time.Second, check)
			link.Cut(testcluster.Drop)
			var large, burst sync.WaitGroup
			defer large.Wait()
			large.Go(func() { wait(cost, 60) })
			synctest.Wait()
			f.repeat(10*time.Second, check)
			for range 12 { // more than the parts, so some wait for their reuse
				burst.Go(func() { wait(1, 5) })
			}
			burst.Wait()
			link.Heal()
		}, client.Regional())
	}
}

func TestReadinessOfAnOverloadedRegion(t *testing.T) {
	for status, opts := range map[int][]client.Option{200: {client.Regional()}, 503: nil} {
		inRegion(t, time.Minute, func(f *fixture, link *testcluster.Link) {
			send := func() {
				for range 5 {
					f.send("/v1/check", `{"budget": "api", "cost": 50}`, asWeb...)
				}
			}
			f.repeat(6*time.Second, send)
			link.Cut(testcluster.Drop)
			f.repeat(10*time.Second, send)
			send()
			f.want(status, "", "/readyz", "")
			link.Heal()
		}, opts...)
	}
}

// A library's update of an amount once removed the budget's regional setting.
func TestDeclarationKeepsTheRegionalSetting(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const declaration = `{"update": %t, "budget": {"name": "code", %s
			"limits": [{"metric": "requests", "kind": "sliding", "amount": %d, "per": "1m"}]}}`
		f.start()
		for _, body := range []string{
			fmt.Sprintf(declaration, false, `"regional": {"survive": "1m"},`, 10),
			fmt.Sprintf(declaration, false, "", 10), fmt.Sprintf(declaration, true, "", 20),
		} {
			f.want(200, `"matches":true`, "/v1/declare", body)
		}
		got, err := f.cluster.Client().Admin().GetBudget(t.Context(), "code", "")
		must(t, err)
		if b := got.Budget; b.Regional.Survive != time.Minute || b.Limits[0].Amount != 20 {
			t.Errorf("got %+v, want a regional budget of 20", b)
		}
	})
}
