package gateway_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/gateway"
)

func priceTable(t *testing.T, entries string, allowed ...string) *prices.Table {
	t.Helper()
	table, err := prices.Parse("prices.yaml", []byte("prices: ["+entries+"]"))
	if err == nil {
		table, err = table.Allowing(allowed...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// A fallback without a price turned an outage into status 400, which SDKs do not retry.
func TestUnpricedDeploymentIsSkipped(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("unpriced", "openai").Rename = map[string]string{"m": "other"}
		s.deploy("b", "openai")
		s.cfg.Prices = priceTable(t,
			`{model: m, input: 1, output: 1}, {model: "m*", deployment: b, input: 2, output: 2}`)
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 1e6))}}
		s.start()
		s.expect(200, "b", chat, ask("m"))
		s.expect(400, "", chat, ask("x"))
		s.handle("b", respond(503, "{}"))
		s.expect(503, "b", chat, ask("m"))
		pass(time.Minute)
		if got := s.used("spend", ""); !slices.Equal(got, []budget.Credits{30}) {
			t.Errorf("got %v, want 15 tokens at the deployment's price", got)
		}
	})
}

func TestUnpricedPathsAndModelsNeedAnOptIn(t *testing.T) {
	for _, allowed := range []string{"paths", "models"} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			s.handle("a", respond(200, "{}"))
			s.cfg.PassUnknown = true
			s.cfg.Prices = priceTable(t, "{model: m, input: 1, output: 1}", allowed)
			s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 1e6))}}
			s.start()
			for kind, target := range map[string]string{"paths": chat + "-v2", "models": chat} {
				if kind == allowed {
					s.expect(200, "a", target, ask("x"))
				} else {
					s.expect(400, "", target, ask("x"))
				}
			}
		})
	}
}

// A budget in shadow mode rejected a model, tier, tool or medium without a price.
func TestShadowBudgetAdmitsAnUnpricedTier(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.fleet.Put(budget.Budget{Name: "spend", Rules: budget.Rules{Mode: budget.ModeShadow},
			Limits: []budget.Limit{hourly("microdollars", 1e6)}})
		s.cfg.Prices = priceTable(t, "{model: m, input: 1, output: 1}")
		s.cfg.Limits = []gateway.Limit{{Budget: "spend"}}
		s.start()
		s.expect(200, "a", chat, `{"service_tier":"priority",`+ask("m")[1:])
		s.expect(200, "a", chat, ask("unpriced"))
		pass(time.Minute)
		if got := s.used("spend", ""); !slices.Equal(got, []budget.Credits{15}) {
			t.Errorf("got %v, want 15 tokens at the standard price", got)
		}
	})
}

func TestMissingPrices(t *testing.T) {
	c := gateway.Config{
		Prices: priceTable(t, `{model: gpt-5, image: 1}, {model: "o*", deployment: a, image: 1},
  {model: m, deployment: typo, image: 1}`),
		Deployments: []gateway.Deployment{{Name: "a"},
			{Name: "b", Rename: map[string]string{"gpt-5": "prod-5", "unrouted": "x", "o1": "gpt-5"}}},
		Routes: []gateway.Route{
			{Models: []string{"gpt-*", "o1", "o3*"}, Deployments: []string{"a", "b"}},
			{Models: []string{"m"}, Deployments: []string{"a"}}},
	}
	want := []string{`deployment "a" has no price for model "m"`,
		`deployment "b" has no price for model "gpt-5", which it renames to "prod-5"`,
		`deployment "b" has no price for model "o3*"`,
		`the price file names the unknown deployment "typo"`}
	if got := c.MissingPrices(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPriceGaps(t *testing.T) {
	openAI, _ := dialect.Named("openai")
	c := gateway.Config{
		Prices: priceTable(t, `{model: "gpt-5*", input: 1, output: 1, tiers: {flex: {multiplier: 1}}},
  {model: claude-unrouted, input: 1, output: 1}, {model: gpt-audio, input: 1, output: 1,
  audio_input: 1}, {model: "sora*", video_second: 1}, {model: dall-e-2, image: 1}`),
		Deployments: []gateway.Deployment{{Name: "a", Provider: openAI}},
		Routes:      []gateway.Route{{Models: []string{"gpt-*"}, Deployments: []string{"a"}}},
	}
	const rejected = "requests are rejected if they need "
	want := []string{rejected + "a price for audio_output: gpt-audio",
		rejected + "a price for tiers.priority: gpt-5*",
		rejected + "the price of a default model, because they name none: gpt-image-1.5, " +
			"omni-moderation-latest"}
	if got := c.PriceGaps(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A limit on usd or total_tokens admitted every request.
func TestLimitOnAnUnusedMetricRejectsRequests(t *testing.T) {
	for metric, status := range map[string]int{"usd": 400, "total_tokens": 400, "emails": 200} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			s.cfg.Limits = []gateway.Limit{
				{Budget: s.put("spend", "", hourly("requests", 9), hourly(metric, 5))}}
			s.start()
			if status == 200 {
				s.expect(status, "a", chat, ask("m"))
				return
			}
			s.expect(status, "", chat, ask("m"))
			s.expect(status, "", "/v1/batches", `{}`)
		})
	}
}
