package metering_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/metering"
)

// TestARejectionChargesNothing, whichever account rejects, and names budget, account and limit.
func TestARejectionChargesNothing(t *testing.T) {
	budgets := []budget.Budget{budgetOf("org", perDay("tokens", 10_000)),
		keyed(budgetOf("team", perDay("tokens", 1000))), budgetOf("upstream", perDay("tokens", 1500))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("org", "team/", "upstream")
		search := c.as("upstream", "team/search", "org")
		ads := c.as("org", "team/ads", "upstream", "org")
		g.chat(search, 900).want(t, 200)
		o := g.chat(search, 200)
		o.want(t, 429, `budget "team", account "search"`, "limit of 1000 tokens per 1d")
		if o.header.Get(metering.RefusedHeader) == "" || o.took > 3*time.Second {
			t.Errorf("got %v after %s, want a prompt rejection that is marked", o.header, o.took)
		}
		g.chat(ads, 700).want(t, 429, `budget "upstream"`, "limit of 1500 tokens")
		g.chat(withMaxWait(ads, 0), 700).want(t, 429, `budget "upstream"`)
		g.chat(ads, 500).want(t, 200)
		got := []int64{c.used(g, "org", ""), c.used(g, "team", "search"), c.used(g, "team", "ads"),
			c.used(g, "upstream", "")}
		if want := []int64{1400, 900, 500, 1400}; !slices.Equal(got, want) {
			t.Errorf("got usage %v, want %v", got, want)
		}
		r := c.reports
		if len(r) != 5 || r[1].Rejected != metering.RejectedLimit || r[1].Budget != "team" ||
			r[1].Waited != o.took || r[4].Rejected != "" || r[4].Usage.Output != 500 ||
			r[4].Model != "m" {
			t.Errorf("got reports %+v", r)
		}
	})
}

// TestAnExhaustedLimitIsReportedFirst, instead of after the wait at another account. A request that
// fits the remainder is not rejected with the larger ones that are queued before it.
func TestAnExhaustedLimitIsReportedFirst(t *testing.T) {
	budgets := []budget.Budget{
		budgetOf("a-rate", limitOf(budget.KindWindow, "requests", 1, time.Minute)),
		budgetOf("quota", perDay("tokens", 1000))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("a-rate", "quota")
		g.chat(c.as("a-rate", "quota"), 900).want(t, 200)
		var requests sync.WaitGroup
		for tokens, status := range map[int]int{500: 429, 501: 429, 10: 200, 11: 200} {
			requests.Go(func() { g.chat(c.as("quota"), tokens).want(t, status) })
		}
		requests.Wait()
		g.chat(c.as("quota"), 500).want(t, 429)
		o := g.chat(c.as("a-rate", "quota"), 500)
		if o.want(t, 429, `budget "quota"`); o.took > 3*time.Second {
			t.Errorf("it was rejected after %s", o.took)
		}
	})
}

// TestAnEstimateIsClampedToEachLimit, also to one with weights, and the actual usage is charged.
func TestAnEstimateIsClampedToEachLimit(t *testing.T) {
	weighted := budgetOf("weighted", perDay("units", 1000))
	weighted.Weights = []budget.Weight{{Metric: "units", Cost: "output_tokens", Times: 7},
		{Metric: "units", Cost: "requests", Times: 10}}
	budgets := []budget.Budget{weighted, budgetOf("small", perDay("tokens", 100))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("weighted", "small")
		c.respond = func(*http.Request) (*http.Response, error) {
			return respondWith(200, http.Header{},
				`{"choices":[],"usage":{"prompt_tokens":0,"completion_tokens":5}}`), nil
		}
		g.chat(c.as("weighted", "small"), 64_000).want(t, 200)
		units, tokens := c.used(g, "weighted", ""), c.used(g, "small", "")
		if units != 45 || tokens != 5 {
			t.Errorf("got %d units and %d tokens, want 45 and 5", units, tokens)
		}
	})
}

// TestHeldAccountsAreReleased: a request that has lost its turn twice holds its first account while
// it waits for the second, but only for two minutes.
func TestHeldAccountsAreReleased(t *testing.T) {
	slot := limitOf(budget.KindSlots, "parallel", 1, time.Minute)
	budgets := []budget.Budget{budgetOf("a", slot), budgetOf("b", slot)}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("a", "b")
		occupy := func(name string) io.Closer {
			resp, err := g.RoundTrip(g.chatRequest(c.as(name), "m", 1))
			if err != nil {
				t.Fatal(err)
			}
			return resp.Body
		}
		running := occupy("b")
		var both sync.WaitGroup
		both.Go(func() { g.chat(c.as("a", "b"), 1).want(t, 200) })
		for _, name := range []string{"a", "b"} {
			sleep(time.Second)
			next := occupy(name)
			_ = running.Close()
			running = next
		}
		sleep(time.Second)
		o := g.chat(c.as("a"), 1)
		if o.want(t, 200); o.took < time.Minute || o.took > 2*time.Minute {
			t.Errorf("the first account was held for %s", o.took)
		}
		_ = running.Close()
		both.Wait()
	})
}

