package gateway_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/gateway"
)

func TestAGatewayStartsAndReloadsDuringAnOutage(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		teams := budget.Budget{Name: "teams", Keyed: true, Template: "{team}",
			Limits: []budget.Limit{hourly("requests", 2)},
			Rules:  budget.Rules{Degraded: budget.DegradedShare, Share: 2}}
		define := func() {
			s.cfg.Budgets = []budget.Budget{teams}
			blocks := map[string][]budget.KeySettings{"teams": {{Key: "spam", Blocked: true}}}
			if err := s.client.Assume(s.cfg.Budgets, blocks); err != nil {
				t.Fatal(err)
			}
		}
		send := func(status int, team string) {
			t.Helper()
			s.expect(status, map[int]string{200: "a"}[status], chat, ask("m"), "X-Team: "+team)
		}
		s.deploy("a", "openai")
		each("team=header:X-Team")(&s.cfg)
		s.cfg.Limits = []gateway.Limit{{Budget: "teams"}}
		s.fleet.Stop()
		if _, err := gateway.Open(t.Context(), s.cfg); !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("without definitions: got %v, want unavailable", err)
		}
		define()
		s.start()
		time.Sleep(client.DefaultMaxInterruption - s.client.Outage()) //nolint:forbidigo // in a bubble
		start := time.Now()
		send(200, "red")
		send(503, "red")
		send(429, "spam")
		if took := time.Since(start); took > 100*time.Millisecond { // one lookup of backoffs
			t.Errorf("a known outage took %s", took)
		}

		teams.Rules = budget.Rules{Degraded: budget.DegradedOpen}
		define()
		if err := s.Reload(t.Context(), s.cfg); err != nil {
			t.Fatal(err)
		}
		send(200, "red")

		s.fleet.Start()
		s.fleet.Put(teams)
		time.Sleep(time.Minute) //nolint:forbidigo // in a bubble
		for _, status := range []int{200, 200, 429} {
			send(status, "blue")
		}
	})
}
