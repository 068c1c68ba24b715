package middleware_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/middleware"
)

// twoBudgets returns a cluster with 3 requests an hour for each site, and 1 for each user.
func twoBudgets(t *testing.T) *clienttest.Coordinator {
	cluster := clienttest.NewCoordinator(
		budget.Budget{Name: "site", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 3, Per: time.Hour}}},
		budget.Budget{Name: "user", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}})
	t.Cleanup(cluster.Close)
	return cluster
}

// sides send a request with headers through a limiter, and report whether it was admitted.
var sides = map[string]func(*testing.T, *middleware.Limiter, map[string]string) bool{
	"handler": func(_ *testing.T, l *middleware.Limiter, headers map[string]string) bool {
		return admissiontest.Serve(l.Handler(ok), requestWith(headers)).Code == http.StatusOK
	},
	"transport": func(_ *testing.T, l *middleware.Limiter, headers map[string]string) bool {
		base := roundTripper(func(*http.Request) (*http.Response, error) { return &http.Response{}, nil })
		_, err := l.Transport(base).RoundTrip(requestWith(headers))
		return err == nil
	},
	"gRPC server": func(t *testing.T, l *middleware.Limiter, headers map[string]string) bool {
		server := []grpc.ServerOption{grpc.UnaryInterceptor(l.UnaryServerInterceptor())}
		return checkWith(t, healthClient(t, server), headers) == nil
	},
	"gRPC client": func(t *testing.T, l *middleware.Limiter, headers map[string]string) bool {
		service := healthClient(t, nil, grpc.WithUnaryInterceptor(l.UnaryClientInterceptor()))
		return checkWith(t, service, headers) == nil
	},
}

func TestAShadowRuleNeedsNoKeyAndSendsNoHeaders(t *testing.T) {
	cluster := twoBudgets(t)
	cluster.Put(budget.Budget{Name: "trial", Keyed: true, Rules: budget.Rules{Mode: budget.ModeShadow},
		Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}})
	trial := middleware.Config{Budget: "trial", Key: middleware.Header("Api-Key")}
	l := newLimiter(t, cluster.Client(), trial)
	for name, send := range sides {
		if !send(t, l, nil) {
			t.Errorf("%s: a request without a key was rejected", name)
		}
	}
	for range 2 {
		w := admissiontest.Serve(l.Handler(ok), requestWith(map[string]string{"Api-Key": "ann"}))
		if w.Code != http.StatusOK || w.Header().Get("RateLimit") != "" {
			t.Errorf("got %d with %v, want 200 without RateLimit", w.Code, w.Header())
		}
	}
	trial.Rules = []middleware.Rule{{Budget: "user", Key: middleware.Constant("all")}}
	l = newLimiter(t, cluster.Client(), trial)
	for i, want := range []bool{true, false} {
		if got := sides["handler"](t, l, nil); got != want {
			t.Errorf("request %d beside an enforced rule: got %t, want %t", i, got, want)
		}
	}
}

func TestEnforcedParentDecidesWithoutTheKeyOfAShadowChild(t *testing.T) {
	for side, admits := range sides {
		synctest.Test(t, func(t *testing.T) {
			cluster := twoBudgets(t)
			limits := func(n budget.Credits) []budget.Limit {
				return []budget.Limit{{Metric: "requests", Amount: n, Per: time.Hour}}
			}
			cluster.Put(budget.Budget{Name: "parent", Limits: limits(2)})
			cluster.Put(budget.Budget{Name: "trial", Parent: "parent", Keyed: true,
				Rules: budget.Rules{Mode: budget.ModeShadow}, Limits: limits(1)})
			l := newLimiter(t, cluster.Client(),
				middleware.Config{Budget: "trial", Key: middleware.Header("Api-Key")})
			for i, want := range []bool{true, true, false} {
				if got := admits(t, l, nil); got != want {
					t.Errorf("%s, request %d: got %t, want %t", side, i, got, want)
				}
			}
		})
	}
}

