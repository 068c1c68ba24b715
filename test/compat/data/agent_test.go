package data

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/agent/httpapi"
	"github.com/leased-io/leased/node"
)

// agents are the data directories of standalone agents that counted requests with inline limits.
const agents = "agent*.tar.zst"

// agentState has an agent's last decision for each key: see testdata/make/older.go.
type agentState struct {
	Wall   time.Time `json:"wall"`
	Checks []struct {
		Request  json.RawMessage `json:"request"`
		Response decision        `json:"response"`
	} `json:"checks"`
}

// decision is the response of /v1/check.
type decision struct {
	Allowed   bool  `json:"allowed"`
	Remaining int   `json:"remaining"`
	ResetMS   int64 `json:"reset_ms"`
}

// TestInlineCounts repeats an earlier agent's requests on its data, once that has been upgraded.
// Each key is admitted exactly as often as it had left, and is then denied for most of the period.
func TestInlineCounts(t *testing.T) {
	each(t, agents, func(t *testing.T, file string) {
		dir := unpack(t, file)
		var want agentState
		if readJSON(t, filepath.Join(dir, "expected.json"), &want); len(want.Checks) == 0 {
			t.Fatal("the fixture has no requests")
		}
		api := startAgent(t, filepath.Join(dir, "n1"), want.Wall)
		for _, c := range want.Checks {
			var got decision
			for left := c.Response.Remaining; left >= 0; left-- {
				got = decide(t, api, c.Request)
				if got.Allowed != (left > 0) || got.Remaining != max(0, left-1) {
					t.Errorf("%s with %d left: got %+v", c.Request, left, got)
				}
			}
			early := time.Duration(c.Response.ResetMS-got.ResetMS) * time.Millisecond
			if early > time.Hour {
				t.Errorf("%s: the count ends %s earlier than it did", c.Request, early)
			}
		}
	})
}

// startAgent runs the node in dir as an agent does, waits for its upgrade, and returns an HTTP API
// on it. Its wall clock continues from the instant at which the data was left.
func startAgent(t *testing.T, dir string, wall time.Time) http.Handler {
	t.Helper()
	config, began := node.DefaultConfig(), time.Now()
	config.DataDir, config.ListenAPI, config.ListenRaft = dir, "127.0.0.1:0", "127.0.0.1:0"
	config.BootstrapExpect, config.Logger = 1, slog.New(slog.DiscardHandler)
	config.Clock = func() time.Duration { return time.Since(began) }
	config.Wall = func() time.Time { return wall.Add(time.Since(began)) }
	n, err := node.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	c, err := client.New([]string{n.APIAddr()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	awaitUpgrade(t, c.Admin(), n.APIAddr())
	service, err := admission.New(admission.DefaultConfig(c))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = service.Close(context.Background()) })
	mux := http.NewServeMux()
	httpapi.Register(mux, service)
	return mux
}

func decide(t *testing.T, api http.Handler, body []byte) (d decision) {
	t.Helper()
	response := httptest.NewRecorder()
	api.ServeHTTP(response,
		httptest.NewRequestWithContext(t.Context(), "POST", "/v1/check", bytes.NewReader(body)))
	err := json.Unmarshal(response.Body.Bytes(), &d)
	if err != nil || response.Code != http.StatusOK && response.Code != http.StatusTooManyRequests {
		t.Fatalf("%s: got %d %s, %v", body, response.Code, response.Body, err)
	}
	return d
}
