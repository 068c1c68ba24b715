package gateway_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/websocket"
)

// teamKey creates a virtual key with all permissions, and returns the header that sends it.
func (s *site) teamKey(name, team string) string {
	s.t.Helper()
	key, token := admin.NewVirtualKey(name)
	key.Labels = map[string]string{"team": team, "user": name}
	return s.addKey(key, token)
}

func (s *site) deployRoundRobin(provider string) {
	s.deploy("a", provider)
	s.deploy("b", provider)
	s.route("*", "a", "b")
	s.cfg.Routes[0].RoundRobin = true
}

var encryptedPart = regexp.MustCompile(`zlsd\w+`)

// storedObjects has requests as "path body", in which @ stands for the unique part of the ID.
var storedObjects = []struct {
	provider, create, response string
	uses                       []string
}{
	{"openai", `/v1/responses {"model":"m"}`, `{"id":"resp_@"}`, []string{
		"/v1/responses/resp_@", "/v1/responses/resp_@/input_items", "/v1/responses/resp_@/cancel {}",
		`/v1/responses {"model":"m","previous_response_id":"resp_@"}`,
		`/v1/responses/input_tokens {"model":"m","previous_response_id":"resp_@"}`}},
	{"openai", `/v1/responses {"model":"m"}`, `{"output":[{"id":"msg_@"}]}`, []string{
		"/v1/responses/resp_old/input_items?after=msg_@",
		`/v1/responses {"model":"m","input":[{"type":"item_reference","id":"msg_@"}]}`}},
	{"openai", `/v1/chat/completions {"model":"m","store": true}`, `{"id":"chatcmpl-@"}`,
		[]string{"/v1/chat/completions/chatcmpl-@/messages"}},
	{"openai", "/v1/conversations {}", `{"id":"conv_@"}`, []string{
		"/v1/conversations/conv_@/items {}", `/v1/responses {"model":"m","conversation":"conv_@"}`,
		`/v1/responses {"model":"m","conversation":{"id":"conv_@"}}`}},
	{"openai", "/v1/uploads/upload_old/complete {}", `{"file":{"id":"file-@"}}`, []string{
		"/v1/files/file-@", `/v1/vector_stores {"file_ids":["file-old","file-@"]}`,
		`/v1/chat/completions {"model":"m","messages":[{"content":[{"file":{"file_id":"file-@"}}]}]}`}},
	{"openai", "/v1/vector_stores {}", `{"id":"vs_@"}`, []string{"/v1/vector_stores/vs_@/search {}",
		`/v1/responses {"model":"m","tools":[{"vector_store_ids":["vs_@"]}]}`}},
	{"openai", "/v1/batches {}", `{"output_file_id":"file-@"}`,
		[]string{"/v1/files/file-@/content"}},
	{"openai", `/v1/videos {"model":"m"}`, `{"id":"video_@"}`, []string{"/v1/videos/video_@",
		"/v1/videos/video_@/remix {}", `/v1/videos/edits {"video":{"id":"video_@"}}`}},
	{"anthropic", `/v1/messages {"model":"m","tools":[{"name":"code_execution"}]}`,
		`{"id":"msg_1","container":{"id":"container_@"}}`,
		[]string{`/v1/messages {"model":"m","container":"container_@"}`}},
	{"anthropic", `/v1/messages {"model":"m","thread":{"type":"create"}}`, `{"id":"msg_@"}`,
		[]string{`/v1/messages {"model":"m","thread":{"previous_message_id":"msg_@"}}`,
			`/v1/messages {"model":"m","diagnostics":{"previous_message_id":"msg_@"}}`}},
	{"anthropic", `/v1/messages/batches {"requests":[]}`,
		`{"id":"msgbatch_@","results_url":"http://b/v1/messages/batches/msgbatch_@/results"}`,
		[]string{"/v1/messages/batches/msgbatch_@/results"}},
	{"gemini", "/v1beta/models/m:predictLongRunning {}", `{"name":"models/m/operations/@"}`,
		[]string{"/v1beta/models/m/operations/@",
			`/v1beta/models/m:fetchPredictOperation {"operationName":"models/m/operations/@"}`}},
	{"gemini", "/upload/v1beta/files {}",
		`{"file":{"name":"files/@","uri":"https://b/v1beta/files/@"}}`, []string{"/v1beta/files/@",
			`/v1beta/models/m:generateContent {"fileUri":"https://g.googleapis.com/v1beta/files/@"}`}},
	{"gemini", `/v1/cachedContents {"model":"models/m"}`, `{"name":"cachedContents/@"}`,
		[]string{`/v1/models/m:generateContent {"cachedContent":"cachedContents/@"}`}},
	{"gemini", `/v1beta/cachedContents {"model":"models/m"}`, `{"name":"cachedContents/@"}`,
		[]string{`/v1beta/models/m:generateContent {"cachedContent":"cachedContents/@"}`}},
	{"gemini", `/v1beta/interactions {"model":"m"}`, `{"id":"@"}`, []string{"/v1beta/interactions/@",
		`/v1beta/interactions {"model":"m","previous_interaction_id":"@"}`}},
	{"bedrock", "/model-invocation-job {}", `{"jobArn":"arn:aws:bedrock:r:1:model-invocation-job/@"}`,
		[]string{"/model-invocation-job/arn:aws:bedrock:r:1:model-invocation-job%2F@"}},
}

