package gateway_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/gateway"
)

func TestLimitsApplyTogether(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"smart": "o3"}
		each("team=header:X-Team,user=header:X-User")(&s.cfg)
		s.cfg.MaxWait = 0
		s.cfg.Limits = []gateway.Limit{
			{Budget: s.put("teams", "{team}", hourly("requests", 3))},
			{Budget: s.put("users", "{user}/{model}", hourly("requests", 2))},
			{Budget: s.put("o3", "", hourly("requests", 1)), Models: []string{"o3"}},
		}
		s.start()
		send := func(status int, team, user, model, budget string) {
			t.Helper()
			hosts := map[int]string{200: "a"}[status]
			text := s.expect(status, hosts, chat, ask(model), "X-Team: "+team, "X-User: "+user)
			if !strings.Contains(text, budget) {
				t.Errorf("got %s, want a rejection by %s", text, budget)
			}
		}
		send(200, "red", "ann", "gpt-4o", "")
		send(200, "red", "ann", "gpt-4o-2024-08-06", "")
		send(429, "red", "ann", "gpt-4o", "users")
		send(200, "red", "ann", "o3-2025-04-16", "")
		send(429, "red", "bob", "gpt-4o", "teams")
		send(429, "blue", "bob", "smart", "o3")
		send(200, "blue", "bob", "gpt-4o", "")
		if red, blue := s.used("teams", "red"), s.used("teams", "blue"); red[0] != 3 || blue[0] != 1 {
			t.Errorf("the teams are charged %v and %v, want 3 and 1", red, blue)
		}
	})
}

func TestMissingLabel(t *testing.T) {
	for policy, want := range map[gateway.MissingLabel][2]int{
		gateway.MissingLabelReject: {403, 403}, gateway.MissingLabelShare: {200, 429},
		gateway.MissingLabelSkip: {200, 200},
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			s.cfg.MaxWait = 0
			s.cfg.Limits = []gateway.Limit{
				{Budget: s.put("teams", "{team}", hourly("requests", 1)), MissingLabel: policy}}
			if _, err := gateway.New(s.cfg); !errors.Is(err, gateway.ErrBudgetMismatch) {
				t.Errorf("a label that no request can have: got %v", err)
			}
			each("team=header:X-Team")(&s.cfg)
			s.start()
			for _, status := range want {
				s.expect(status, map[int]string{200: "a"}[status], chat, ask("m"))
			}
		})
	}
}

func TestAShadowBudgetNeedsNoLabelAndSendsNoHeaders(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.fleet.Put(budget.Budget{Name: "teams", Keyed: true, Template: "{team}",
			Rules: budget.Rules{Mode: budget.ModeShadow}, Limits: []budget.Limit{hourly("requests", 1)}})
		s.cfg.Limits = []gateway.Limit{{Budget: "teams"}}
		each("team=header:X-Team")(&s.cfg)
		s.start()
		s.expect(200, "a", chat, ask("m"))
		resp, _ := s.call(chat, ask("m"), "X-Team", "red")
		if left := resp.Header.Get("X-Ratelimit-Remaining-Requests"); left == "0" {
			t.Error("the response has the quota of a shadow limit")
		}
	})
}

func TestEnforcedParentDecidesWithoutTheLabelOfAShadowChild(t *testing.T) {
	for parentKey, want := range map[string][]int{"": {200, 200, 429}, "{team}": {403}} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			s.fleet.Put(budget.Budget{Name: "teams", Keyed: true, Template: "{team}",
				Parent: s.put("site", parentKey, hourly("requests", 2)),
				Rules:  budget.Rules{Mode: budget.ModeShadow}, Limits: []budget.Limit{hourly("requests", 1)}})
			s.cfg.Limits, s.cfg.MaxWait = []gateway.Limit{{Budget: "teams"}}, 0
			each("team=header:X-Team")(&s.cfg)
			s.start()
			for _, status := range want {
				s.expect(status, map[int]string{200: "a"}[status], chat, ask("m"))
			}
		})
	}
}

func TestKeyTemplateChangesWhileRunning(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("b", "{model}", hourly("requests", 100))}}
		s.start()
		s.expect(200, "a", chat, ask("m"))
		for i, template := range []string{"", "{deployment}", "{model}", "", "{deployment}/{model}"} {
			s.put("b", template, hourly("requests", 100))
			pass(time.Duration(i%3) * time.Second)
			s.expect(200, "a", chat, ask("m"))
		}
		if got := s.used("b", "a/m"); got[0] == 0 {
			t.Error("the new account is not charged")
		}
	})
}

