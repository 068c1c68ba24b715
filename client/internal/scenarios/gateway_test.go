package scenarios

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// This test of the gateway is here because only package machine can stay at an earlier version.
func TestStoredObjectsAtVersion7AndAfterTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.NewAtVersion("n1", "127.0.0.1:1", 7)
		var files []string
		call := openGateway(t, m, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPost:
				files = append(files,
					fmt.Sprintf(`{"id":"file-%d","created_at":%d}`, len(files), time.Now().Unix()))
				fmt.Fprint(w, files[len(files)-1])
			case r.URL.Path == "/v1/files":
				fmt.Fprintf(w, `{"data":[%s],"total":%d}`, strings.Join(files, ","), len(files))
			case r.URL.Path == "/v1/files/file-0":
				fmt.Fprint(w, files[0])
			}
		})
		expect := func(team, path, want string) {
			t.Helper()
			if got := call(team, http.MethodGet, path); got != want {
				t.Errorf("%s for team %s: got %s, want %s", path, team, got, want)
			}
		}
		old := call("red", http.MethodPost, "/v1/files")
		if got := call("blue", http.MethodGet, "/v1/files"); !strings.Contains(got, "cannot list") {
			t.Errorf("got %s without an index of owners, want an error", got)
		}
		expect("blue", "/v1/files/file-0", old)

		time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		m.Upgrade(8)
		time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		owned := call("red", http.MethodPost, "/v1/files")
		expect("red", "/v1/files", `{"data":[`+old+","+owned+`]}`)
		expect("blue", "/v1/files", `{"data":[`+old+`]}`)
		expect("blue", "/v1/files/file-0", old)
	})
}

// openGateway returns a function that sends a request of team red or blue, and returns the body of
// the response.
func openGateway(
	t *testing.T, m *machine.Machine, upstream http.HandlerFunc,
) func(team, method, path string) string {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := m.Serve(m)
	t.Cleanup(server.Stop)
	c, err := client.New([]string{"127.0.0.1:1"},
		client.WithDialOptions(grpc.WithContextDialer(server.Dial)))
	check(err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	tokens := map[string]string{}
	for _, team := range []string{"red", "blue"} {
		key, token := admin.NewVirtualKey(team)
		key.AllowFiles, tokens[team] = true, token
		check(c.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{key}, nil))
	}
	openai, err := dialect.Named("openai")
	check(err)
	cfg := gateway.DefaultConfig()
	cfg.Client, cfg.VirtualKeys, cfg.Base = c, true, provider.Pipe(t, upstream)
	cfg.LegacyObjectTeams = []string{"*"}
	cfg.Logger = slog.New(slog.DiscardHandler)
	cfg.Deployments = []gateway.Deployment{
		{Name: "a", Provider: openai, Upstream: &url.URL{Scheme: "http", Host: "a"}}}
	g, err := gateway.Open(t.Context(), cfg)
	check(err)
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	return func(team, method, path string) string {
		r, w := httptest.NewRequestWithContext(t.Context(), method, path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+tokens[team])
		g.ServeHTTP(w, r)
		return strings.TrimSpace(w.Body.String())
	}
}
