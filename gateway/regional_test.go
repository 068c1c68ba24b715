package gateway_test

import (
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/testcluster"
)

// startRegional starts a regional gateway behind a link, and returns the header of a virtual key.
// The deployment's budget is regional. Each other budget limits the model with its name.
func (s *site) startRegional(others ...budget.Budget) (*testcluster.Link, string) {
	cluster := testcluster.New(s.t, testcluster.Config{})
	cluster.Put(budget.Budget{Name: "provider",
		Rules: budget.Rules{Regional: budget.Regional{Survive: budget.MaxSurvive}},
		Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindBucket, Amount: 100, Per: time.Second},
			{Metric: "tokens", Kind: budget.KindSliding, Amount: 100_000, Per: time.Minute},
			{Metric: "tokens", Amount: 10_000_000, Per: 24 * time.Hour}}})
	for _, b := range others {
		cluster.Put(b)
		s.cfg.Limits = append(s.cfg.Limits, gateway.Limit{Budget: b.Name, Models: []string{b.Name}})
	}
	key, token := admin.NewVirtualKey("ann")
	err := cluster.Admin().CreateVirtualKeys(s.t.Context(), []access.VirtualKey{key}, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	link := cluster.NewLink(80 * time.Millisecond)
	s.cfg.Client, s.cfg.VirtualKeys = link.Client(client.Regional()), true
	s.deploy("a", "openai").Budget = "provider"
	s.start()
	pass(time.Second)
	return link, "Authorization: Bearer " + token
}

func TestRegionalGatewayServesThroughAPartition(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		link, key := s.startRegional()
		serve := func(duration time.Duration) {
			for start := time.Now(); time.Since(start) < duration; pass(2 * time.Second) {
				s.expect(200, "a", chat, `{"model":"m","max_tokens":1000}`, key) // most of it is refunded
				if s.expect(200, "", "/-/leased/ready", ""); t.Failed() {
					t.Fatalf("failed after %s of %s", time.Since(start), duration)
				}
			}
		}
		serve(30 * time.Second)
		link.Cut(testcluster.Drop)
		serve(budget.MaxSurvive)
		var burst sync.WaitGroup
		for range 12 { // more than the parts, so some wait for their reuse
			burst.Go(func() {
				if resp, text := s.call(chat, ask("m"), key); resp.StatusCode != 200 {
					t.Errorf("in a burst: got %s %s", resp.Status, text)
				}
			})
		}
		burst.Wait()
		pass(budget.MaxRegionalLease - budget.MaxSurvive)
		s.expect(503, "", chat, ask("m"), key)
		s.expect(503, "", "/-/leased/ready", "")
		link.Heal()
		pass(10 * time.Second)
		serve(time.Second)
	})
}

func TestOtherBudgetsOfARegionalGatewayFollowTheirPolicy(t *testing.T) {
	for status, degraded := range map[int]budget.Rules{503: {}, 200: {Degraded: budget.DegradedOpen}} {
		inSite(t, func(t *testing.T, s *site) {
			s.cfg.Prices = priceTable(t, "{model: spend, input: 1, output: 1}")
			link, key := s.startRegional(
				budget.Budget{Name: "spend", Rules: degraded,
					Limits: []budget.Limit{hourly("microdollars", 1e6)}},
				budget.Budget{Name: "keyed", Rules: degraded, Keyed: true,
					Limits: []budget.Limit{hourly("requests", 100)}})
			send := func(status int) {
				t.Helper()
				for _, model := range []string{"spend", "keyed"} {
					s.expect(status, map[int]string{200: "a"}[status], chat, ask(model), key)
				}
				s.expect(200, "a", chat, ask("m"), key)
				pass(10 * time.Second)
			}
			send(200)
			link.Cut(testcluster.Drop)
			send(status)
			send(status)
			link.Heal()
		})
	}
}
