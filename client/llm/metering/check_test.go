package metering_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

func TestCheckNamesMetricsThatLimitNothing(t *testing.T) {
	weighted := func(input string) budget.Budget {
		b := budgetOf("llm", perDay("units", 9))
		b.Weights = []budget.Weight{{Metric: "units", Cost: input, Times: 2}}
		return b
	}
	child := budgetOf("llm", perDay("tokens", 9))
	child.Parent = "org"
	for _, tt := range []struct {
		budget budget.Budget
		want   string
	}{
		{budgetOf("llm", perDay("requests", 9), limitOf(budget.KindSlots, "any", 1, time.Minute)), ""},
		{weighted("output_tokens"), ""},
		{weighted("completion_tokens"), `"completion_tokens"`},
		{budgetOf("llm", perDay("total_tokens", 9)), `"total_tokens"`},
		{budgetOf("llm", perDay("microdollars", 9)), "no prices"},
		{child, `budget "org": no request draws on the metric "usd"`},
	} {
		budgets := []budget.Budget{budgetOf("org", perDay("usd", 1)), tt.budget}
		inCluster(t, budgets, func(t *testing.T, c *cluster) {
			status := c.gateway("llm").limiters["llm"].Status()
			err := metering.Check(&status, nil)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%+v: got %v, want %s", tt.budget, err, tt.want)
			}
		})
	}
}

func TestAnUnknownMetricIsLoggedOnceAfterAnEdit(t *testing.T) {
	team := keyed(budgetOf("team", perDay("requests", 3)))
	team.Parent = "org"
	inCluster(t, []budget.Budget{budgetOf("org", perDay("tokens", 900)), team},
		func(t *testing.T, c *cluster) {
			var log bytes.Buffer
			g := c.gateway("team/")
			g.Logger = slog.New(slog.NewTextHandler(&log, nil))
			g.chat(c.as("team/a"), 1).want(t, 200)
			c.Put(budgetOf("org", perDay("tokens", 900), perDay("usd", 1)))
			sleep(time.Minute)
			for _, account := range []string{"team/a", "team/b", "team/a"} {
				g.chat(c.as(account), 1).want(t, 200)
			}
			if strings.Count(log.String(), "usd") != 1 {
				t.Errorf("got the log %s, want one warning", &log)
			}
		})
}

// centPerToken prices the output of the model m, and nothing of the model free.
type centPerToken struct{}

func (centPerToken) Microdollars(model string, u dialect.Usage) (int64, error) {
	price, known := map[string]int64{"m": 10_000, "free": 0}[model]
	if !known {
		return 0, fmt.Errorf("model %q has no price", model)
	}
	return price * u.Output, nil
}

func TestMoneyIsChargedForActualUsage(t *testing.T) {
	budgets := []budget.Budget{budgetOf("upstream", perDay("microdollars", 1_000_000)),
		budgetOf("requests", perDay("requests", 100))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g, ctx := c.gateway("upstream", "requests"), c.as("upstream", "requests")
		g.Prices = centPerToken{}
		g.Provider = providerNamed(t, "azure") // which keeps the cap charged to its rate limits
		g.Provider.Charge.OutputWeights = map[string]int64{"m": 5}
		c.respond = func(*http.Request) (*http.Response, error) {
			return respondWith(200, http.Header{},
				`{"choices":[],"usage":{"prompt_tokens":0,"completion_tokens":7}}`), nil
		}
		g.chat(ctx, 50).want(t, 200)
		c.respond = nil
		var log bytes.Buffer
		g.Logger = slog.New(slog.NewTextHandler(&log, nil))
		submitJob := func() outcome {
			return g.do(g.request(ctx, http.MethodPost, "http://provider/v1/batches", "{}"))
		}
		if submitJob().want(t, 200); !strings.Contains(log.String(), "batch job is not charged") {
			t.Errorf("got the log %q, want a warning", &log)
		}
		g.do(g.chatRequest(ctx, "new", 1)).want(t, 400, `"new" has no price`)
		g.do(g.chatRequest(c.as("requests"), "new", 1)).want(t, 200)
		g.chat(ctx, 93).want(t, 200)
		// The estimate of an image is 0, which an exhausted limit would admit.
		image := g.request(ctx, http.MethodPost, "http://provider/v1/images/generations",
			`{"model":"m"}`)
		g.do(image).want(t, 429, "$1.00 per 1d")
		submitJob().want(t, 429, "$1.00 per 1d")
		g.do(g.chatRequest(ctx, "free", 1)).want(t, 200)
		if r := c.reports; r[0].Microdollars != 70_000 || r[1].Rejected != metering.RejectedNoPrice {
			t.Errorf("got reports %+v", r)
		}
		if got := c.used(g, "upstream", ""); got != 1_000_000 {
			t.Errorf("got %d microdollars, want 1000000", got)
		}
		c.gateway("upstream").chat(c.as("upstream"), 1).want(t, 400, `"m" has no price`)
	})
}

