package middleware_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/middleware"
	"github.com/leased-io/leased/internal/memnet"
)

var ok = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func newLimiter(t *testing.T, c *client.Client, config middleware.Config) *middleware.Limiter {
	t.Helper()
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	l, err := middleware.New(c, config)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func byTeam(t *testing.T, c admission.Config) *middleware.Limiter {
	return newLimiter(t, c.Client, middleware.Config{Budget: admissiontest.Budget,
		Labels: map[string]middleware.Key{"org": middleware.Header("org"),
			"team": middleware.Header("team")}})
}

// limited returns a limiter of a new cluster with one limit.
func limited(
	t *testing.T, l budget.Limit, config middleware.Config, keyed bool,
) *middleware.Limiter {
	l.Metric, config.Budget = "requests", "api"
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: keyed,
		Limits: []budget.Limit{l}})
	t.Cleanup(cluster.Close)
	return newLimiter(t, cluster.Client(), config)
}

var (
	onePerMinute = budget.Limit{Amount: 1, Per: time.Minute}
	oneSlot      = budget.Limit{Kind: budget.KindSlots, Amount: 1, Per: 10 * time.Second}
)

func TestHandlerConformance(t *testing.T) {
	admissiontest.Suite{Start: func(t *testing.T, c admission.Config) admissiontest.Frontend {
		h := byTeam(t, c).Handler(ok)
		return admissiontest.Frontend{Check: func(
			ctx context.Context, r admissiontest.Request,
		) admission.Decision {
			request := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
			request.Header = http.Header{"Org": {r.Labels["org"]}, "Team": {r.Labels["team"]}}
			w := admissiontest.Serve(h, request)
			return admissiontest.DecodeHTTP(w.Code, w.Header())
		}}
	}}.Run(t)
}

// healthClient serves the gRPC health service in memory, and returns its client.
func healthClient(
	t *testing.T, server []grpc.ServerOption, dial ...grpc.DialOption,
) healthv1.HealthClient {
	s, listener := grpc.NewServer(server...), memnet.Listen(1<<16)
	healthv1.RegisterHealthServer(s, health.NewServer())
	go s.Serve(listener) //nolint:errcheck // it ends with Stop
	t.Cleanup(s.Stop)
	conn, err := grpc.NewClient("passthrough:///test", append(dial,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return listener.DialContext(ctx)
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return healthv1.NewHealthClient(conn)
}

func TestInterceptorConformance(t *testing.T) {
	statuses := map[codes.Code]int{codes.OK: 200, codes.ResourceExhausted: 429, codes.Unavailable: 503}
	admissiontest.Suite{Start: func(t *testing.T, c admission.Config) admissiontest.Frontend {
		service := healthClient(t,
			[]grpc.ServerOption{grpc.UnaryInterceptor(byTeam(t, c).UnaryServerInterceptor())})
		return admissiontest.Frontend{Check: func(
			ctx context.Context, r admissiontest.Request,
		) admission.Decision {
			var md metadata.MD
			_, err := service.Check(metadata.NewOutgoingContext(ctx, metadata.New(r.Labels)),
				&healthv1.HealthCheckRequest{}, grpc.Header(&md))
			header := http.Header{}
			for name, values := range md {
				header.Set(name, values[0])
			}
			return admissiontest.DecodeHTTP(statuses[status.Code(err)], header)
		}}
	}}.Run(t)
}

func TestRouteIsThePatternOfTheMux(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		mux.Handle("/users/{id}", ok)
		mux.Handle("/search", ok)
		key := middleware.Join(middleware.ClientIP(0), middleware.Route())
		h := limited(t, onePerMinute, middleware.Config{Key: key}, true).Handler(mux)
		for _, c := range []struct {
			path string
			want int
		}{{"/users/1", 200}, {"/users/2", 429}, {"/search", 200}} {
			r := httptest.NewRequest(http.MethodGet, c.path, nil)
			r.Header.Set("X-Forwarded-For", "10.0.0."+c.path[len(c.path)-1:]) // which is not trusted
			if got := admissiontest.Serve(h, r).Code; got != c.want {
				t.Errorf("%s: got %d, want %d", c.path, got, c.want)
			}
		}
	})
}

func TestMistakesAreNotDenials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, config := range map[int]middleware.Config{
			http.StatusUnauthorized: {Key: middleware.Header("Api-Key")}, http.StatusInternalServerError: {},
		} {
			h := limited(t, onePerMinute, config, true).Handler(ok)
			if w := admissiontest.Serve(h, httptest.NewRequest(http.MethodGet, "/", nil)); w.Code != want {
				t.Errorf("got %d %s, want %d", w.Code, w.Body, want)
			}
		}
		if _, err := middleware.New(nil, middleware.Config{}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("without a client: got %v", err)
		}
	})
}

func TestHandlerHoldsASlotEvenIfItPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limited(t, oneSlot, middleware.Config{}, false)
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		func() {
			defer func() { _ = recover() }()
			admissiontest.Serve(l.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				if got := admissiontest.Serve(l.Handler(ok), r).Code; got != http.StatusTooManyRequests {
					t.Errorf("beside another request: got %d", got)
				}
				panic("the handler fails")
			})), r)
		}()
		if got := admissiontest.Serve(l.Handler(ok), r).Code; got != http.StatusOK {
			t.Errorf("afterwards: got %d", got)
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestTransportWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		base := roundTripper(func(*http.Request) (*http.Response, error) {
			return &http.Response{Body: io.NopCloser(strings.NewReader("ok"))}, nil
		})
		get := func(c *http.Client) (*http.Response, error) { return c.Get("http://partner.test") }
		began := time.Now()
		l := limited(t, onePerMinute, middleware.Config{Key: middleware.Host()}, true)
		c := &http.Client{Transport: l.Transport(base)}
		for range 2 {
			if _, err := get(c); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took < time.Minute || took > 61*time.Second {
			t.Errorf("two requests took %s, want one window", took)
		}

		c.Transport = limited(t, oneSlot, middleware.Config{MaxWait: time.Second}, false).Transport(base)
		first, err := get(c)
		if _, second := get(c); err != nil || !errors.Is(second, client.ErrDenied) {
			t.Fatalf("got %v and %v, want the second request denied", err, second)
		}
		_ = first.Body.Close()
		if _, err := get(c); err != nil {
			t.Errorf("after the first body was closed: %v", err)
		}
	})
}

func TestStreamsHoldASlot(t *testing.T) {
	for _, side := range []string{"server", "client"} {
		synctest.Test(t, func(t *testing.T) {
			l := limited(t, oneSlot, middleware.Config{MaxWait: time.Second}, false)
			var service healthv1.HealthClient
			if side == "server" {
				service = healthClient(t, []grpc.ServerOption{grpc.UnaryInterceptor(l.UnaryServerInterceptor()),
					grpc.StreamInterceptor(l.StreamServerInterceptor())})
			} else {
				service = healthClient(t, nil, grpc.WithUnaryInterceptor(l.UnaryClientInterceptor()),
					grpc.WithStreamInterceptor(l.StreamClientInterceptor()))
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stream, err := service.Watch(ctx, &healthv1.HealthCheckRequest{})
			if err == nil {
				_, err = stream.Recv()
			}
			_, during := service.Check(t.Context(), &healthv1.HealthCheckRequest{})
			cancel()
			_, after := service.Check(t.Context(), &healthv1.HealthCheckRequest{})
			if err != nil || status.Code(during) != codes.ResourceExhausted || after != nil {
				t.Errorf("%s: the stream: %v; during it: %v; after it: %v", side, err, during, after)
			}
		})
	}
}
