package objects

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
	"github.com/leased-io/leased/internal/websocket"
)

var secret = make(access.ObjectSecret, access.ObjectSecretLen)

// lookUpNew is an index in which team red owns every ID that contains "new".
func lookUpNew(_ time.Duration, ids ...string) (map[string]access.ObjectOwner, error) {
	entries := map[string]access.ObjectOwner{}
	for _, id := range ids {
		if entries[id] = (access.ObjectOwner{}); strings.Contains(id, "new") {
			entries[id] = access.ObjectOwner{Owner: indexHash("team red") << 1, Home: 1}
		}
	}
	return entries, nil
}

func scopeOf(team, request string) *Scope {
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequest(method, path, nil)
	s := &Scope{secrets: []access.ObjectSecret{secret}, lookUp: lookUpNew,
		caller: Caller{Key: &virtualkey.Key{Labels: map[string]string{"team": team}}, Host: "gw"},
		policy: Policy{IsProviderHost: func(host string) bool { return host == "g" }},
		route:  Classify(r, (&dialect.Provider{}).Call(r))}
	s.route.resourceNames = strings.HasPrefix(path, "/v1beta/")
	s.DecryptURL(r.URL)
	return s
}

const create = "POST /v1/responses"

func redID(id string) string { return scopeOf("red", create).encrypt(object{id: id, home: 1}) }

