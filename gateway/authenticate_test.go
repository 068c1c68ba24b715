package gateway

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
)

// keyFunc is a keyStore that returns an error or an unrestricted key.
type keyFunc func(token string) error

func (f keyFunc) Authenticate(_ context.Context, token string) (*virtualkey.Key, error) {
	return &virtualkey.Key{}, f(token)
}

func statusOfDenial(d *dialect.Denial) int {
	if d == nil {
		return 200
	}
	status, _, _ := dialect.OpenAI.Refuse(*d)
	return status
}

func TestAuthenticateFindsTheKeyOfEachSDK(t *testing.T) {
	keys := keyFunc(func(token string) error {
		switch token {
		case "secret":
			return nil
		case "secret-outage":
			return virtualkey.ErrUnavailable
		}
		return virtualkey.ErrUnknown
	})
	for header, want := range map[string]int{
		"Authorization: Bearer secret": 200,
		"X-Api-Key: secret":            200,
		"Api-Key: secret":              200,
		"X-Goog-Api-Key: secret":       200,
		"Sec-WebSocket-Protocol: realtime, openai-insecure-api-key.secret": 200,
		"Authorization: Bearer secret2":                                    401,
		"Authorization: AWS4-HMAC-SHA256 Credential=secret/20260101/x":     401,
		"Cookie: secret":           401,
		"X-Api-Key: secret-outage": 503,
	} {
		r := httptest.NewRequest("POST", "/v1/messages", nil)
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
		_, denial := authenticate(r, keys)
		if statusOfDenial(denial) != want ||
			denial != nil && strings.Contains(denial.Message, "secret") {
			t.Errorf("%s: got %+v, want status %d", header, denial, want)
		}
	}
}

func TestAuthorizeRoutes(t *testing.T) {
	keys := map[string]*virtualkey.Key{"plain": {Models: []string{"gpt-*"}},
		"files": {Files: true}, "batches": {Batches: true}}
	const all = "plain files batches"
	for request, allowed := range map[string]string{
		"POST /v1/chat/completions gpt-5":                            all,
		"POST /v1/chat/completions o3":                               "files batches",
		"POST /v1/chat/completions":                                  "files batches",
		"POST /v1/messages/count_tokens claude":                      "files batches",
		"GET /v1/models":                                             all,
		"GET /v1/responses/resp_1":                                   all,
		"POST /v1/responses/resp_1/cancel":                           all,
		"GET /v1beta/models/veo/operations/1":                        all,
		"POST /v1/files":                                             "files",
		"GET /v1/files/file-1/content":                               "files",
		"GET /v1/%66iles/models":                                     "files",
		"POST /upload/v1beta/files":                                  "files",
		"GET /v1/vector_stores/vs_1/files":                           "files",
		"GET /openai/v1/conversations/c/items":                       "files",
		"GET /v1/chat/completions/chatcmpl-1":                        "files",
		"GET /download/v1beta/files/a:download":                      "files",
		"PATCH /v1beta/cachedContents/a":                             "files",
		"GET /api/v1/models/meta/llama:free":                         all,
		"GET /v1beta/openai/models":                                  all,
		"GET /v1/projects/p/locations/l/operations/1":                all,
		"GET /model-invocation-job/arn:aws:model-invocation-job%2Fa": "batches",
		"GET /v1/vector_stores":                                      "files",
		"GET /v1/files":                                              "files",
		"GET /v1/files/%20":                                          "none",
		"GET /v1/files/;a":                                           "none",
		"GET /v1/batches":                                            "batches",
		"GET /v1/messages/batches":                                   "batches",
		"GET /v1/chat/completions":                                   "files",
		"GET /v1/videos":                                             "files",
		"GET /v1/videos//":                                           "files",
		"GET /v1beta/models/veo/operations":                          "files",
		"GET /v1beta/models/a/b/operations":                          "none",
		"GET /v1beta/fileSearchStores/-/documents":                   "none",
		"POST /v1beta/files?%24httpMethod=GET":                       "none",
		"GET /v1/fine_tuning/jobs":                                   "none",
		"POST /v1/fine_tuning/jobs/1/cancel":                         "none",
		"GET /v1/organization/projects/p/models":                     "none",
		"GET /v1/evals/e/responses/1":                                "none",
		"POST /v1/assistants":                                        "none",
		"DELETE /v1/models/ft:gpt-4o:acme":                           "none",
		"POST /v1/batches":                                           "batches",
		"POST /v1/batches/batch_1/cancel":                            "batches",
		"GET /v1/messages/batches/1/results":                         "batches",
		"POST /v1beta/models/m:batchGenerateContent":                 "batches",
		"GET /v1/models/../assistants":                               "",
		"GET /v1/responses/%2e%2e/assistants":                        "",
	} {
		words := append(strings.Fields(request), "")
		r := httptest.NewRequest(words[0], words[1], nil)
		for name, key := range keys {
			denial := authorize(key, r, objects.Classify(r, (&dialect.Provider{}).Call(r)).Access, words[2])
			if want := strings.Contains(allowed, name); want != (denial == nil) ||
				!want && allowed != "" && statusOfDenial(denial) != 403 {
				t.Errorf("%s with key %s: got %+v, want allowed: %t", request, name, denial, want)
			}
		}
	}
}

func TestRevocationEndsAWebSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		revoked := time.Now().Add(time.Minute)
		ctx, stop := untilRevoked(httptest.NewRequest("GET", "/v1/realtime?key=k", nil),
			keyFunc(func(token string) error {
				if token == "k" && time.Now().Before(revoked) {
					return nil
				}
				return virtualkey.ErrUnknown
			}))
		defer stop()
		<-ctx.Done()
		if late := time.Since(revoked); late < 0 || late > recheckInterval {
			t.Errorf("the context ended %s after the revocation", late)
		}
	})
}
