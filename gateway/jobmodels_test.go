package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/gateway"
)

// batchKey creates a key for batch jobs with a model list, and returns its header.
func (s *site) batchKey(name string, models ...string) string {
	s.t.Helper()
	key, token := admin.NewVirtualKey(name)
	key.Models, key.AllowFiles, key.AllowBatches, s.cfg.VirtualKeys = models, true, true, true
	err := s.client.Admin().CreateVirtualKeys(s.t.Context(), []access.VirtualKey{key}, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return "Authorization: Bearer " + token
}

func inlineJob(models ...string) string {
	var requests []string
	for _, model := range models {
		requests = append(requests, `{"custom_id":"1","params":`+ask(model)+`}`)
	}
	return `{"requests":[` + strings.Join(requests, ",") + `]}`
}

func inputFile(models ...string) (lines string) {
	for _, model := range models {
		lines += `{"custom_id":"1","url":"/v1/chat/completions","body":` + ask(model) + "}\n"
	}
	return lines
}

// withAndWithoutDollars runs a test in a site without limits, and in one with a dollar budget.
func withAndWithoutDollars(t *testing.T, test func(*testing.T, *site)) {
	inSite(t, test)
	inSite(t, func(t *testing.T, s *site) {
		s.cfg.Prices = priceTable(t, jobPrices)
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 1e6))}}
		test(t, s)
	})
}

// A key with a model list could run any model in a batch job.
func TestModelListAppliesToInputFiles(t *testing.T) {
	const job = `{"input_file_id":"in","endpoint":"/v1/chat/completions"}`
	withAndWithoutDollars(t, func(_ *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"fast": "small"}
		key, unrestricted := s.batchKey("k", "fast"), s.batchKey("u")
		s.cfg.LegacyObjectTeams = []string{"*"} // the files are not uploaded through the gateway
		s.start()
		serve := func(file string) {
			s.serveBodies("a", map[string]string{"batches": `{"id":"b"}`, "files/in/content": file})
		}
		large := ask("large-4-0")
		for _, file := range []string{
			inputFile("small", "large-4-0"),
			inputFile("small") + "garbage\n" + inputFile("large-4-0"),
			`{"url":"/deployments/small/chat/completions","body":` + large + "}",
			`{"body":` + large + `,"body":` + ask("small") + "}",
			`{"body":{"messages":[]}}`,
		} {
			serve(file)
			s.expect(403, "a", "/v1/batches", job, key)
			s.expect(403, "a", "/v1/batches?model=fast", job, key)
		}
		serve(inputFile("fast")) // not uploaded through the gateway
		s.expect(400, "a", "/v1/batches", job, key)

		serve(inputFile("small", "small"))
		s.expect(403, "a", "/v1/batches", `{"input_file_id":"missing"}`, key)
		s.expect(400, "", "/v1/batches", `{"input_file_id":"other",`+job[1:], key)
		s.expect(200, "a a", "/v1/batches", job, key) // the file is read once

		serve(inputFile("large-4-0"))
		hosts := "a" + strings.Repeat(" a", len(s.cfg.Limits)) // only a price needs the file
		s.expect(200, hosts, "/v1/batches", job, unrestricted)

		s.handle("a", respond(500, "{}"))
		s.expect(503, "a", "/v1/batches", job, key)
	})
}

func TestModelListAndRenameApplyToInlineJobs(t *testing.T) {
	const path = "/v1/messages/batches"
	withAndWithoutDollars(t, func(t *testing.T, s *site) {
		s.deploy("a", "anthropic").Rename = map[string]string{"fast": "small"}
		key, unrestricted := s.batchKey("k", "fast"), s.batchKey("u")
		s.start()
		s.serveBodies("a", map[string]string{"messages/batches": `{"id":"b"}`})
		if text := s.expect(403, "", path, inlineJob("fast", "large-4-0"), key); !strings.Contains(
			text, "large-4-0") {
			t.Errorf("the denial does not name the model: %s", text)
		}
		s.expect(400, "", path, inlineJob("fast")[:30], key)
		for _, k := range []string{key, unrestricted} {
			s.expect(200, "a", path, inlineJob("fast", "small", "fast"), k)
			if got, want := s.received[0].body, inlineJob("small", "small", "small"); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		s.expect(200, "a", path, inlineJob("large-4-0"), unrestricted)
	})
}

func TestModelListAppliesToAdvisorsAndFallbacks(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.deploy("a", "anthropic")
		s.handle("a", respond(200, `{"id":"b"}`))
		key := s.batchKey("k", "small*")
		s.start()
		for _, format := range []string{
			`{"model":"small","fallbacks":[{"model":%q}]}`,
			`{"model":"small","tools":[{"type":"advisor_20260301","model":%q}]}`,
		} {
			denied, allowed := fmt.Sprintf(format, "large"), fmt.Sprintf(format, "smaller")
			s.expect(403, "", "/v1/messages", denied, key)
			s.expect(403, "", "/v1/messages/batches", `{"requests":[{"params":`+denied+`}]}`, key)
			s.expect(200, "a", "/v1/messages", allowed, key)
		}
	})
}

