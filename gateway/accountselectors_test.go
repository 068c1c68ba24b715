package gateway_test

import (
	"strings"
	"testing"
)

// A virtual key could choose the Anthropic workspace or the Bedrock project that was billed.
func TestVirtualKeyCannotSelectProviderAccount(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "anthropic")
		key := s.teamKey("k", "t")
		s.start()
		for _, header := range []string{
			"anthropic-workspace-id: other", "Anthropic_Workspace_Id: other",
			"anthropic-user-profile-id: other", "OpenAI-Organization: other", "OpenAI-Project: other",
			"X-Goog-User-Project: other", "X-Amzn-Bedrock-ProjectIdentifier: other",
			"Ocp-Apim-Subscription-Key: other",
			"Sec-WebSocket-Protocol: realtime, openai-project.other,openai-organization.other",
		} {
			s.expect(200, "a", "/v1/messages", ask("m"), key, header)
			for name, values := range s.received[0].header {
				if strings.Contains(strings.Join(values, ""), "other") {
					t.Errorf("the provider got %s: %v", name, values)
				}
			}
		}
		if got := s.received[0].header.Get("Sec-WebSocket-Protocol"); got != "realtime" {
			t.Errorf("got the subprotocols %q, want realtime", got)
		}
		s.expect(200, "a", "/v1/messages?z=1&$userProject=x&%24userProject=x&userProject=x&$key=x"+
			"&access_token=x&api-key=x&beta=true", ask("m"), key)
		if got, want := s.received[0].uri, "/v1/messages?z=1&beta=true"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestVirtualKeyCannotSelectProjectInConverse(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const converse = "/model/m/converse"
		s.deploy("a", "bedrock")
		key := s.teamKey("k", "t")
		s.start()
		s.expect(403, "", converse, `{"projectIdentifier":"other"}`, key)
		s.expect(403, "", converse, `{"project\u0049dentifier":"other"}`, key)
		s.expect(400, "", converse, `{"project\u0049dentifier":"other","projectIdentifier":null}`, key)
		s.expect(200, "a", converse, `{"projectIdentifier":"default"}`, key)
		s.expect(200, "a", converse, `{"messages":[{"input":{"projectIdentifier":"data"}}]}`, key)
	})
}

func TestOperatorSelectsProviderAccount(t *testing.T) {
	const name = "anthropic-workspace-id"
	for _, virtualKeys := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "anthropic").Headers = map[string]string{name: "configured"}
			s.deploy("b", "anthropic")
			s.handle("a", respond(500, "{}"))
			headers, wantAtB := []string{name + ": own"}, "own"
			if virtualKeys {
				headers, wantAtB = append(headers, s.teamKey("k", "t")), ""
			}
			s.start()
			s.expect(200, "a b", "/v1/messages", ask("m"), headers...)
			for i, want := range []string{"configured", wantAtB} {
				if got := strings.Join(s.received[i].header.Values(name), ","); got != want {
					t.Errorf("deployment %s got the workspace %q, want %q", s.received[i].host, got, want)
				}
			}
		})
	}
}

func TestInvalidDeploymentHeaders(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		d := s.deploy("a", "openai")
		for name, value := range map[string]string{
			"Two Words": "secret", "Name": "secret\nline", "host": "secret", "Content-Length": "1",
		} {
			d.Headers = map[string]string{name: value}
			if err := s.cfg.Validate(); err == nil || !strings.Contains(err.Error(), name) ||
				strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: got %v, want an error with the name and without the value", name, err)
			}
		}
	})
}

// A header can be the deployment's only credential, such as a key of Azure API Management.
func TestWebPageCannotSpendDeploymentHeaders(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		d := s.deploy("a", "openai")
		d.Key, d.Headers = nil, map[string]string{"Ocp-Apim-Subscription-Key": "secret"}
		s.start()
		s.expect(403, "", chat, ask("m"), "Origin: https://page.example")
		s.expect(200, "a", chat, ask("m"))
	})
}

// Vertex AI has the project in the path, so the upstream's URL selects it.
func TestUpstreamPathPinsVertexProject(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const own, model = "/v1/projects/own/locations/l", "/publishers/google/models/m:generateContent"
		const other = "/v1/projects/other/locations/l"
		s.deploy("a", "vertex").Upstream.Path = own
		s.handle("a", respond(200, "{}"))
		key := s.teamKey("k", "t")
		s.start()
		for path, want := range map[string]string{own: own, other: own + other} {
			s.expect(200, "a", path+model, "{}", key)
			if got := s.received[0].uri; got != want+model {
				t.Errorf("got %s, want %s", got, want+model)
			}
		}
	})
}
