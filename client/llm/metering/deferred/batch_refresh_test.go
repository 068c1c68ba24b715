package deferred

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leased-io/leased/client/llm/dialect"
)

func TestJobListRequest(t *testing.T) {
	provider, _ := dialect.Named("openai") // it is built in
	for path, want := range map[string]string{
		"/v1/batches":          "/v1/batches",
		"/v1/chat/completions": "/v1/batches",
		"/v1/messages":         "/v1/messages/batches",
		"/v1/messages/batches": "/v1/messages/batches",
		"/openai/deployments/d/chat/completions?api-version=1": "/openai/batches?api-version=1",
		"/v1beta/models/m:generateContent":                     "",
	} {
		r, got := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, nil), ""
		if list := jobListRequest(r, provider.Call(r)); list != nil {
			got = list.URL.RequestURI()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