// TestAWaitingRequestHoldsNothing: a team's backlog must not use up its organisation's slots.
func TestAWaitingRequestHoldsNothing(t *testing.T) {
	budgets := []budget.Budget{budgetOf("org", limitOf(budget.KindSlots, "parallel", 1, time.Minute)),
		keyed(budgetOf("team", limitOf(budget.KindWindow, "requests", 1, time.Minute)))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("org", "team/")
		var backlog sync.WaitGroup
		for range 3 {
			backlog.Go(func() { g.chat(c.as("org", "team/a"), 1).want(t, 200) })
		}
		sleep(time.Second)
		g.chat(withMaxWait(c.as("org", "team/b"), 0), 1).want(t, 200)
		backlog.Wait()
	})
}

// TestALargeRequestDoesNotStarve although other gateways keep each of its accounts congested, so
// that it never finds both available.
func TestALargeRequestDoesNotStarve(t *testing.T) {
	const period = 10 * time.Second
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		limit := limitOf(kind, "tokens", 3000, period)
		if kind == budget.KindBucket {
			limit.Burst = limit.Amount
		}
		budgets := []budget.Budget{budgetOf("team", limit), budgetOf("upstream", limit)}
		inCluster(t, budgets, func(t *testing.T, c *cluster) {
			for _, name := range []string{"team", "upstream"} {
				g := c.gateway(name)
				defer load(c.as(name), 4, func(ctx context.Context) { g.chat(ctx, 500) })()
			}
			g := c.gateway("team", "upstream")
			sleep(period)
			for _, accounts := range [][]string{{"upstream"}, {"team", "upstream"}} {
				o := g.chat(c.as(accounts...), 2000)
				t.Logf("%s %v: waited %s", kind, accounts, o.took)
				if o.want(t, 200); o.took > time.Duration(4*len(accounts))*period {
					t.Errorf("%s %v: it waited %s", kind, accounts, o.took)
				}
			}
		})
	}
}

// TestConcurrencyLimits on overlapping accounts of several gateways hold, and do not deadlock.
func TestConcurrencyLimits(t *testing.T) {
	slots := func(n budget.Credits) budget.Limit {
		return limitOf(budget.KindSlots, "parallel", n, time.Minute)
	}
	budgets := []budget.Budget{keyed(budgetOf("user", slots(1))), keyed(budgetOf("model", slots(1))),
		budgetOf("upstream", slots(2), perDay("tokens", 1000))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		open := map[string]*atomic.Int64{"upstream": {}}
		for i := range 3 {
			open[fmt.Sprint("user/", i)] = new(atomic.Int64)
			open[fmt.Sprint("model/", i)] = new(atomic.Int64)
		}
		c.respond = func(r *http.Request) (*http.Response, error) {
			accounts, _ := r.Context().Value(accountsKey{}).([]string)
			for _, a := range accounts {
				if n := open[a].Add(1); n > 2 || n > 1 && a != "upstream" {
					t.Errorf("%s has %d requests in flight", a, n)
				}
				defer open[a].Add(-1)
			}
			sleep(time.Second)
			return nil, nil
		}
		began := time.Now()
		var requests sync.WaitGroup
		for n := range 2 {
			g := c.gateway("user/", "model/", "upstream")
			for i := range 9 {
				accounts := []string{fmt.Sprint("user/", i%3), fmt.Sprint("model/", i/3), "upstream"}
				if n == 1 {
					slices.Reverse(accounts)
				}
				requests.Go(func() { g.chat(c.as(accounts...), 1).want(t, 200) })
			}
		}
		requests.Wait()
		if took := time.Since(began); took > time.Minute {
			t.Errorf("18 requests of one second took %s", took)
		}
	})
}

