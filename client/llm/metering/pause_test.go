package metering_test

import (
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// backOffOnce makes the upstream reject its next request after a second, with a Retry-After.
func (c *cluster) backOffOnce(seconds int) {
	var once sync.Once
	c.respond = func(*http.Request) (resp *http.Response, _ error) {
		once.Do(func() {
			resp = respondWith(429, http.Header{"Retry-After": {strconv.Itoa(seconds)}}, "{}")
		})
		if resp != nil {
			sleep(time.Second)
		}
		return resp, nil
	}
}

// TestQueuedRequestsObeyAPause: a pause was checked only before a request joined the queue.
func TestQueuedRequestsObeyAPause(t *testing.T) {
	budgets := []budget.Budget{
		budgetOf("upstream", limitOf(budget.KindWindow, "requests", 1, 5*time.Second))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		gateways := []*gateway{c.gateway("upstream"), c.gateway("upstream")}
		for _, g := range gateways {
			g.Admin = g.client.Admin()
		}
		c.backOffOnce(30)
		var requests sync.WaitGroup
		requests.Go(func() { gateways[0].chat(c.as("upstream"), 1).want(t, 429) })
		sleep(time.Second / 2)
		for _, g := range gateways {
			requests.Go(func() { g.chat(c.as("upstream"), 1).want(t, 200) })
			requests.Go(func() {
				o := g.chat(withMaxWait(c.as("upstream"), 20*time.Second), 1)
				if o.want(t, 429, "backoff"); o.took > 3*time.Second {
					t.Errorf("a queued request learned of the pause after %s", o.took)
				}
			})
		}
		requests.Wait()
		if sent := c.sentTimes(); len(sent) != 3 || sent[1].Sub(sent[0]) < 30*time.Second {
			t.Errorf("requests were sent at %v", sent)
		}
	})
}

// TestAPauseIsScopedToItsUpstream, for every caller. One that outlasts the wait is reported at
// once, and the SDK may retry after it.
func TestAPauseIsScopedToItsUpstream(t *testing.T) {
	budgets := []budget.Budget{budgetOf("a", perDay("requests", 100)),
		budgetOf("b", perDay("requests", 100))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g, other := c.gateway("a", "b"), c.gateway("a")
		g.Admin, other.Admin, other.UpstreamBudget = g.client.Admin(), other.client.Admin(), "other"
		c.backOffOnce(30)
		g.chat(c.as("a"), 1).want(t, 429)
		for _, accounts := range [][]string{{"b"}, nil} {
			o := g.chat(withMaxWait(c.as(accounts...), 20*time.Second), 1)
			seconds, _ := strconv.Atoi(o.header.Get("Retry-After"))
			o.want(t, 429, "backoff")
			if o.took > 0 || seconds < 30 || o.header.Get("X-Should-Retry") != "" {
				t.Errorf("got %v after %s", o.header, o.took)
			}
		}
		ctx := withMaxWait(c.as("a"), 0)
		if got := g.paused(g.chatRequest(ctx, "m", 1)); got != 30*time.Second {
			t.Errorf("got a pause of %s, want 30s", got)
		}
		other.chat(ctx, 1).want(t, 200)
		g.do(g.chatRequest(ctx, "another-model", 1)).want(t, 200)
		for _, change := range []func(*http.Request){
			func(r *http.Request) { r.URL.Host = "another-provider" },
			func(r *http.Request) { r.Header.Set("Authorization", "Bearer another-key") },
			func(r *http.Request) { r.URL.Path = "/another-provider" + chat },
		} {
			r := g.chatRequest(ctx, "m", 1)
			change(r)
			if got := g.paused(r); got != 0 {
				t.Errorf("%s %v is paused for %s", r.URL, r.Header, got)
			}
			g.do(r).want(t, 200)
		}
	})
}