func TestPlaceholderHidesNoOtherKeyError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := twoBudgets(t)
		limits := []budget.Limit{{Metric: "requests", Amount: 100, Per: time.Hour}}
		sharing := &budget.Sharing{By: "tenant"}
		cluster.Put(budget.Budget{Name: "parent", Limits: limits, Sharing: sharing})
		cluster.Put(budget.Budget{Name: "trial", Parent: "parent", Keyed: true, Template: "{user}",
			Rules: budget.Rules{Mode: budget.ModeShadow}, Limits: limits})
		keys := map[string]middleware.Key{
			"user": middleware.Header("User"), "tenant": middleware.Header("Tenant")}
		l := newLimiter(t, cluster.Client(), middleware.Config{Budget: "trial", Labels: keys})
		for _, tc := range []struct {
			header http.Header
			want   int
		}{
			{http.Header{"Tenant": {"acme"}}, http.StatusOK},
			{http.Header{"User": {"ann"}}, http.StatusUnauthorized},
			{http.Header{}, http.StatusUnauthorized},
			{http.Header{"Tenant": {"acme"}, "User": {"ann", "ann"}}, http.StatusBadRequest},
			{http.Header{"Tenant": {"acme", "acme"}}, http.StatusBadRequest},
		} {
			r := requestWith(nil)
			r.Header = tc.header
			if got := admissiontest.Serve(l.Handler(ok), r).Code; got != tc.want {
				t.Errorf("headers %v: got %d, want %d", tc.header, got, tc.want)
			}
		}
	})
}

func requestWith(headers map[string]string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, healthv1.Health_Check_FullMethodName, nil)
	for name, value := range headers {
		r.Header.Set(name, value)
	}
	return r
}

func checkWith(t *testing.T, service healthv1.HealthClient, headers map[string]string) error {
	ctx := metadata.NewOutgoingContext(t.Context(), metadata.New(headers))
	_, err := service.Check(ctx, &healthv1.HealthCheckRequest{})
	return err
}

func TestRulesAreAllOrNothing(t *testing.T) {
	for side, admits := range sides {
		synctest.Test(t, func(t *testing.T) {
			l := newLimiter(t, twoBudgets(t).Client(), middleware.Config{
				Budget: "site", Key: middleware.Header("Site"), MaxWait: time.Second,
				Rules: []middleware.Rule{{Budget: "user", Key: middleware.Bearer(), Optional: true}}})
			for i, c := range []struct {
				site, authorization string
				want                bool
			}{
				{"a", "Bearer ann", true},
				{"a", "bearer ann", false}, // the site is not charged
				{"a", "Bearer ann x", false},
				{"", "Bearer bob", false},
				{"a", "", true},
				{"a", "", true},
				{"a", "Bearer bob", false}, // the user is not charged
				{"b", "Bearer bob", true},
			} {
				headers := map[string]string{"site": c.site, "authorization": c.authorization}
				if got := admits(t, l, headers); got != c.want {
					t.Errorf("%s: request %d, %v: admitted is %t", side, i, headers, got)
				}
			}
		})
	}
}

func TestRequestsWithoutALimitPass(t *testing.T) {
	for side, admits := range sides {
		synctest.Test(t, func(t *testing.T) {
			for _, config := range []middleware.Config{
				{Budget: "unknown", Exempt: middleware.Exempt{Paths: []string{"/grpc.health.v1.Health/*"}}},
				{Rules: []middleware.Rule{{Budget: "unknown", Key: middleware.Bearer(), Optional: true}}},
			} {
				if !admits(t, newLimiter(t, twoBudgets(t).Client(), config), nil) {
					t.Errorf("%s: %+v: the request is rejected", side, config)
				}
			}
		})
	}
}

func TestFailOpen(t *testing.T) {
	for side, admits := range sides {
		for _, failOpen := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				cluster := twoBudgets(t)
				l := newLimiter(t, cluster.Client(), middleware.Config{Budget: "site", FailOpen: failOpen,
					Key: middleware.Header("Site"), MaxWait: 5 * time.Minute})
				if !admits(t, l, map[string]string{"site": "warm"}) {
					t.Errorf("%s: the request before the outage is rejected", side)
				}
				cluster.Stop()
				began := time.Now()
				got := admits(t, l, map[string]string{"site": "a"})
				waits := !failOpen && (side == "transport" || side == "gRPC client")
				if took := time.Since(began); got != failOpen || waits != (took > time.Minute) {
					t.Errorf("%s, FailOpen %t: admitted is %t after %s", side, failOpen, got, took)
				}
			})
		}
	}
}

