package metering_test

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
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
		g.chat(ctx, 1).want(t, 429, "retry after 30s")
		other.chat(ctx, 1).want(t, 200)
		g.do(g.chatRequest(ctx, "another-model", 1)).want(t, 200)
		for _, change := range []func(*http.Request){
			func(r *http.Request) { r.URL.Host = "another-provider" },
			func(r *http.Request) { r.Header.Set("Authorization", "Bearer another-key") },
			func(r *http.Request) { r.URL.Path = "/another-provider" + chat },
		} {
			r := g.chatRequest(ctx, "m", 1)
			change(r)
			g.do(r).want(t, 200)
		}
	})
}

// fleetOf returns gateways that share their pauses. Their requests have no budget.
func (c *cluster) fleetOf(n int) []*gateway {
	gateways := make([]*gateway, n)
	for i := range gateways {
		gateways[i] = c.gateway()
		gateways[i].Admin = gateways[i].client.Admin()
	}
	return gateways
}

// TestAPauseIsScopedToItsTier: a 429 in fast mode paused the requests at standard speed.
func TestAPauseIsScopedToItsTier(t *testing.T) {
	tiers := [][]string{
		{``, `,"service_tier":"auto"`, `,"service_tier":"default"`, `,"speed":"standard"`,
			`,"service_tier":"invented"`, `,"speed":"invented"`},
		{`,"speed":"fast"`, `,"speed":"fast","service_tier":"auto"`},
	}
	for limited := range tiers {
		inCluster(t, nil, func(t *testing.T, c *cluster) {
			fleet := c.fleetOf(2)
			request := func(fields string) *http.Request {
				return fleet[0].request(withMaxWait(c.as(), 0), http.MethodPost,
					"http://provider/v1/messages", `{"model":"m"`+fields+`}`)
			}
			c.backOffOnce(30)
			fleet[0].do(request(tiers[limited][0])).want(t, 429)
			for tier, spellings := range tiers {
				for _, fields := range spellings {
					rejected := fleet[1].do(request(fields)).status == http.StatusTooManyRequests
					if want := tier == limited; rejected != want {
						t.Errorf("after a 429 for %q, %q is rejected: %t", tiers[limited][0], fields, rejected)
					}
				}
			}
		})
	}
}

// A caller could fill the table of backoffs with model names, which disabled further backoffs.
func TestBackoffWorksWithAFullTable(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, c *cluster) {
		g, ctx := c.gateway(), withMaxWait(c.as(), 0)
		c.respond = func(*http.Request) (*http.Response, error) {
			return respondWith(429, http.Header{"Retry-After": {"60"}}, "{}"), nil
		}
		const paused = "leased: the provider requested a backoff"
		g.chat(ctx, 1)
		for i := range 1030 {
			sleep(time.Millisecond)
			g.do(g.chatRequest(ctx, "invented"+strconv.Itoa(i), 1))
			if i%100 == 0 {
				g.chat(ctx, 1)
			}
		}
		g.chat(ctx, 1).want(t, 429, paused)
		g.do(g.chatRequest(ctx, "new", 1))
		g.do(g.chatRequest(ctx, "new", 1)).want(t, 429, paused)
	})
}

// Requests that their budget rejected or delayed used up the turns of slow start.
func TestOnlySentRequestsUseATurn(t *testing.T) {
	for _, period := range []time.Duration{time.Minute, 24 * time.Hour} {
		budgets := []budget.Budget{budgetOf("team", limitOf(budget.KindSliding, "requests", 1, period))}
		inCluster(t, budgets, func(t *testing.T, c *cluster) {
			g := c.gateway("team")
			g.chat(c.as("team"), 1).want(t, 200)
			c.backOffOnce(1)
			g.chat(c.as(), 1).want(t, 429)
			var requests sync.WaitGroup
			for range 40 {
				requests.Go(func() { g.chat(withMaxWait(c.as("team"), 30*time.Second), 1).want(t, 429) })
			}
			sleep(time.Second / 2)
			o := g.chat(c.as(), 1)
			if o.want(t, 200); o.took > time.Second {
				t.Errorf("a limit per %s delayed another team by %s", period, o.took)
			}
			requests.Wait()
		})
	}
}

