package gateway_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// listAPI describes a provider's list. In entry, @ is the unique part of the ID, and UNIX and
// RFC3339 are the creation time.
type listAPI struct {
	provider, create, list, entry string
	field, cursorField, parameter string
}

var listAPIs = []listAPI{
	{"openai", "/v1/files", "/v1/files", `{"id":"file-@","created_at":UNIX}`,
		"data", "last_id", "after"},
	{"openai", "/v1/batches", "/v1/batches", `{"id":"batch_@","created_at":UNIX}`,
		"data", "last_id", "after"},
	{"openai", "/v1/vector_stores", "/v1/vector_stores", `{"id":"vs_@","name":"n","created_at":UNIX}`,
		"data", "last_id", "after"},
	{"openai", "/v1/videos", "/v1/videos", `{"id":"video_@","created_at":UNIX}`,
		"data", "last_id", "after"},
	{"openai", chat, chat, `{"id":"chatcmpl-@","created":UNIX}`, "data", "last_id", "after"},
	{"anthropic", "/v1/messages/batches", "/v1/messages/batches",
		`{"id":"msgbatch_@","created_at":RFC3339}`, "data", "last_id", "after_id"},
	{"anthropic", "/v1/files", "/v1/files", `{"id":"file_@","created_at":RFC3339}`,
		"data", "next_page", "page"},
	{"gemini", "/upload/v1beta/files", "/v1beta/files", `{"name":"files/@","createTime":RFC3339}`,
		"files", "nextPageToken", "pageToken"},
	{"gemini", "/v1beta/cachedContents", "/v1beta/cachedContents",
		`{"name":"cachedContents/@","createTime":RFC3339}`,
		"cachedContents", "nextPageToken", "pageToken"},
	{"gemini", "/v1beta/models/m:batchGenerateContent", "/v1beta/batches",
		`{"name":"batches/@","metadata":{"createTime":RFC3339}}`,
		"operations", "nextPageToken", "pageToken"},
	{"bedrock", "/model-invocation-job", "/model-invocation-jobs",
		`{"jobArn":"arn:aws:bedrock:r:1:model-invocation-job/@","submitTime":RFC3339}`,
		"invocationJobSummaries", "nextToken", "nextToken"},
}

// listedAccount is a provider account with one list, whose pages have two entries. The ID of entry
// N contains rawN, and so does the page token after it.
type listedAccount struct {
	*site
	api       listAPI
	entries   []string
	red, blue string
}

var rawPart = regexp.MustCompile(`(?:\b|_)raw(\d+)`) // never within an encrypted ID

func (s *site) listedAccount(api listAPI) *listedAccount {
	s.deploy("a", api.provider)
	a := &listedAccount{site: s, api: api,
		red: s.teamKey("ann", "red"), blue: s.teamKey("eve", "blue")}
	s.handle("a", a.serve)
	s.start()
	time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
	return a
}

func (a *listedAccount) add(created time.Time) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	entry := strings.NewReplacer("@", fmt.Sprint("raw", len(a.entries)),
		"UNIX", fmt.Sprint(created.Unix()), "RFC3339", strconv.Quote(created.Format(time.RFC3339)),
	).Replace(a.api.entry)
	a.entries = append(a.entries, entry)
	return entry
}

func (a *listedAccount) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		entry := a.add(time.Now())
		if strings.HasPrefix(r.URL.Path, "/upload/") {
			entry = `{"file":` + entry + `}`
		}
		respond(200, entry)(w, r)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	position, before := -1, r.FormValue("before_id")
	if m := rawPart.FindStringSubmatch(cmp.Or(before, r.FormValue(a.api.parameter))); m != nil {
		position, _ = strconv.Atoi(m[1])
	}
	from, to := position+1, min(position+3, len(a.entries))
	more, cursor := to < len(a.entries), "null"
	if before != "" {
		from, to, more = max(position-2, 0), position, position > 2
	}
	if more || a.api.cursorField == "last_id" {
		cursor = fmt.Sprintf(`"+/raw%d=="`, to-1)
	}
	respond(200, fmt.Sprintf(`{%q:[%s],"has_more":%t,%q:%s,"first_id":"raw%d","other":"raw%[6]d"}`,
		a.api.field, strings.Join(a.entries[from:to], ","), more, a.api.cursorField, cursor, from))(w, r)
}