func TestObjectsHaveAnOwnerAndAHome(t *testing.T) {
	const providerID = "7f3a9c0d11e2"
	for _, object := range storedObjects {
		inSite(t, func(t *testing.T, s *site) {
			s.deployRoundRobin(object.provider)
			ann, bob, eve := s.teamKey("ann", "red"), s.teamKey("bob", "red"), s.teamKey("eve", "blue")
			s.cfg.LegacyObjectTeams = []string{"*"} // for the IDs that end in "old"
			s.handle("a", respond(404, "{}"))
			s.handle("b", respond(200, strings.ReplaceAll(object.response, "@", providerID)))
			s.start()
			path, body, _ := strings.Cut(object.create, " ")
			created := s.expect(200, "b", path, body, ann, "X-Leased-Deployment: b")
			id := encryptedPart.FindString(created)
			if id == "" || strings.Contains(created, providerID) {
				t.Fatalf("%s: got %s, want only encrypted IDs", object.create, created)
			}
			s.cfg.Deployments[1].Key = func() string { return "a-rotated-provider-key" }
			_ = s.Close(t.Context())
			s.start() // another gateway
			for _, use := range object.uses {
				path, body, _ := strings.Cut(strings.ReplaceAll(use, "@", id), " ")
				s.expect(404, "", path, body, eve)
				for range 2 { // both turns of the route
					s.expect(200, "b", path, body, bob)
				}
				got := strings.ReplaceAll(s.received[0].uri+s.received[0].body, " ", "")
				if want := strings.NewReplacer("@", providerID, " ", "").Replace(use); got != want {
					t.Errorf("the provider got %s, want %s", got, want)
				}
			}
		})
	}
}

// A stored image edit is named by a response header, which proves no owner.
func TestStoredEditsHaveNoOwner(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.deploy("a", "openai")
		s.handle("a", respond(200, "{}"))
		key := s.teamKey("ann", "red")
		s.start()
		s.expect(200, "a", "/v1/images/edits", `{"model":"m"}`, key)
		s.expect(404, "", "/v1/images/edits", `{"model":"m","previous_request_id":"req_1"}`, key)
	})
}

func TestObjectsInOutagesAndAfterChanges(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deployRoundRobin("openai")
		red := s.teamKey("ann", "red")
		s.cfg.LegacyObjectTeams = []string{"*"}
		s.handle("a", respond(404, "{}"))
		s.handle("b", respond(200, `{"id":"resp_1"}`))
		s.start()
		if got := s.expect(200, "a b", "/v1/responses/resp_1", "", red); got != `{"id":"resp_1"}` {
			t.Errorf("got %s for an object from before the upgrade, want its ID unchanged", got)
		}
		id := "resp_" + encryptedPart.FindString(s.expect(200, "a b", "/v1/responses", ask("m"), red))
		s.handle("b", respond(503, `{"error":{"message":"Cannot load resp_1."}}`))
		next := `{"model":"m","previous_response_id":"` + id + `"}`
		if got := s.expect(503, "b", "/v1/responses", next, red); !strings.Contains(got, id+".") {
			t.Errorf("got %s, want an error that quotes %s", got, id)
		}
		s.handle("b", respond(200, `{"id":"resp_1"}`))
		s.cfg.Deployments[1].Name, s.cfg.Routes = "renamed", nil
		if err := s.Reload(t.Context(), s.cfg); err != nil {
			t.Fatal(err)
		}
		if got := s.expect(200, "a b", "/v1/responses/"+id, "", red); !strings.Contains(got, id) {
			t.Errorf("got %s after a rename, want the ID %s", got, id)
		}
	})
}

