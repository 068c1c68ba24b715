package gateway_test

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
)

// An output token costs 1 microdollar, or 10 for the large model.
const jobPrices = `{model: small, input: 0, output: 1}, {model: large-4-0, input: 0, output: 10}`

// serveBodies makes a deployment respond with fixed bodies, by the path after /v1/.
func (s *site) serveBodies(host string, bodies map[string]string) {
	s.handle(host, func(w http.ResponseWriter, r *http.Request) {
		if body, found := bodies[strings.TrimPrefix(r.URL.Path, "/v1/")]; found {
			respond(200, body)(w, r)
		} else {
			respond(404, "{}")(w, r)
		}
	})
}

// replaceProcess stops the gateway and its client, and starts new ones.
func (s *site) replaceProcess() {
	_, _ = s.Close(s.t.Context()), s.client.Close(s.t.Context())
	s.client = s.fleet.Client()
	s.cfg.Client = s.client
	s.start()
}

// wantCharged checks accounts, which are named "budget" or "budget/key".
func (s *site) wantCharged(want map[string]budget.Credits) {
	s.t.Helper()
	pass(5 * time.Second)
	for account, amount := range want {
		name, key, _ := strings.Cut(account, "/")
		status, err := s.client.Admin().GetBudget(s.t.Context(), name, key)
		if err != nil {
			s.t.Fatal(err)
		}
		if got := status.Limits[0].Used; got != amount {
			s.t.Errorf("%s is charged %d, want %d", account, got, amount)
		}
	}
}

// A job was free under a limit with models, and a budget by model charged it to "unknown".
func TestJobIsChargedToTheLimitsOfItsModels(t *testing.T) {
	const result = `{"result":{"message":{"model":%q,"usage":{"output_tokens":7}}}}` + "\n"
	for _, restart := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "anthropic")
			s.cfg.Prices, s.cfg.MaxWait = priceTable(t, jobPrices), 0
			s.cfg.Limits = []gateway.Limit{
				{Budget: s.put("all", "", hourly("microdollars", 1e6))},
				{Budget: s.put("each", "{model}", hourly("microdollars", 1e6))},
				{Budget: s.put("large", "", hourly("microdollars", 300)), Models: []string{"large*"}},
				{Budget: s.put("other", "", hourly("requests", 0)), Models: []string{"other"}}}
			s.start()
			s.serveBodies("a", map[string]string{"messages/batches": `{"id":"b"}`})
			job := `{"requests":[{"params":` + ask("small") + `},{"params":` + ask("large-4-0") + `}]}`
			s.expect(200, "a", "/v1/messages/batches", job)
			if resp, text := s.call("/v1/messages/batches", job); resp.StatusCode != 429 ||
				len(resp.Header.Get("Retry-After")) > 2 {
				t.Errorf("got %s %v %s, want 429 with a short Retry-After", resp.Status, resp.Header, text)
			}
			s.expect(429, "", "/v1/messages/batches", `{"requests":[{"params":`+ask("other")+`}]}`)
			s.wantCharged(map[string]budget.Credits{"all": 220, "each/small": 20, "large": 200})
			if restart {
				s.replaceProcess()
			}
			s.serveBodies("a", map[string]string{
				"messages/batches/b":         `{"id":"b","processing_status":"ended"}`,
				"messages/batches/b/results": fmt.Sprintf(result+result, "large-4-20260101", "small")})
			s.call("/v1/messages/batches/b", "")
			s.wantCharged(map[string]budget.Credits{
				"all": 77, "each/small": 7, "each/unknown": 0, "large": 70, "other": 0})
		})
	}
}

// Each tracked job kept its request body in memory.
func TestTrackedJobReleasesItsBody(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "anthropic")
		s.cfg.Prices = priceTable(t, jobPrices)
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("all", "", hourly("microdollars", 1e6))}}
		key := s.teamKey("k", "t")
		s.start()
		const jobs, size = 8, 512 << 10
		job := `{"requests":[{"params":` + ask("small") + strings.Repeat(" ", size) + `}]}`
		heapAfterJob := func(id int) int64 {
			s.serveBodies("a", map[string]string{"messages/batches": fmt.Sprintf(`{"id":"b%d"}`, id)})
			s.expect(200, "a", "/v1/messages/batches", job, key)
			synctest.Wait()
			runtime.GC()
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			return int64(stats.HeapAlloc)
		}
		before, growth := heapAfterJob(0), int64(0)
		for id := range jobs {
			growth = heapAfterJob(1+id) - before
		}
		if growth > jobs*size/2 {
			t.Errorf("%d jobs of %d bytes keep %d bytes", jobs, size, growth)
		}
	})
}