// TestALimitThatIsAddedAppliesToQueuedRequests, whose cost did not name its metric.
func TestALimitThatIsAddedAppliesToQueuedRequests(t *testing.T) {
	requests := limitOf(budget.KindWindow, "requests", 1, time.Minute)
	inCluster(t, []budget.Budget{budgetOf("llm", requests)}, func(t *testing.T, c *cluster) {
		g := c.gateway("llm")
		g.Prices = centPerToken{}
		g.chat(c.as("llm"), 1).want(t, 200)
		var queued sync.WaitGroup
		queued.Go(func() { g.chat(c.as("llm"), 3).want(t, 200) })
		sleep(time.Second)
		c.Put(budgetOf("llm", requests, perDay("microdollars", 1_000_000)))
		queued.Wait()
		if got := c.used(g, "llm", ""); got != 30_000 {
			t.Errorf("got %d microdollars, want 30000", got)
		}
	})
}

// TestABlockedCallerIsRejectedOnEveryRoute: its batch jobs and files used to be forwarded.
func TestABlockedCallerIsRejectedOnEveryRoute(t *testing.T) {
	budgets := []budget.Budget{budgetOf("org", perDay("requests", 1)),
		keyed(budgetOf("team", perDay("requests", 0), perDay("tokens", 100))),
		keyed(budgetOf("user", perDay("audio_seconds", 0), perDay("tokens", 100)))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("org", "team/", "user/")
		set := func(name, metric, key string, amount budget.Credits) {
			setting := admin.LimitSetting{Metric: metric, Key: key, Amount: amount}
			if _, err := g.client.Admin().SetLimit(t.Context(), name, setting); err != nil {
				t.Fatal(err)
			}
		}
		sideRoutes := func(status int, mentions string, accounts ...string) {
			t.Helper()
			for _, route := range []string{"POST batches", "POST files", "GET files", "DELETE files/f",
				"GET batches/b", "POST unknown", "POST messages/count_tokens", "GET responses"} {
				method, path, _ := strings.Cut(route, " ")
				r := g.request(c.as(accounts...), method, "http://provider/v1/"+path, "{}")
				if path == "responses" {
					r.Header.Set("Upgrade", "websocket")
				}
				g.do(r).want(t, status, mentions)
			}
		}
		set("team", "requests", "allowed", 5)
		set("user", "tokens", "banned", 0)
		c.Exhaust("org")
		sideRoutes(429, `account "stranger": the limit on requests is blocked`, "org", "team/stranger")
		sideRoutes(429, `account "banned"`, "team/allowed", "user/banned")
		if sent := c.sentTimes(); len(sent) > 0 {
			t.Errorf("%d requests were forwarded", len(sent))
		}
		o := g.chat(c.as("org", "team/stranger"), 1)
		if o.took > 0 || !strings.Contains(o.text, "blocked") {
			t.Errorf("got %s after %s, want the block at once", o.text, o.took)
		}
		sideRoutes(200, "", "org", "team/allowed", "user/alice")
		set("user", "tokens", "alice", 0)
		sleep(2 * time.Second)
		sideRoutes(429, "blocked", "user/alice")

		c.Stop()
		sideRoutes(200, "", "team/allowed")
		sideRoutes(429, "blocked", "team/stranger")
		sideRoutes(429, "blocked", "team/another-stranger")
		sideRoutes(503, "unavailable", "user/never-seen")
		c.Start()
		if got := c.used(g, "team", "allowed"); got != 0 {
			t.Errorf("side routes were charged %d requests", got)
		}
	})
}

// The spend ledger sees only the limits on money, so it cannot deny this key.
func TestABlockInAParentWithoutMoneyRejectsARequest(t *testing.T) {
	team := keyed(budgetOf("team", perDay("microdollars", 1_000_000)))
	team.Parent = "org"
	org := keyed(budgetOf("org", perDay("audio_seconds", 100)))
	org.Plans = []budget.Plan{{Name: "free", Limits: []budget.LimitAmount{{Metric: "audio_seconds"}}}}
	inCluster(t, []budget.Budget{org, team}, func(t *testing.T, c *cluster) {
		g := c.gateway("team/")
		g.Prices = centPerToken{}
		_, err := g.client.Admin().SetKeys(t.Context(), "org",
			[]budget.KeySettings{{Key: "banned", Blocked: true}, {Key: "alice", Plan: "free"}},
			admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		g.chat(c.as("team/banned"), 1).want(t, 429, "blocked")
		g.chat(c.as("team/alice"), 1).want(t, 200)
	})
}