func encrypted(s *Scope, body io.Reader) string {
	resp := &http.Response{StatusCode: 200, Body: io.NopCloser(body),
		Header: http.Header{"Content-Type": {"application/json"}}}
	s.EncryptResponse(resp, 1)
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// Callers store IDs, so a later release must produce the same ones.
func TestIDFormat(t *testing.T) {
	team := &virtualkey.Key{Labels: map[string]string{"team": "red", "org": "a", "user": "ann"}}
	for got, want := range map[string]string{
		Owner(team, []string{"org", "env"}):    `tenant map["env":"" "org":"a" "team":"red"]`,
		Owner(&virtualkey.Key{Name: "k"}, nil): "token " + strings.Repeat("00", 32),
	} {
		if got != want {
			t.Errorf("got the owner %s, want %s", got, want)
		}
	}
	for _, c := range []struct{ owner, id, want string }{
		{Owner(team, nil), "resp_" + strings.Repeat("0f", 25),
			"resp_zlsd1FwpSDnJ9LOr3fvMkVFamhJPpJLCloNxeXUjRnOK8l3Vg8HcTpc6g3L"},
		{Owner(&virtualkey.Key{Labels: map[string]string{"org": "a", "app": "b"}}, nil), "file-AbC",
			"file-zlsd0wddia68ur8lpqlp9nw1cr8mcf55s"},
		{"key k", "abc123", "zlsd0br704386c5wo05mmvqekwatwglly1tnbx"},
	} {
		got := newIDCipher(secret, c.owner).encrypt(object{id: c.id, home: HomeOf("east")})
		if got != c.want || len(got) > 64 {
			t.Errorf("got %s, want %s, within 64 characters", got, c.want)
		}
	}
}

func FuzzID(f *testing.F) {
	for _, id := range []string{"1", "a_", "rs_00", "rs_AB", "v1_a-b", "rs_" + strings.Repeat("0", 64),
		"rs_" + strings.Repeat("0", 400), "zlsd0" + strings.Repeat("0", 30)} {
		f.Add(id)
	}
	red, blue := newIDCipher(secret, "red"), newIDCipher(secret, "blue")
	opens := func(c idCipher, id string) (ok bool) {
		if isEncrypted(id) {
			_, ok = c.decrypt(id)
		}
		return ok
	}
	f.Fuzz(func(t *testing.T, raw string) {
		want := object{id: raw[:min(len(raw), maxString)], home: 1<<homeBits - 1, batchOutput: true}
		id := red.encrypt(want)
		if got, _ := red.decrypt(id); got != want || len(id) <= len(want.id) || !isEncrypted(id) {
			t.Errorf("%s decrypts to %+v, want %+v", id, got, want)
		}
		if opens(blue, id) || opens(red, raw) || opens(red, "x"+id) || opens(red, id[:len(id)-1]) {
			t.Errorf("another owner or an altered form of %s is accepted", id)
		}
	})
}

var redOutputID = scopeOf("red", create).encrypt(object{id: "out", home: 1, batchOutput: true})

// responses have their IDs in angle brackets.
var responses = []struct{ request, body string }{
	{create, `{"id" : "<resp_1>","prompt":{"id":"pmpt_1"},"output":[{"text":"\\\"id\":\"a\\",` +
		`"id":"<fc_1>","call_id":"call_1"}],"metadata":{"file_id":"a","name":"files/a"},` +
		`"tools":[{"container":"auto","environment":"mac","vector_store_ids":["<vs_new>","vs_old"]}]}`},
	{create, ": a \" comment\n\nevent: a\ndata: {\"response\":{\"id\":\"<resp_1>\"}}\n\n" +
		"data: {\"item_id\":\"<msg_1>\",\"delta\":\"}\"}\n\ndata: [DONE]\n\n"},
	{create, `{"name":"` + strings.Repeat("a", 3*maxString) + `","id":"<resp_1>","file_id":"trunc`},
	{create, `{"a":` + strings.Repeat("[", 99) + strings.Repeat("]", 99) + `,"id":"<resp_1>"}`},
	{create, `{"annotations":[{"file_id":"file-old"},{"file_id":"<file-new>"},` +
		`{"container_id":"<cntr_1>","file_id":"<cfile_1>"}]}`},
	{"GET /v1/messages/batches/" + redID("b") + "/results",
		`{"content":[{"id":"toolu_1","input":{"file_id":"mine"}},{"file_id":"<file_1>"},` +
			`{"citations":[{"file_id":"file_old"},{"file_id":"<file_new>"}]}]}`},
	{"GET /v1/files/file-old", `{"id":"file-old","filename":"batch_1_output.jsonl"}`},
	{"GET /v1/files/" + redID("file-1"), `{"id":"<file-1>","filename":"<batch_new>_output.jsonl"}`},
	// A caller once got the encrypted form of any ID that it could have a response repeat.
	{"GET /v1/files/" + redID("file-1"), `{"id":"<file-1>","filename":"batch_1_output.jsonl"}`},
	{create, `{"metadata":{"output_file_id":"file-1","uri":"https://a/v1/files/file-1"},` +
		`"name":"https://a/v1/files/file-1","error":{"message":"resp_` +
		strings.Repeat("0f", 25) + `"}}`},
	{"GET /v1beta/batches/" + redID("job"),
		`{"response":{"a":[{"metadata":{"uri":"files/a"},"functionCall":{"name":"files/a"}}]}}`},
	{"GET /v1/vector_stores/vs_old/files", `{"data":[{"id":"file-old","vector_store_id":"vs_old"},` +
		`{"id":"<file-new>"}],"first_id":"file-old","last_id":"<file-new>"}`},
	{"GET /v1/responses/resp_old",
		`{"id":"resp_old","previous_response_id":"resp_older","output":[{"id":"msg_1"}]}`},
	{"GET /v1/batches/" + redID("batch_1"),
		`{"id":"<batch_1>","input_file_id":"file-old","output_file_id":""}`},
	{"GET /v1/files/" + redID("file-1") + "/content", `{"file_id":"file-1"}`},
	{create, `{"error":{"message":"Invalid value: 'rs_` + strings.Repeat("0f", 25) + `'."}}`},
	{"GET /v1/files/" + redID("file-1") + "/content?a=" + redOutputID, `{"response_id":"resp_2"}`},
	{"GET /v1beta/files/" + redOutputID + ":download",
		`{"metadata":{"uri":"files/a"},"response":{"uri":"files/<b>"}}`},
	{"POST /v1/chat/completions", `{"id":"chatcmpl-1"}`},
	// A request passes these values unchecked.
	{create, `{"prompt":{"variables":{"conversation":"conv_1","container_id":"cntr_1",` +
		`"data":{"id":"resp_1"},"a":{"file_id":"<file-new>"}}},"a":{"conversation":"conv_1"}}`},
	{"POST /v1/rerank?a=" + redID("a"), `{"results":[{"document":{"container_id":"cntr_1"}}]}`},
	{"GET /v1beta/interactions/" + redID("a"),
		`{"a":[{"uri":"https://cdn/v1/files/b"},{"uri":"https://gw/v1/files/b"}]}`},
	{"GET /v1beta/batches/" + redID("job"), `{"metadata":{"inputConfig":{"fileName":"files/old"},` +
		`"output":{"responsesFile":"files/<batch-1>"}},"a":[{"fileUri":"files/<new>"},` +
		`{"uri":"https://g/v1beta/files/<a1>:download?alt=media"},{"uri":"gs://b/files/a"},` +
		`{"uri":"https://example.com/videos/a"}]}`},
}

func TestResponsesChangeOnlyInIDs(t *testing.T) {
	for _, c := range responses {
		want := regexp.MustCompile(`<.*?>`).ReplaceAllStringFunc(c.body,
			func(id string) string { return redID(strings.Trim(id, "<>")) })
		body := strings.NewReader(strings.NewReplacer("<", "", ">", "").Replace(c.body))
		if got := encrypted(scopeOf("red", c.request), body); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func FuzzRewriter(f *testing.F) {
	for _, c := range responses {
		f.Add(strings.NewReplacer("<", "", ">", "").Replace(c.body))
	}
	f.Fuzz(func(t *testing.T, body string) {
		s := scopeOf("red", create)
		whole := encrypted(s, strings.NewReader(body))
		if got := encrypted(s, iotest.OneByteReader(strings.NewReader(body))); got != whole {
			t.Errorf("got %q in single bytes, want %q", got, whole)
		}
		if !strings.Contains(whole, marker) && whole != body {
			t.Errorf("got %q, want %q", whole, body)
		}
		s.ReadRequest([]byte(whole))
	})
}

func TestPromptsMayQuoteAnyID(t *testing.T) {
	body := strings.ReplaceAll(`{"input":"@","metadata":{"response_id":"@"},"messages":[`+
		`{"text":"{\"id\":\"@\"}"},{"input":{"file_id":"@"}}]}`, "@", redID("resp_1"))
	for _, team := range []string{"red", "blue"} {
		s := scopeOf(team, create)
		got := []byte(body)
		s.ReadRequest(got)
		if string(got) != body || s.TakeDenial() != nil {
			t.Errorf("%s: got %s, want it unchanged and allowed", team, got)
		}
	}
}

func TestRawIDsAreCheckedInEveryEncoding(t *testing.T) {
	many := `{"file_ids":["new-a"` + strings.Repeat(`,"new-b","new-a"`, 1000) + `,"file-new"]}`
	for _, body := range []string{`{"file_id" : "file-new"}`, `{"file_id":"file-n\u0065w"}`,
		`{"file\u005fid":"file-new"}`, `{"previous_response_id":"resp_new"}`, many,
		`{"thread":{"previous_message_id":"msg_new"}}`, `{"container_id":"cntr_new"}`,
		`{"input":[{"id":"msg_new","type":"item_reference"}]}`, `{"fileUri":"files\/new"}`,
		`{"prompt":{"variables":{"a":{"file_id":"new"}}}}`, `{"body":{"conversation":"new"}}`,
		`{"prompt":{"variables":{"metadata":{"file_id":"new"}}}}`, `{"video":{"id":"new"}}`,
		`{"prompt":{"variables":[{"file_id":"new"}]}}`,
		`{"fileUri":"https://G:443/v1/files/new"}`, `{"fileUri":"https://gw:80/v1/files/new"}`,
		`{"fileUri":"https://cdn@g/v1/files/new"}`, `{"fileUri":"https://g./v1/files/new"}`,
		"--b\r\nContent-Disposition: form-data; name=file_id\r\nA: b\r\nC: d\r\n\r\nnew\r\n--b--",
		"--b\r\nContent-Disposition: form-data; name=\"video[id]\"\r\n\r\nvideo_new\r\n--b--"} {
		header := http.Header{"Content-Type": {"multipart/form-data; boundary=b"}}
		for _, team := range []string{"red", "blue"} {
			s := scopeOf(team, create)
			if body[0] == '{' {
				s.ReadRequest([]byte(body))
			} else {
				s.DecryptForm(header, []byte(body))
			}
			if denial := s.TakeDenial(); (denial != nil) != (team == "blue") {
				t.Errorf("%s: got denial %v for %.80q, want one only for blue", team, denial, body)
			}
		}
	}
}

// Every raw ID without an owner is denied, so text that only resembles one must not count.
func TestTextIsNoRawID(t *testing.T) {
	for _, member := range []string{
		`"input":[{"id":"msg_1","role":"assistant","content":"Hi"}]`,
		`"input":[{"type":"reasoning","encrypted_content":"x","id":"rs_1","summary":[]}]`,
		`"input":[{"type":"function_result","result":{"file_id":"7"}}]`,
		`"diagnostics":{"previous_message_id":"msg_1"}`,
		`"name":"videos/intro","metadata":{"output_file_id":"7"}`,
		`"tools":[{"input_examples":[{"file":"a"}],"parametersJsonSchema":{"default":{"file":"a"}}}]`,
		`"file_id":"https://a.example/b","fileUri":"https://a.example/v1/files/b.pdf"`,
		`"video":["data:video/mp4;base64,AAAA"],"skill_id":"pptx"`,
		`"prompt":{"variables":{"conversation":"User: hi","video":"a","file":"b","file_id":"c"}}`,
		`"conversation_id":"7","input":[{"type":"function_result","result":[{"file":"a.txt"}]}]`,
		`"fileUri":"https://cdn.example.com/api/v1/files/123"`,
		`"tools":[{"output_schema":{"examples":[{"file_id":"7"}]}}],"client_metadata":{"file_id":"7"}`,
		`"response_format":{"default":{"file_id":"7"}},"responseSchema":{"example":{"file_id":"7"}}`,
	} {
		s := scopeOf("red", create)
		s.ReadRequest([]byte(`{"container":"auto",` + member + `}`))
		if denial := s.TakeDenial(); denial != nil {
			t.Errorf("%s: got %q, want no denial", member, denial.Message)
		}
	}
}

// A member that was passed unchecked was encrypted when it was read back, which granted access.
func TestStoredMembersAreCheckedOrStayRaw(t *testing.T) {
	raw := "resp_" + strings.Repeat("0f", 25)
	for _, api := range []struct{ store, list, read string }{
		{"POST /v1/chat/completions", "messages", "/v1/chat/completions/" + redID("c") + "/messages"},
		{create, "input", "/v1/responses/" + redID("resp_1") + "/input_items"},
		{create, "input", "/v1/conversations/" + redID("conv_1") + "/items/" + redID("msg_1")},
	} {
		for _, member := range strings.Fields("file video conversation video_id batch_id " +
			"response_id interaction_id upload_id file_id") {
			for _, text := range []string{`"M":"V"`, `"document":{"M":"V"}`, `"result":[{"M":"V"}]`} {
				item := `{"content":"x",` + strings.NewReplacer("M", member, "V", raw).Replace(text) + "}"
				s := scopeOf("red", api.store)
				s.ReadRequest([]byte(`{"store":true,"` + api.list + `":[` + item + `]}`))
				if s.TakeDenial() != nil {
					continue
				}
				for _, body := range []string{item, `{"data":[` + item + `]}`} {
					if got := encrypted(scopeOf("red", "GET "+api.read), strings.NewReader(body)); got != body {
						t.Errorf("%s passed %s, and reading it gave %s", api.store, item, got)
					}
				}
			}
		}
	}
}

// The estimator knows sizes by the provider's IDs, and edits need the offsets of the sent body.
func TestOnePassDecryptsAndParses(t *testing.T) {
	body := []byte(`{"previous_response_id":"` + redID("resp_1") + `","model":"a"}`)
	request := scopeOf("red", create).ReadRequest(body)
	sent, _ := io.ReadAll(request.RenameModel("a", "b").Apply(bytes.NewReader(body)))
	const want = `{"previous_response_id":"resp_1","model":"b"}`
	if request.Continues != "resp_1" || strings.ReplaceAll(string(sent), " ", "") != want {
		t.Errorf("got %s, which continues %q, want %s", sent, request.Continues, want)
	}
}

// The gateway once checked no ID below a depth of 24.
func TestDeepIDsAreChecked(t *testing.T) {
	s := scopeOf("blue", create)
	s.ReadRequest([]byte(strings.Repeat(`{"a":`, 99) + `{"file_id":"new"}` + strings.Repeat("}", 99)))
	if s.TakeDenial() == nil {
		t.Error("got no denial")
	}
}

// The Content-Type of a handshake once made the gateway read the events as forms.
func TestEventsAreAlwaysJSON(t *testing.T) {
	r := httptest.NewRequest("GET", "/v1/responses", nil)
	r.Header = http.Header{"Upgrade": {"websocket"}, "Content-Type": {"multipart/form-data"}}
	s := scopeOf("blue", create)
	s.route = Classify(r, (&dialect.Provider{}).Call(r))
	request := s.ReadRequest([]byte(`{"model":"m","previous_response_id":"resp_new"}`))
	if request.Model != "m" || s.TakeDenial() == nil {
		t.Errorf("got the model %q, want m and a denial", request.Model)
	}
}

func TestStatelessAPIsAcceptTheCallersMembers(t *testing.T) {
	const text = `{"conversation":"a","conversation_id":"b","video":"c","batch_id":"d",` +
		`"documents":[{"file":"a.txt","file_id":"7"}],"user":{"response_id":"e"}}`
	for _, request := range []string{"POST /v1/chat/completions", "POST /v1/rerank"} {
		for body, want := range map[string]bool{text: false,
			`{"messages":[{"content":[{"file":{"file_id":"file-new"}}]}]}`:      true,
			`{"extra_body":{"google":{"cached_content":"cachedContents/new"}}}`: true,
		} {
			s := scopeOf("blue", request)
			s.ReadRequest([]byte(body))
			if denied := s.TakeDenial() != nil; denied != want {
				t.Errorf("%s %s: got denied %t, want %t", request, body, denied, want)
			}
		}
	}
}

func TestFormsOfUnbufferedRoutes(t *testing.T) {
	field := func(name, value string) string {
		return "--b\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value + "\r\n"
	}
	padding := field("a", strings.Repeat("a", 2*maxPeek))
	for form, want := range map[string]string{
		field("file_id", redID("file-1")) + padding: field("file_id", "file-1") + padding,
		padding + field("file_id", redID("file-1")): padding + field("file_id", "file-1"),
		padding + field("file_id", "file-new"):      padding + field("file_id", "file-new"),
	} {
		for _, team := range []string{"red", "blue"} {
			r := httptest.NewRequest("POST", "/", strings.NewReader(form+"--b--"))
			r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
			s := scopeOf(team, "POST /v1/containers")
			s.DecryptStream(r)
			denied := s.TakeDenial() != nil
			got, _ := io.ReadAll(r.Body)
			if denied != (team == "blue") || !denied && string(got) != want+"--b--\r\n" ||
				int64(len(got)) != r.ContentLength {
				t.Errorf("%s: got %.100q and denied %t, want %.100q", team, got, denied, want)
			}
		}
	}
}

func TestWebSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, provider := net.Pipe()
		caller := newSocket(scopeOf("red", create), conn, 1)
		defer caller.Close()
		exchange := func(from io.Writer, frames []byte, to io.Reader, want string) {
			t.Helper()
			go func() { _, _ = io.Copy(from, iotest.OneByteReader(bytes.NewReader(frames))) }()
			got := make([]byte, 1024)
			n, _ := to.Read(got)
			if text := string(websocket.Text(got[:n])); !strings.Contains(text, want) {
				t.Errorf("got %s, want %s", text, want)
			}
			synctest.Wait()
		}
		continues := func(id string) []byte {
			return websocket.Replace(nil, []byte(`{"previous_response_id":"`+id+`"}`))
		}
		id, foreign := redID("resp_1"), scopeOf("blue", create).encrypt(object{id: "resp_2"})
		exchange(provider, websocket.Message([]byte(`{"response":{"id":"resp_1"}}`)), caller, id)
		exchange(caller, continues(foreign), caller, `"status":404`)
		exchange(caller, continues("resp_old"), caller, `"status":404`)
		exchange(caller, continues(`a",'b':"`), caller, `"status":400`)
		exchange(caller, continues(id), provider, `"resp_1"`)
	})
}

func BenchmarkResponsesDelta(b *testing.B) {
	event := []byte("event: response.output_text.delta\n" +
		`data: {"type":"response.output_text.delta","sequence_number":12,"item_id":"msg_` +
		strings.Repeat("0f", 25) + `","output_index":0,"content_index":0,"delta":" word"}` + "\n\n")
	w := scopeOf("red", create).encrypter(object{home: 1}).newRewriter()
	b.ReportAllocs()
	for b.Loop() {
		w.Rewrite(event, false)
	}
}

func BenchmarkDecryptID(b *testing.B) {
	s, id := scopeOf("red", create), redID("msg_"+strings.Repeat("0f", 25))
	b.ReportAllocs()
	for b.Loop() {
		s.decrypt(id, true)
	}
}
