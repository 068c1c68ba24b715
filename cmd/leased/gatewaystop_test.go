package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/daemon"
	"github.com/leased-io/leased/test/provider"
)

// TestBalancersHaveTheTimeToNotice that a gateway stops: it was gone at once, and whatever they
// still sent was lost with each deployment.
func TestBalancersHaveTheTimeToNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "requests", Amount: 100, Per: time.Minute}}})
		defer fleet.Close()
		f := gatewayFlags{cfg: gateway.DefaultConfig(), stopDelay: 10 * time.Second,
			stopAfter: time.Minute}
		f.cfg.Logger = slog.New(slog.DiscardHandler)
		f.cfg.Upstream = &url.URL{Scheme: "http", Host: "provider"}
		f.cfg.Base = provider.Pipe(t, provider.New(provider.Config{}))
		f.cfg.Provider, _ = dialect.Named("openai")
		var err error
		if f.cfg.Limiter, err = fleet.Client().Limiter(t.Context(), "llm"); err != nil {
			t.Fatal(err)
		}
		g, err := gateway.New(f.cfg)
		if err != nil {
			t.Fatal(err)
		}
		listener := bufconn.Listen(1 << 16)
		callers := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return listener.DialContext(ctx)
		}}
		defer callers.CloseIdleConnections()
		ctx, signal := context.WithCancel(t.Context())
		ended := make(chan error)
		d, err := daemon.Start(ctx, daemon.Config{DrainDelay: f.stopDelay, DrainTimeout: f.stopAfter,
			Listen: func(context.Context, string, string) (net.Listener, error) { return listener, nil },
			Frontends: []daemon.Frontend{{
				NewServer: func(context.Context, *client.Client) (daemon.Server, error) {
					return daemon.NewHTTPServer(gatewayHandler{g}, f.cfg.Logger), nil
				}}}})
		if err != nil {
			t.Fatal(err)
		}
		go func() { ended <- d.Wait(ctx) }()
		call := func(method, path string) *http.Response {
			r, _ := http.NewRequestWithContext(t.Context(), method, "http://gateway"+path,
				strings.NewReader(`{"model":"m"}`))
			resp, err := callers.RoundTrip(r)
			if err != nil {
				t.Fatalf("%s: %v", path, err)
			}
			defer resp.Body.Close()
			_, _ = io.Copy(io.Discard, resp.Body)
			return resp
		}
		call(http.MethodPost, "/v1/chat/completions")
		signal()
		began := time.Now()
		synctest.Wait()
		if resp := call(http.MethodGet, "/-/leased/ready"); resp.StatusCode != 503 {
			t.Errorf("a gateway that stops says that it is ready: %s", resp.Status)
		}
		if resp := call(http.MethodPost, "/v1/chat/completions"); resp.StatusCode != 200 || !resp.Close {
			t.Errorf("a call that still comes gets %s, and another may follow: %t", resp.Status, !resp.Close)
		}
		if err := <-ended; err != nil || time.Since(began) < f.stopDelay {
			t.Errorf("it has stopped after %s: %v", time.Since(began), err)
		}
	})
}