// TestASlotIsFreedHoweverTheRequestEnds, and not before.
func TestASlotIsFreedHoweverTheRequestEnds(t *testing.T) {
	budgets := []budget.Budget{
		keyed(budgetOf("user", limitOf(budget.KindSlots, "parallel", 1, time.Minute)))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("user/")
		alice := withMaxWait(c.as("user/alice"), 0)
		ctx, disconnect := context.WithCancel(alice)
		if _, err := g.RoundTrip(g.chatRequest(ctx, "m", 1)); err != nil {
			t.Fatal(err)
		}
		g.chat(alice, 1).want(t, 429, `account "alice"`, "concurrency limit of 1 (parallel)")
		g.chat(c.as("user/bob"), 1).want(t, 200)
		g.do(g.request(alice, http.MethodGet, "http://provider/v1/files", "")).want(t, 200)
		disconnect()
		synctest.Wait()
		c.respond = func(*http.Request) (*http.Response, error) { return nil, errors.New("reset") }
		g.chat(alice, 1).want(t, 0)
		c.respond = func(*http.Request) (*http.Response, error) {
			return respondWith(502, http.Header{}, ""), nil
		}
		g.chat(alice, 1).want(t, 502)
		c.respond = nil
		g.chat(alice, 1).want(t, 200)
	})
}

// TestInteractiveRequestsOvertakeBatchTraffic of other gateways, which still uses the whole limit.
func TestInteractiveRequestsOvertakeBatchTraffic(t *testing.T) {
	limit := limitOf(budget.KindBucket, "requests", 60, time.Minute)
	limit.Burst = 5
	for priority, wantWait := range map[metering.Priority][2]time.Duration{
		metering.PriorityBatch:       {0, 4 * time.Second},
		metering.PriorityInteractive: {10 * time.Second, time.Hour},
	} {
		inCluster(t, []budget.Budget{budgetOf("upstream", limit)}, func(t *testing.T, c *cluster) {
			began := time.Now()
			for range 2 {
				g := c.gateway("upstream")
				backlog := withPriority(c.as("upstream"), priority)
				defer load(backlog, 20, func(ctx context.Context) { g.chat(ctx, 1) })()
			}
			g := c.gateway("upstream")
			sleep(20 * time.Second)
			o := g.chat(c.as("upstream"), 1)
			sent, allowed := len(c.sentTimes()), int(time.Since(began).Seconds())
			t.Logf("backlog of priority %d: waited %s; %d requests in %d s",
				priority, o.took, sent, allowed)
			if o.want(t, 200); o.took < wantWait[0] || o.took > wantWait[1] || sent < allowed*9/10 {
				t.Errorf("want a wait in %v, and a request per second", wantWait)
			}
		})
	}
}

// TestBatchRequestsDoNotStarve, and those that time out behind others learn why.
func TestBatchRequestsDoNotStarve(t *testing.T) {
	budgets := []budget.Budget{
		budgetOf("upstream", limitOf(budget.KindWindow, "requests", 4, 10*time.Second))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("upstream")
		defer load(c.as("upstream"), 4, func(ctx context.Context) { g.chat(ctx, 1) })()
		sleep(time.Second)
		batch := withPriority(c.as("upstream"), metering.PriorityBatch)
		var first sync.WaitGroup
		first.Go(func() { g.chat(withMaxWait(batch, time.Minute), 1).want(t, 200) })
		sleep(time.Second)
		g.chat(withMaxWait(batch, time.Second), 1).want(t, 429, "limit of 4 requests per 10s")
		first.Wait()
	})
}

// TestAFailedOverAttemptIsChargedOnlyToItsUpstream, which also keeps the cap if its provider does.
func TestAFailedOverAttemptIsChargedOnlyToItsUpstream(t *testing.T) {
	budgets := []budget.Budget{budgetOf("team", perDay("requests", 10)),
		budgetOf("team-tokens", perDay("tokens", 1000)), budgetOf("upstream", perDay("tokens", 1000))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("team", "team-tokens", "upstream")
		g.Provider = providerNamed(t, "azure")
		g.WillRetry = func(resp *http.Response, _ error) bool { return resp.StatusCode == 500 }
		for _, status := range []int{500, 200} {
			c.respond = func(*http.Request) (*http.Response, error) {
				return respondWith(status, http.Header{},
					`{"choices":[],"usage":{"prompt_tokens":0,"completion_tokens":7}}`), nil
			}
			g.chat(c.as("team", "team-tokens", "upstream"), 100).want(t, status)
		}
		team, tokens := c.used(g, "team", ""), c.used(g, "team-tokens", "")
		if upstream := c.used(g, "upstream", ""); team != 1 || tokens != 7 || upstream < 100 {
			t.Errorf("the team used %d requests and %d tokens, the upstream %d", team, tokens, upstream)
		}
		if r := c.reports; len(r) != 2 || !r[0].FailedOver || r[1].FailedOver {
			t.Errorf("got reports %+v", r)
		}
	})
}