func TestLabelsOfVirtualKeys(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		each("team=header:X-Team")(&s.cfg)
		s.cfg.VirtualKeys, s.cfg.MaxWait = true, 0
		s.cfg.Limits = []gateway.Limit{
			{Budget: s.put("teams", "{team}/{key}", hourly("requests", 100))}}
		red, token := admin.NewVirtualKey("ann")
		red.Labels, red.Models = map[string]string{"team": "red"}, []string{"gpt-*"}
		bare, bareToken := admin.NewVirtualKey("bob")
		err := s.client.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{red, bare}, nil)
		if err != nil {
			t.Fatal(err)
		}
		s.start()
		ann := "Authorization: Bearer " + token
		s.expect(200, "a", chat, ask("gpt-4o"), ann, "X-Team: blue", "OpenAI-Project: other")
		if got := s.received[0].header.Get("OpenAI-Project"); got != "" {
			t.Errorf("the caller has selected the provider's project %q", got)
		}
		s.expect(403, "", chat, ask("gpt-4o"), "Authorization: Bearer "+bareToken)
		s.handle("a", respond(200, `{"data":[{"id":"gpt-4o"},{"id":"o3"}]}`))
		if got := s.expect(200, "a", "/v1/models", "", ann); strings.Contains(got, "o3") {
			t.Errorf("the list has a model that the key may not use: %s", got)
		}
		s.handle("a", respond(401, `{"error":"Incorrect API key: sk-secr***nt-a"}`))
		if got := s.expect(503, "a", chat, ask("gpt-4o"), ann); strings.Contains(got, "sk-") {
			t.Errorf("the caller sees a part of the provider's key: %s", got)
		}
		if got := s.used("teams", "red/ann"); got[0] != 2 {
			t.Errorf("the key's account is charged %v requests, want 2", got)
		}
	})
}

// TestModelsOfWebSocketEvents: an event can name another model than the one that was routed.
func TestModelsOfWebSocketEvents(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai")
		s.route("o3", "a")
		s.route("*", "b", "a")
		s.cfg.MaxWait = 0
		s.cfg.Limits = []gateway.Limit{
			{Budget: s.put("mini", "", hourly("requests", 1)), Models: []string{"*-mini"}}}
		s.start()
		conn, err := s.via.(*http.Transport).DialContext(t.Context(), "tcp", "gateway:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		config, _ := websocket.NewConfig("ws://gateway/v1/responses?model=m", s.url)
		ws, err := websocket.NewClient(config, conn)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{"x-mini", "response.completed"}, {"x-mini", `budget \"mini\"`},
			{"o3", "no route to deployment"}, {`m","model":"o3`, "twice"},
			{"m", "response.completed"}} {
			err := websocket.Message.Send(ws, `{"type":"response.create","model":"`+step[0]+`"}`)
			text := ""
			for err == nil && !strings.Contains(text, "response.completed") &&
				!strings.Contains(text, `"type":"error"`) {
				err = websocket.Message.Receive(ws, &text)
			}
			if !strings.Contains(text, step[1]) {
				t.Fatalf("%s: got %s, %v; want %s", step[0], text, err, step[1])
			}
		}
		s.cfg.Deployments[1].Budget = "mini" // which replaces the WebSocket's transport
		s.cfg.Limits = nil
		if err := s.Reload(t.Context(), s.cfg); err != nil {
			t.Fatal(err)
		}
		s.Stop()
		if err := websocket.Message.Receive(ws, new(string)); err == nil {
			t.Error("the WebSocket stays open after Stop")
		}
	})
}

// TestSharedAncestorIsRejected: each of two limits would charge their parent for one request.
func TestSharedAncestorIsRejected(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.put("org", "", hourly("requests", 100))
		for _, name := range []string{"x", "y"} {
			s.fleet.Put(budget.Budget{Name: name, Parent: "org",
				Limits: []budget.Limit{hourly("requests", 10)}})
		}
		s.deploy("a", "openai").Budget = "x"
		s.deploy("b", "openai").Budget = "y" // a request is charged to only one deployment
		s.start()
		for _, tt := range []struct {
			deployment, second, x, other string
			rejected                     bool
		}{
			{"", "y", "*", "gpt-*", true}, {"", "org", "gpt-*", "*-mini", true},
			{"", "y", "o3", "o*", true}, {"y", "", "*", "", true},
			{"", "y", "gpt-*", "claude-*", false}, {"", "y", "o3", "o3-mini", false},
		} {
			cfg := s.cfg
			cfg.Deployments = []gateway.Deployment{s.cfg.Deployments[0]}
			cfg.Deployments[0].Budget = tt.deployment
			cfg.Limits = []gateway.Limit{{Budget: "x", Models: []string{tt.x}}}
			if tt.second != "" {
				cfg.Limits = append(cfg.Limits, gateway.Limit{Budget: tt.second, Models: []string{tt.other}})
			}
			err := s.Reload(t.Context(), cfg)
			if errors.Is(err, gateway.ErrBudgetMismatch) != tt.rejected || !tt.rejected && err != nil {
				t.Errorf("%+v: got %v", tt, err)
			}
		}
	})
}