// The only limit names the callers' alias of the model, and the objects are at the second
// deployment.
func TestDeferredWorkUnderALimitOnARenamedModel(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai").Rename = map[string]string{"alias": "small"}
		s.route("alias", "b")
		s.cfg.Prices = priceTable(t, jobPrices)
		s.cfg.Limits = []gateway.Limit{{Models: []string{"alias"},
			Budget: s.put("spend", "{model}", hourly("microdollars", 1e6))}}
		key := s.teamKey("k", "t")
		s.cfg.LegacyObjectTeams = []string{"*"}
		s.start()
		create := func(hosts, path, body string, headers ...string) string {
			return strings.Split(s.expect(200, hosts, path, body, append(headers, key)...), `"`)[3]
		}
		s.serveBodies("b", map[string]string{"files": `{"id":"file-in"}`, "batches": `{"id":"batch_1"}`,
			"files/file-in/content": `{"body":` + ask("small") + `}{"body":` + ask("unlimited") + `}`,
			"responses":             `{"id":"resp_1","status":"queued"}`})
		const atB = gateway.DeploymentHeader + ": b"
		s.expect(400, "b", "/v1/batches", `{"input_file_id":"unreadable"}`, key, atB)
		job := create("b b", "/v1/batches", `{"endpoint":"/v1/chat/completions","input_file_id":"`+
			create("b", "/v1/files", uploadForm("batch", "{}"), formType, atB)+`"}`)
		response := create("b", "/v1/responses",
			`{"model":"alias","background":true,"max_output_tokens":500}`)
		s.replaceProcess()
		s.wantCharged(map[string]budget.Credits{"spend/alias": 520})

		const result = `{"response":{"body":{"model":%q,"usage":{"completion_tokens":7}}}}`
		s.serveBodies("b", map[string]string{
			"batches/batch_1":   `{"id":"batch_1","status":"completed","output_file_id":"out"}`,
			"files/out/content": fmt.Sprintf(result+result, "small", "unlimited"),
			"responses/resp_1":  `{"id":"resp_1","status":"completed","usage":{"output_tokens":100}}`})
		s.expect(200, "b b", "/v1/batches/"+job, "", key)
		s.expect(200, "b", "/v1/responses/"+response, "", key)
		s.wantCharged(map[string]budget.Credits{"spend/alias": 107})
	})
}

// Any team could once read the files of a job that its owner had not read yet.
func TestAJobsFilesAreOnlyForItsOwner(t *testing.T) {
	const job = `{"id":"batch_1","status":"completed","output_file_id":"file-out",` +
		`"error_file_id":"file-err"}`
	for _, listedByOtherTeam := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", "openai")
			red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
			s.cfg.LegacyObjectTeams = []string{"red"} // for the input file
			s.cfg.Prices = priceTable(t, jobPrices)
			s.cfg.Limits = []gateway.Limit{{Budget: s.put("all", "", hourly("microdollars", 1e6))}}
			s.start()
			s.serveBodies("a", map[string]string{"batches": `{"id":"batch_1"}`,
				"files/in/content": `{"body":` + ask("small") + `}`})
			s.expect(200, "a a", "/v1/batches", `{"input_file_id":"in","endpoint":"`+chat+`"}`, red)
			s.serveBodies("a", map[string]string{"batches/batch_1": job,
				"batches":                `{"data":[` + job + `]}`,
				"files/file-out/content": `{"response":{"body":{"usage":{"completion_tokens":7}}}}`,
				"files/file-err/content": "{}", "files": `{"data":[{"id":"file-out"},{"id":"file-err"}]}`})
			if listedByOtherTeam {
				s.replaceProcess()
				s.call("/v1/batches", "", blue)
			}
			s.wantCharged(map[string]budget.Credits{"all": 7})
			for _, path := range []string{"/v1/files/file-out/content", "/v1/files/file-err/content"} {
				s.expect(404, "", path, "", blue)
				s.call("/v1/batches/batch_1", "", red)
				s.expect(404, "", path, "", blue)
				s.expect(200, "a", path, "", red)
			}
			if _, got := s.call("/v1/files", "", red); strings.Count(got, "file-zlsd") != 2 {
				t.Errorf("the team's list is %s, want both files", got)
			}
		})
	}
}