func (a *listedAccount) request(key, path, body string) string {
	a.t.Helper()
	headers := []string{key}
	if a.api.provider == "anthropic" {
		headers = append(headers, "Anthropic-Version: 2023-06-01")
	}
	resp, text := a.call(path, body, headers...)
	if resp.StatusCode != http.StatusOK {
		a.t.Fatalf("%s: got status %d: %s", path, resp.StatusCode, text)
	}
	return text
}

// create returns the new entry as its team sees it.
func (a *listedAccount) create(key string) string {
	a.t.Helper()
	text := a.request(key, a.api.create, `{"model":"m","store":true,"requests":[]}`)
	if entry, wrapped := strings.CutPrefix(text, `{"file":`); wrapped {
		return entry[:len(entry)-1]
	}
	return text
}

// wantList pages through the list as SDKs do: an empty page ends it.
func (a *listedAccount) wantList(key string, want ...string) {
	a.t.Helper()
	var got []string
	for query := ""; len(got) <= len(want); {
		text := a.request(key, a.api.list+query, "")
		for _, raw := range rawPart.FindAllString(text, -1) {
			if !strings.Contains(strings.Join(want, ""), raw+`"`) {
				a.t.Errorf("%s reveals %s: %s", a.api.list, raw, text)
			}
		}
		var page map[string]json.RawMessage
		var entries []json.RawMessage
		var cursor string
		if err := cmp.Or(json.Unmarshal([]byte(text), &page), json.Unmarshal(page[a.api.field], &entries),
			json.Unmarshal(page[a.api.cursorField], &cursor)); err != nil || len(entries) > 2 {
			a.t.Fatalf("%s: got %s and error %v, want at most two entries", a.api.list, text, err)
		}
		for _, entry := range entries {
			got = append(got, string(entry))
		}
		if len(entries) == 0 || string(page["has_more"]) != "true" {
			break
		}
		query = "?" + a.api.parameter + "=" + url.QueryEscape(cursor)
	}
	if !slices.Equal(got, want) {
		a.t.Errorf("%s:\ngot  %s\nwant %s", a.api.list, got, want)
	}
}

func TestListsHaveOwnAndEarlierObjects(t *testing.T) {
	for _, api := range listAPIs {
		inSite(t, func(t *testing.T, s *site) {
			s.cfg.LegacyObjectTeams = []string{"*"}
			a := s.listedAccount(api)
			keys, want := map[rune]string{'r': a.red, 'b': a.blue}, map[rune][]string{}
			for _, team := range "bbbbrbrrbbbb?orbbbb" {
				switch team {
				case 'o':
					old := a.add(time.Now().Add(-time.Hour))
					want['r'], want['b'] = append(want['r'], old), append(want['b'], old)
				case '?': // the index has lost its owner
					a.add(time.Now())
				default:
					want[team] = append(want[team], a.create(keys[team]))
				}
			}
			s.restart()
			for team, key := range keys {
				a.wantList(key, want[team]...)
			}
		})
	}
}

func TestOnlyLegacyTeamsListEarlierObjects(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.cfg.LegacyObjectTeams = []string{"red"}
		a := s.listedAccount(listAPIs[0])
		old, own := a.add(time.Now().Add(-time.Hour)), a.create(a.blue)
		a.wantList(a.red, old)
		a.wantList(a.blue, own)
	})
}

func TestListsKeepPlainIDs(t *testing.T) {
	for _, api := range listAPIs {
		inSite(t, func(t *testing.T, s *site) {
			a := s.listedAccount(api)
			want := []string{a.addPlain("red"), a.create(a.red), a.addPlain("red")}
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
			a.wantList(a.red, want...)
			a.wantList(a.blue)
		})
	}
}