// TestAPauseEndsWithOneProbe: all waiters were sent together.
func TestAPauseEndsWithOneProbe(t *testing.T) {
	for name, tt := range map[string]struct {
		takes  time.Duration // the probe
		status int
		header http.Header
		alone  time.Duration // how long no other request follows it
	}{
		"success":           {time.Second, 200, http.Header{}, time.Second},
		"no response":       {time.Minute, 200, http.Header{}, 2 * time.Second},
		"429":               {time.Second, 429, http.Header{"Retry-After": {"20"}}, 21 * time.Second},
		"429 without delay": {time.Second, 429, http.Header{}, 7 * time.Second}, // twice the pause
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, nil, func(t *testing.T, c *cluster) {
				fleet := c.fleetOf(4)
				c.backOffOnce(3)
				fleet[0].chat(c.as(), 1).want(t, 429)
				var probed atomic.Bool
				c.respond = func(*http.Request) (*http.Response, error) {
					if probed.Swap(true) {
						return nil, nil //nolint:nilnil // the usual response
					}
					sleep(tt.takes)
					return respondWith(tt.status, tt.header, "{}"), nil
				}
				var requests sync.WaitGroup
				for i := range 20 {
					requests.Go(func() { fleet[i%len(fleet)].chat(c.as(), 1) })
				}
				requests.Wait()
				sent := c.sentTimes()
				if alone := sent[2].Sub(sent[1]); len(sent) != 21 || alone < tt.alone-time.Second/100 ||
					alone > tt.alone+time.Second {
					t.Errorf("the probe was alone for %s, want %s; %d were sent", alone, tt.alone, len(sent))
				}
			})
		})
	}
}

// TestThroughputRecoversAfterAPause, also if the cluster cannot arbitrate the probe.
func TestThroughputRecoversAfterAPause(t *testing.T) {
	for _, outage := range []bool{false, true} {
		inCluster(t, nil, func(t *testing.T, c *cluster) {
			g := c.fleetOf(1)[0]
			c.backOffOnce(1)
			g.chat(c.as(), 1).want(t, 429)
			if outage {
				c.Stop()
			}
			began := time.Now()
			for range 3000 {
				g.chat(c.as(), 1).want(t, 200)
			}
			if took := time.Since(began); took < 5*time.Second || took > time.Minute {
				t.Errorf("outage %t: slow start took %s", outage, took)
			}
			sleep(3 * time.Minute)
			g.chat(c.as(), 1) // which waits for the fleet's pauses
			for range 10 {
				if o := g.chat(c.as(), 1); o.took > 0 {
					t.Errorf("outage %t: a request after the backoff took %s", outage, o.took)
				}
			}
			sleep(fleetTimeout)
		})
	}
}

// fleetTimeout is how long a read of the fleet's pauses can outlast its request.
const fleetTimeout = time.Second

// TestASpendLimitStartsACooldown, in which requests do not wait and SDKs do not retry.
func TestASpendLimitStartsACooldown(t *testing.T) {
	for status, fields := range map[int]string{
		400: `"type":"invalid_request_error","message":"You have reached your specified API usage ` +
			`limits. You will regain access on 2027-02-01 at 00:00 UTC."`,
		429: `"type":"rate_limit_error","message":"You have reached your API usage limits: wait.",` +
			`"details":{"error_code":"enforced_spend_limit_reached"}`,
	} {
		inCluster(t, nil, func(t *testing.T, c *cluster) {
			fleet := c.fleetOf(2)
			c.respond = func(*http.Request) (*http.Response, error) {
				return respondWith(status, http.Header{}, `{"type":"error","error":{`+fields+`}}`), nil
			}
			fleet[0].chat(c.as(), 1).want(t, status, "API usage limits")
			for _, g := range fleet {
				o := g.chat(c.as(), 1)
				o.want(t, 429, "spend limit")
				if o.took > 0 || o.header.Get("X-Should-Retry") != "false" {
					t.Errorf("got %v after %s", o.header, o.took)
				}
			}
			c.respond = nil // the limit is raised
			sleep(5 * time.Second)
			fleet[1].chat(c.as(), 1).want(t, 200)
			if sent := len(c.sentTimes()); sent != 2 {
				t.Errorf("%d requests were sent, want 2", sent)
			}
		})
	}
}