// A conversation that began on a fallback once failed for good when the first deployment recovered.
func TestEncryptedContentFindsItsAccount(t *testing.T) {
	for _, c := range []struct{ provider, path, content, rejection string }{
		{"openai", "/v1/responses", `"encrypted_content": "x"`, "invalid_encrypted_content"},
		{"anthropic", "/v1/messages", `"signature":"x"`, "Invalid `signature` in `thinking` block"},
		{"anthropic", "/v1/messages", `"data":"x","type":"redacted_thinking"`,
			"Invalid `data` in `redacted_thinking` block"},
		{"gemini", "/v1beta/models/m:generateContent", `"thoughtSignature":"x"`,
			"Corrupted thought signature."},
		{"bedrock", "/model/m/converse", `"signature":"x"`, "Invalid `signature` in `thinking` block"},
	} {
		inSite(t, func(_ *testing.T, s *site) {
			s.deployRoundRobin(c.provider)
			s.handle("a", respond(400, `{"error":{"message":"`+c.rejection+`"}}`))
			s.handle("b", respond(200, "{}"))
			s.start()
			body := `{"model":"m","input":[{` + c.content + `}]}`
			for _, hosts := range []string{"a b", "b", "b"} {
				s.expect(200, hosts, c.path, body)
			}
			s.handle("b", respond(503, "{}"))
			s.expect(503, "b a", c.path, body) // which the caller retries, unlike a's 400
			s.expect(400, "a", c.path, ask("m"))
		})
	}
}

func TestBatchOutputHasEncryptedIDs(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		red := s.teamKey("ann", "red")
		s.handle("a", respond(200, `{"output_file_id":"file-1"}`))
		s.start()
		id := encryptedPart.FindString(s.expect(200, "a", "/v1/batches", "{}", red))
		const start = `{"id":"batch_req_1","custom_id":"resp_2","response":{"body":{"id":"resp_`
		s.handle("a", respond(200, start+`1"}}}`))
		got := s.expect(200, "a", "/v1/files/file-"+id+"/content", "", red)
		if !strings.HasPrefix(got, start+"zlsd") {
			t.Errorf("got %s, want only the response's ID encrypted", got)
		}
	})
}

// readMessage returns the text of the next WebSocket message, or "" after an error.
func readMessage(r io.ByteReader) string {
	var frames websocket.Reader
	var text bytes.Buffer
	for {
		b, err := r.ReadByte()
		if err != nil {
			return ""
		}
		if frames.Next([]byte{b}, &text).End {
			return text.String()
		}
	}
}

func TestWebSocketsContinueOnlyTheirTeamsResponses(t *testing.T) {
	const upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	inSite(t, func(t *testing.T, s *site) {
		s.deployRoundRobin("openai")
		red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
		for _, host := range []string{"a", "b"} {
			s.handle(host, func(w http.ResponseWriter, _ *http.Request) {
				conn, in, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()
				fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\n"+upgrade)
				known := strings.Contains(readMessage(in), `"resp_`+host+`"`)
				_, _ = conn.Write(websocket.Message(fmt.Appendf(nil,
					`{"type":"response.completed","known":%t,"response":{"id":"resp_%s"}}`, known, host)))
			})
		}
		s.start()
		turn := func(key, previous string) string {
			conn, err := s.via.(*http.Transport).DialContext(t.Context(), "tcp", "gateway:80")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprint(conn, "GET /v1/responses?model=m HTTP/1.1\r\nHost: gateway\r\n"+key+"\r\n"+upgrade)
			in := bufio.NewReader(conn)
			resp, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			_, _ = conn.Write(websocket.Replace(nil,
				[]byte(`{"type":"response.create","previous_response_id":"`+previous+`"}`)))
			return readMessage(in)
		}
		id := "resp_" + encryptedPart.FindString(turn(red, ""))
		for key, want := range map[string]string{red: `"known":true`, blue: `"status":404`} {
			if got := turn(key, id); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}