func TestListsPageBackward(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[5])
		var all []string
		for _, key := range []string{a.red, a.red, a.red, a.blue, a.blue, a.blue, a.red} {
			all = append(all, a.create(key))
		}
		id := func(i int) string { return "msgbatch_" + encryptedPart.FindString(all[i]) }
		want := fmt.Sprintf(`{"data":[%s,%s],"first_id":%q,"has_more":true,"last_id":%q}`+"\n",
			all[1], all[2], id(1), id(2))
		if got := a.request(a.red, a.api.list+"?before_id="+id(6), ""); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestListsFailClosed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.cfg.LegacyObjectTeams = []string{"*"}
		a := s.listedAccount(listAPIs[0])
		s.expect(200, "a", "/v1/files/file-known", "", a.blue)
		s.fleet.Stop()
		time.Sleep(time.Hour / 2) //nolint:forbidigo // in a synctest bubble
		files := []string{a.create(a.red), a.create(a.red), a.create(a.red)}
		s.expect(503, "a", "/v1/files", "", a.blue)
		s.expect(200, "a", "/v1/files/file-known", "", a.blue)
		began := time.Now()
		if s.expect(200, "a", "/v1/files/file-known", "", a.blue); time.Since(began) >= time.Second {
			t.Errorf("a second request for a cached ID took %v", time.Since(began))
		}
		s.expect(503, "", "/v1/files/file-unknown", "", a.blue)
		s.expect(404, "", "/v1/files/file-raw0", "", a.blue)
		s.fleet.Start()
		time.Sleep(time.Minute) //nolint:forbidigo // in a synctest bubble
		a.wantList(a.red, files...)
		a.wantList(a.blue)
		first := `{"data":[{"id":"file-raw0"}],"has_more":true}`
		for _, next := range []struct {
			handler http.HandlerFunc
			status  int
		}{
			{respond(404, `{"error":{"message":"No file-raw0."}}`), 404},
			{respond(200, "file-raw1"), 503},
			{respond(200, first), 503}, // the list never ends
		} {
			s.handle("a", func(w http.ResponseWriter, r *http.Request) {
				if r.FormValue("after") == "" {
					respond(200, first)(w, r)
				} else {
					next.handler(w, r)
				}
			})
			resp, text := s.call("/v1/files", "", a.blue)
			if resp.StatusCode != next.status || rawPart.MatchString(text) {
				t.Errorf("got %d %s, want %d without an ID", resp.StatusCode, text, next.status)
			}
		}
	})
}

func TestRawIDsOfIndexedObjectsHaveAnOwner(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.cfg.LegacyObjectTeams = []string{"*"}
		a := s.listedAccount(listAPIs[0])
		id := "file-" + encryptedPart.FindString(a.create(a.red))
		s.handle("a", respond(200, "{}"))
		for _, use := range []string{"/v1/files/file-raw0/content",
			`/v1/vector_stores {"file_ids":["file-old","file-raw0"]}`,
			`/v1/responses {"model":"m","input":[{"content":[{"file_id":"file-raw0"}]}]}`} {
			path, body, _ := strings.Cut(use, " ")
			s.expect(404, "", path, body, a.blue)
			s.expect(200, "a", path, body, a.red)
		}
		s.deleteObject("/v1/files/"+id, a.red)
		s.restart()
		s.expect(200, "a", "/v1/files/file-raw0", "", a.blue) // it has no owner any more
	})
}

func TestBatchOutputIsListedForItsTeam(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[1])
		batch := "/v1/batches/batch_" + encryptedPart.FindString(a.create(a.red))
		s.handle("a", respond(200, `{"output_file_id":"file-raw1"}`))
		id := encryptedPart.FindString(a.request(a.red, batch, ""))
		s.handle("a", respond(200, `{"data":[{"id":"file-raw1","purpose":"batch_output"},`+
			`{"id":"file-raw2","purpose":"batch_output","filename":"batch_raw0_error.jsonl"}]}`))
		got := a.request(a.red, "/v1/files", "")
		if !strings.Contains(got, id) || strings.Count(got, "file-zlsd") != 2 {
			t.Errorf("got %s, want two files, of which one is %s", got, id)
		}
		if got := a.request(a.blue, "/v1/files", ""); got != `{"data":[]}`+"\n" {
			t.Errorf("another team got %s, want no files", got)
		}
	})
}