func TestNewNamesTheMistake(t *testing.T) {
	cluster := clienttest.NewCoordinator()
	defer cluster.Close()
	exempt := func(e middleware.Exempt) middleware.Config {
		return middleware.Config{Budget: "a", Exempt: e}
	}
	for want, config := range map[string]middleware.Config{
		"Budget is empty": {Key: middleware.Bearer(), Rules: []middleware.Rule{{Budget: "a"}}},
		"rule 1 of Rules": {Rules: []middleware.Rule{{Budget: "a"}, {Budget: "b", Optional: true}}},
		"17 limits":       {Budget: "a", Rules: slices.Repeat([]middleware.Rule{{Budget: "b"}}, 16)},
		"length is 0":     {Budget: "a", Key: middleware.FirstOf(middleware.ClientNetwork(0, 0))},
		`name is "a=b"`:   {Budget: "a", Key: middleware.Cookie("a=b")},
		"the zero Key":    {Budget: "a", Key: middleware.Hashed(middleware.Key{})},
		`"10.0.0.0/33"`:   exempt(middleware.Exempt{Networks: []string{"10.0.0.0/33"}}),
		`"/static*"`:      exempt(middleware.Exempt{Paths: []string{"/static*"}}),
		`"/a/../b"`:       exempt(middleware.Exempt{Paths: []string{"/a/../b"}}),
		`"options"`:       exempt(middleware.Exempt{Methods: []string{"options"}}),
		"hops is -1":      exempt(middleware.Exempt{TrustedHops: -1}),
	} {
		_, err := middleware.New(cluster.Client(), config)
		if !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// gRPC appends metadata, so stacked interceptors reported both limits, the outer one first.
func TestStackedInterceptorsReportTheTighterLimit(t *testing.T) {
	sendHeader := func(
		ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler,
	) (any, error) {
		if err := errors.Join(grpc.SetSendCompressor(ctx, "identity"),
			grpc.SendHeader(ctx, metadata.Pairs("own", "1"))); err != nil {
			return nil, err
		}
		return next(ctx, request)
	}
	for _, order := range [][2]string{{"site", "user"}, {"user", "site"}} {
		for _, call := range []string{"unary", "early header", "stream"} {
			synctest.Test(t, func(t *testing.T) {
				c := twoBudgets(t).Client()
				var unary []grpc.UnaryServerInterceptor
				var streams []grpc.StreamServerInterceptor
				for _, name := range order {
					l := newLimiter(t, c, middleware.Config{Budget: name, Key: middleware.Constant("a")})
					unary = append(unary, l.UnaryServerInterceptor())
					streams = append(streams, l.StreamServerInterceptor())
				}
				if call == "early header" {
					unary = append(unary, sendHeader)
				}
				service := healthClient(t, []grpc.ServerOption{grpc.ChainUnaryInterceptor(unary...),
					grpc.ChainStreamInterceptor(streams...)})
				for _, want := range []codes.Code{codes.OK, codes.ResourceExhausted} {
					md, err := responseMetadata(t, service, call == "stream")
					if got := md["ratelimit"]; status.Code(err) != want || len(got) != 1 ||
						!strings.HasPrefix(got[0], `"user";r=0`) {
						t.Errorf("%s, %s: got %q, %v; want the user's limit and %s", order, call, got, err, want)
					}
				}
			})
		}
	}
}

func responseMetadata(
	t *testing.T, service healthv1.HealthClient, streaming bool,
) (md metadata.MD, err error) {
	if !streaming {
		_, err = service.Check(t.Context(), &healthv1.HealthCheckRequest{}, grpc.Header(&md))
		return md, err
	}
	stream, err := service.Watch(t.Context(), &healthv1.HealthCheckRequest{})
	if err != nil {
		return nil, err
	}
	md, _ = stream.Header() // Recv returns the error
	_, err = stream.Recv()
	return md, err
}

// A client that fails closed waits for the cluster, even if it has never reached it.
func TestColdStartDuringAnOutage(t *testing.T) {
	const downFor = time.Minute
	for side, admits := range sides {
		for _, rules := range [][]middleware.Rule{nil, {{Budget: "user", Key: middleware.Host()}}} {
			for _, failOpen := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					cluster := twoBudgets(t)
					cluster.Stop()
					defer startAfter(cluster, downFor)()
					l := newLimiter(t, cluster.Client(), middleware.Config{Budget: "site", Rules: rules,
						Key: middleware.Host(), FailOpen: failOpen, MaxWait: 5 * time.Minute})
					began := time.Now()
					got := admits(t, l, nil)
					waits := !failOpen && (side == "transport" || side == "gRPC client")
					if took := time.Since(began); got != (failOpen || waits) || waits != (took >= downFor) {
						t.Errorf("%s, %d further rules, FailOpen %t: admitted is %t after %s",
							side, len(rules), failOpen, got, took)
					}
				})
			}
		}
	}
}

// startAfter starts the cluster after a delay. cancel prevents that or waits for it: Start may
// still be running when the first request is admitted.
func startAfter(cluster *clienttest.Coordinator, delay time.Duration) (cancel func()) {
	started := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(started)
		cluster.Start()
	})
	return func() {
		if !timer.Stop() {
			<-started
		}
	}
}
