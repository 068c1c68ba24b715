package gateway_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// TestRejectionsAndHeadersOfSeveralLevels: the gateway dropped X-Leased-Refused, named no account,
// and could not use a template such as {team} with an unnamed attribute.
func TestRejectionsAndHeadersOfSeveralLevels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		anHour := func(metric string, n budget.Credits) []budget.Limit {
			return []budget.Limit{{Metric: metric, Amount: n, Per: time.Hour}}
		}
		w := newPipedWorld(t, always(provider.Answer{Header: http.Header{llm.RefusedHeader: {"true"}}}))
		team := budget.Budget{Name: "team", Keyed: true, Template: "{team}", Parent: "llm",
			Limits: anHour("requests", 1)}
		w.fleet.Put(team)
		w.fleet.Put(budget.Budget{Name: "org", Limits: anHour("tokens", 20_000)})
		w.budget, w.keyed = "team", true
		d := w.door(each("header:X-Team"), maxWait(0), func(c *gateway.Config) {
			c.Each = c.Each.ForTemplate(team.KeyTemplate())
			c.Limits = []gateway.Limit{{Budget: "org"}}
		})
		for _, tt := range []struct {
			team, path string
			status     int
			mentions   string
		}{
			{"a", chat, 200, ""}, {"a", chat, 429, `budget \"team\", account \"team=a\"`},
			{"b", chat, 200, ""}, {"b", "/v1/unknown", 404, ""},
		} {
			resp, text := d.call(tt.path, `{"model":"m","max_tokens":9}`, "X-Team: "+tt.team)
			marked := resp.Header.Get(llm.RefusedHeader) != ""
			if resp.StatusCode != tt.status || marked != (tt.status != 200) ||
				!strings.Contains(text, tt.mentions) {
				t.Errorf("%+v: got %s %v %s", tt, resp.Status, resp.Header, text)
			}
			if tt.path == chat && (resp.Header.Get("X-Ratelimit-Limit-Requests") != "1" ||
				resp.Header.Get("X-Ratelimit-Limit-Tokens") != "20000") {
				t.Errorf("%+v: got %v, want the team's requests and the org's tokens", tt, resp.Header)
			}
		}
	})
}