func TestModelListAppliesToSVGModels(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.deploy("a", "openai")
		s.handle("a", respond(200, `{"id":"b"}`))
		key := s.batchKey("k", "small*")
		s.start()
		for path, format := range map[string]string{
			"/v1/images/generations": `{"model":"small","svg":{"model":%q}}`,
			"/v1/responses": `{"model":"small",` +
				`"tools":[{"type":"image_generation","svg":{"model":%q}}]}`,
		} {
			s.expect(403, "", path, fmt.Sprintf(format, "large"), key)
			s.expect(200, "a", path, fmt.Sprintf(format, "smaller"), key)
		}
	})
}

// With "default" the provider chooses the fallback, which once could be outside the key's list.
func TestModelListCoversDefaultFallbacks(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.deploy("a", "anthropic")
		s.handle("a", respond(200, `{"id":"b"}`))
		key, unrestricted := s.batchKey("k", "small*"), s.batchKey("u")
		s.start()
		for _, member := range []string{`"fallbacks":"default"`, `"f\u0061llbacks":"default"`,
			`"fallbacks":[{"model":"small"},"default"]`} {
			body := `{"model":"small",` + member + `}`
			s.expect(403, "", "/v1/messages", body, key)
			s.expect(403, "", "/v1/messages/batches", `{"requests":[{"params":`+body+`}]}`, key)
			s.expect(200, "a", "/v1/messages", body, unrestricted)
		}
		s.expect(200, "a", "/v1/messages", `{"model":"small","fallbacks":null}`, key)
	})
}

func TestModelListAndRenameApplyToJobsWithOneModel(t *testing.T) {
	const vertex = "/v1/projects/p/locations/l/batchPredictionJobs"
	for _, tt := range []struct{ provider, request string }{
		{"gemini", "/v1beta/models/@:batchGenerateContent {}"},
		{"vertex", vertex + ` {"displayName":"fast","model":"publishers/google/models/@"}`},
		{"bedrock", `/model-invocation-job {"modelId":"@"}`},
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.deploy("a", tt.provider).Rename = map[string]string{"fast": "small"}
			s.handle("a", respond(200, "{}"))
			key := s.batchKey("k", "fast")
			s.start()
			request := func(model string) (path, body string) {
				path, body, _ = strings.Cut(strings.Replace(tt.request, "@", model, 1), " ")
				return path, body
			}
			path, body := request("large")
			s.expect(403, "", path, body, key)
			s.expect(403, "", path+"?model=fast", body, key)
			s.expect(403, "", path, "{}", key)
			if body != "{}" {
				s.expect(400, "", path, body[:len(body)-1]+`,"model":"fast","modelId":"fast"}`, key)
			}
			path, body = request("fast")
			s.expect(200, "a", path, body, key)
			if path, body = request("small"); s.received[0].uri != path || s.received[0].body != body {
				t.Errorf("got %+v, want %s %s", s.received[0], path, body)
			}
		})
	}
}

func TestRenameAppliesToUploadedInputFiles(t *testing.T) {
	const header = "--x\r\nContent-Disposition: form-data; name="
	file := func(model string, n int) string {
		return header + `"file"; filename="in.jsonl"` + "\r\nContent-Type: text/plain\r\n\r\n\ufeff" +
			strings.Repeat(inputFile(model, "other"), n) + "\r\n"
	}
	purpose := func(value string) string { return header + `"purpose"` + "\r\n\r\n" + value + "\r\n" }
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"fast": "smaller"}
		s.handle("a", func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength < 0 {
				t.Error("the upload has no Content-Length")
			}
			respond(200, `{"id":"file-1"}`)(w, r)
		})
		key := s.batchKey("k")
		s.start()
		for _, tt := range []struct{ name, form, want string }{
			{"purpose first", purpose("batch") + file("fast", 1), purpose("batch") + file("smaller", 1)},
			{"purpose last", file("fast", 500) + purpose("batch"), file("smaller", 500) + purpose("batch")},
			{"other purpose", purpose("evals") + file("fast", 1), purpose("evals") + file("fast", 1)},
		} {
			s.expect(200, "a", "/v1/files", tt.form+"--x--\r\n", key,
				"Content-Type: multipart/form-data; boundary=x")
			if got := s.received[0].body; got != tt.want+"--x--\r\n" {
				t.Errorf("%s: got %.400q, want %.400q", tt.name, got, tt.want)
			}
		}
	})
}
