package agent

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
)

func envoyRequest(value string) *rlsv3.RateLimitRequest {
	return &rlsv3.RateLimitRequest{Domain: "d", Descriptors: []*ratelimitv3.RateLimitDescriptor{
		{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "k", Value: value}}}}}
}

func TestRoutes(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.start()
		f.want(200, `"remaining":1`, "/v1/check", checkAPI)
		f.want(200, "", "/v1/auth/api", "")
		f.want(429, "", "/v1/check", checkAPI)
		f.want(404, "see /v1/openapi.yaml", "/v1/chek", checkAPI)
		f.want(404, "", "/json", checkEnvoy)
		for _, path := range []string{"/livez", "/readyz", "/healthcheck", "/metrics"} {
			f.want(200, "", "http://metrics"+path, "")
		}
		f.want(404, "", "http://metrics/v1/check", checkAPI)
		f.want(404, "", "http://metrics/v1/auth/api", "")
	})
}

func TestEnvoyMonthIsACalendarMonth(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.config.EnvoyDir = write(t, filepath.Join(t.TempDir(), "d.yaml"),
			strings.Replace(envoyRules, "day", "month", 1))
		f.start()
		f.want(200, `"2678400s"`, "/json", checkEnvoy) // 31 days: a bubble starts on 1 January
	})
}

func TestLivenessDoesNotDependOnTheCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.cluster.Stop()
		f.start()
		health := healthv1.NewHealthClient(f.grpc())
		wantOnlyAlive := func(reason string) {
			t.Helper()
			f.want(503, reason, "/readyz", "")
			f.want(200, "ok", "/livez", "")
			f.want(200, "OK", "/healthcheck", "")
			r, err := health.Check(t.Context(), &healthv1.HealthCheckRequest{Service: envoy.HealthService})
			if r.GetStatus() != healthv1.HealthCheckResponse_SERVING {
				t.Errorf("gRPC health: got %v, %v", r, err)
			}
		}
		wantOnlyAlive("not in the cluster yet")
		f.want(503, "", "/v1/check", checkAPI)
		f.want(503, "", "/json", checkEnvoy)
		sleep(time.Minute)

		f.cluster.Start()
		sleep(10 * time.Second)
		f.want(200, "ok", "/readyz", "")
		f.want(200, "", "/v1/check", checkAPI)
		f.want(200, `"limitRemaining"`, "/json", checkEnvoy)

		f.cluster.Stop()
		sleep(15 * time.Second)
		wantOnlyAlive("has not responded")
		f.cluster.Start()
	})
}

// putAccess enables access control. Each client's token is its name.
func (f *fixture) putAccess(clients ...access.Client) {
	f.t.Helper()
	policy := admin.Access{Clients: append(clients, access.Client{Name: "ops", Operate: true})}
	for i, c := range policy.Clients {
		policy.Clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
	}
	ops := f.cluster.Client(client.WithToken("ops"), client.TokenInPlainText()).Admin()
	current, err := ops.GetAccess(f.t.Context())
	must(f.t, err)
	policy.Revision = current.Revision
	_, err = ops.PutAccess(f.t.Context(), policy, false)
	must(f.t, err)
}

func TestCallerTokens(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		web := access.Client{Name: "web", Lease: []access.Scope{{Budget: "*"}}}
		other := access.Client{Name: "other", Lease: []access.Scope{{Budget: "jobs"}}}
		f.putAccess(web, other)
		f.options = []client.Option{client.WithToken("ops"), client.TokenInPlainText()}
		f.withEnvoy()
		f.start()
		service := rlsv3.NewRateLimitServiceClient(f.grpc())
		want := func(token string, httpStatus int) {
			t.Helper()
			f.want(httpStatus, "", "/v1/check", checkAPI, "Authorization", "Bearer "+token)
			if httpStatus == 200 {
				f.want(200, "", "/v1/auth/api", "", "X-Leased-Token", token)
			} else { // the token is the proxy's, so the end user is not at fault
				f.want(500, "", "/v1/auth/api", "", "X-Leased-Token", token)
			}
			f.want(httpStatus, "", "/json", checkEnvoy, "X-Leased-Token", token)
			ctx := metadata.AppendToOutgoingContext(t.Context(), "x-leased-token", token)
			// Envoy would admit the request after an error.
			response, err := service.ShouldRateLimit(ctx, envoyRequest("v"))
			if allowed := response.GetOverallCode() == rlsv3.RateLimitResponse_OK; err != nil ||
				allowed != (httpStatus == 200) {
				t.Errorf("token %q: got %v, %v", token, response, err)
			}
		}
		want("", 401)
		want("unknown", 401)
		want("other", 403)
		want("web", 200) // it takes the whole budget, so the others were not charged
		f.want(200, "ok", "/readyz", "")
		f.putAccess(other)
		sleep(authz.PolicyInterval + time.Second)
		want("web", 401)
		f.wantMetric(`leased_agent_envoy_misconfigured_total{code="Unauthenticated"} 6`)
		if log := f.log.String(); strings.Count(log, "respond with OVER_LIMIT") != 1 {
			t.Errorf("want the cause in the log once, got\n%s", log)
		}
	})
}

// The agent reported these errors as 503 "unavailable", on which callers fail open.
func TestTheAgentsOwnAccessErrorsAreNoOutage(t *testing.T) {
	const inline = `{"budget": "login", "limit": {"amount": 9, "per": "1h"}}`
	inBubble(t, func(t *testing.T, f *fixture) {
		all := []access.Scope{{Budget: "*"}}
		agent := access.Client{Name: "agent", Lease: all}
		web := access.Client{Name: "web", Operate: true}
		f.putAccess(agent, web)
		f.config.BudgetFiles = nil
		f.options = []client.Option{client.WithToken("agent"), client.TokenInPlainText()}
		f.start()
		check := func(status int, part string) {
			t.Helper()
			f.want(status, part, "/v1/check", inline, "Authorization", "Bearer web")
		}
		check(403, "the agent cannot create budget")
		f.want(200, "warning: the agent lacks a permission", "/readyz", "")

		agent.Operate = true
		f.putAccess(agent, web)
		sleep(authz.PolicyInterval)
		check(200, "")
		if _, text := f.send("/readyz", ""); text != "ok\n" {
			t.Errorf("got %q after the permission was granted, want ok", text)
		}

		f.putAccess(web)
		sleep(authz.PolicyInterval + time.Second)
		check(403, "the agent's own credentials")
		f.want(500, "forbidden", "/v1/auth/api", "", "X-Leased-Token", "web")
		f.want(503, "the token is not known", "/readyz", "")

		f.putAccess(agent, web)
		sleep(authz.PolicyInterval + time.Second)
		f.want(200, "ok", "/readyz", "")
		check(200, "")
	})
}

// These were gRPC errors, after which Envoy admits a request by default.
func TestEnvoyRulesRejectWhileTheAgentIsForbidden(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		web := access.Client{Name: "web", Operate: true}
		f.putAccess(access.Client{Name: "agent", Operate: true}, web)
		f.options = []client.Option{client.WithToken("agent"), client.TokenInPlainText()}
		f.config.EnvoyDir = write(t, filepath.Join(t.TempDir(), "d.yaml"), `domain: d
descriptors:
  - {key: k, rate_limit: &limit {unit: day, requests_per_unit: 9}}
  - {key: k, value: trial, shadow_mode: true, rate_limit: *limit}`)
		var log bytes.Buffer
		f.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		f.start()
		service := rlsv3.NewRateLimitServiceClient(f.grpc())
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-leased-token", "web")
		noPermission := access.Client{Name: "agent", Read: []access.Scope{{Budget: "*"}}}
		for _, clients := range [][]access.Client{{web, noPermission}, {web}} {
			f.putAccess(clients...)
			sleep(time.Minute)
			for value, want := range map[string]string{"a": "OVER_LIMIT", "b": "OVER_LIMIT", "trial": "OK"} {
				r, err := service.ShouldRateLimit(ctx, envoyRequest(value))
				if r.GetOverallCode().String() != want {
					t.Errorf("%d clients, value %s: got %v, %v, want %s", len(clients), value, r, err, want)
				}
			}
		}
		synctest.Wait()
		if n := strings.Count(log.String(), "respond with OVER_LIMIT"); n != 2 {
			t.Errorf("got %d records, want one for each cause:\n%s", n, &log)
		}
	})
}

func TestShadowModeAdmitsRequestsWithoutAKey(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const limits = "limits: [{metric: requests, amount: 2, per: 1h}]}\n"
		write(t, f.config.BudgetFiles[0], "budgets:\n- {name: trial, keyed: true, mode: shadow, "+limits+
			"- {name: teams, key: '{org}/{team}', mode: shadow, "+limits+
			"- {name: users, keyed: true, "+limits+"- {name: api, "+limits)
		f.start()
		for _, account := range []string{`"budget": "trial"`, `"budget": "teams", "key": "ann"`,
			`"budget": "teams", "labels": {"org": "acme"}`, `"budget": "trial", "labels": {"": ""}`} {
			for _, path := range []string{"/v1/check", "/v1/reserve", "/v1/acquire"} {
				f.want(200, `"shadowed":true`, path, "{"+account+"}")
			}
		}
		f.want(400, "", "/v1/check", `{"budget": "users"}`)
		f.want(400, "ttl", "/v1/reserve", `{"budget": "trial", "key": "ann", "ttl_ms": 1}`)
		f.want(200, "", "/v1/auth/trial/key=bearer", "")
		f.want(200, "", "/v1/auth/trial/key=header:X-Key", "", "X_Key", "alias")
		f.want(401, "no_key", "/v1/auth/trial/key=bearer/+/users/key=bearer", "")
		f.want(200, "", "/v1/auth/trial/key=bearer/+/api", "")
		for _, status := range []int{200, 429} { // the enforced limit is still charged
			f.want(status, "", "/v1/auth/teams/org=value:acme/+/api", "")
		}
	})
}

// A label that only a shadow child needs was required, although its enforced parent could decide.
func TestEnforcedParentDecidesWithoutTheLabelOfAShadowChild(t *testing.T) {
	const file = `budgets:
- {name: site, limits: [{metric: requests, amount: 3, per: 1h}]}
- {name: orgs, key: '{org}', limits: [{metric: requests, amount: 3, per: 1h}]}
- {name: users, keyed: true, parent: site, mode: shadow,
   limits: [{metric: requests, amount: 1, per: 1h}]}
- {name: teams, key: '{org}/{team}', parent: orgs, mode: shadow,
   limits: [{metric: requests, amount: 1, per: 1h}]}
`
	requests := [][]string{ // the path, the body and headers
		{"/v1/auth/users/key=bearer", ""},
		{"/v1/auth/teams/org=header:X-Org/team=header:X-Team", "", "X-Org", "acme"},
	}
	for _, account := range []string{`"budget": "users"`, `"budget": "users", "key": ""`,
		`"budget": "teams", "labels": {"org": "acme"}`,
		`"budget": "teams", "labels": {"org": "acme", "team": ""}`} {
		requests = append(requests, []string{"/v1/check", "{" + account + "}"},
			[]string{"/v1/check-all", `{"checks": [{` + account + `}, {"budget": "orgs", "labels": ` +
				`{"org": "b"}, "cost": 0}]}`},
			[]string{"/v1/wait", "{" + account + `, "timeout_ms": 10}`},
			[]string{"/v1/reserve", "{" + account + "}"},
			[]string{"/v1/reserve", "{" + account + `, "cost": {"requests": 1}}`},
			[]string{"/v1/reserve", "{" + account + `, "local": true}`})
	}
	inAgent := func(play func(*fixture)) {
		inBubble(t, func(t *testing.T, f *fixture) {
			write(t, f.config.BudgetFiles[0], file)
			f.start()
			play(f)
		})
	}
	for _, r := range requests {
		inAgent(func(f *fixture) {
			for _, status := range []int{200, 200, 200, 429} {
				f.want(status, "", r[0], r[1], r[2:]...)
			}
		})
	}
	inAgent(func(f *fixture) {
		const auth = "/v1/auth/teams/org=header:X-Org/team=header:X-Team"
		f.want(200, `"remaining":3`, "/v1/peek", `{"budget": "users"}`)
		f.want(200, `"remaining":2`, "/v1/reserve", `{"budget": "users", "cost": {"requests": 1}}`)
		f.want(400, "", "/v1/reset", `{"budget": "users"}`)
		f.want(400, "labels.org", "/v1/check", `{"budget": "teams", "labels": {"team": "red"}}`)
		f.want(401, "no_key", auth, "", "X-Team", "red")
		f.want(400, "", auth, "", "X-Org", "acme", "X_Org", "alias")
		// Only an absent label gets the placeholder, or a blocked caller could evade its block.
		f.want(400, "X-Key", "/v1/auth/users/key=header:X-Key", "", "X-Key", "ann", "X_Key", "alias")
		f.want(400, "", "/v1/check", `{"budget": "users", "key": "ann\n"}`)
		f.want(401, "no_key", "/v1/auth/users/key=bearer/tenant=header:X-Tenant", "")
	})
}

func TestStartFailsWithoutThePermissionToWriteBudgets(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.putAccess(access.Client{Name: "agent", Lease: []access.Scope{{Budget: "*"}}})
		f.options = []client.Option{client.WithToken("agent"), client.TokenInPlainText()}
		if err := f.tryStart(); !errors.Is(err, client.ErrNotAllowed) {
			t.Errorf("got %v, want %v", err, client.ErrNotAllowed)
		}
	})
}

// A waiter was once cancelled after 2 s, whatever the stop timeout: too early for a long timeout,
// and too late to get a response for a short one.
func TestShutdownWithAWaiterAndAHeldSlot(t *testing.T) {
	for timeout, want := range map[time.Duration]int{
		time.Second: 503, 3 * time.Second: 503, 30 * time.Second: 200,
	} {
		inBubble(t, func(t *testing.T, f *fixture) {
			f.daemon.DrainDelay, f.daemon.DrainTimeout = time.Second, timeout
			write(t, f.config.BudgetFiles[0], strings.Replace(budgets, "per: 1m", "per: 10s", 1))
			f.start()
			f.want(200, "", "/v1/acquire", `{"budget": "jobs", "ttl_ms": 60000}`)
			f.want(200, "", "/v1/check", `{"budget": "api", "cost": 2}`)
			var tasks sync.WaitGroup
			tasks.Go(func() {
				f.want(want, "", "/v1/wait", `{"budget": "api", "cost": 2, "timeout_ms": 60000}`)
			})
			sleep(time.Second)
			f.wantMetric("leased_agent_waiting_requests 1")

			began := time.Now()
			tasks.Go(f.stop)
			sleep(time.Millisecond)
			f.want(503, "shutting down", "/readyz", "")
			f.want(500, "", "/healthcheck", "")
			f.want(200, "ok", "/livez", "")
			tasks.Wait()
			if took := time.Since(began); took > time.Second+timeout {
				t.Errorf("the shutdown took %s with a timeout of %s", took, timeout)
			}

			// The slot's holder may still be working, so the slot is free only once it has expired.
			f.config.BudgetFiles = nil
			f.start()
			f.want(429, "", "/v1/acquire", `{"budget": "jobs"}`)
			sleep(2 * time.Minute)
			f.want(200, "", "/v1/acquire", `{"budget": "jobs"}`)
		})
	}
}

// A gRPC connection without a handshake once delayed the shutdown by readTimeout.
func TestShutdownWithSilentConnections(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.start()
		f.dial("grpc", "")
		f.dial("http", "")
		watch, err := healthv1.NewHealthClient(f.grpc()).Watch(t.Context(),
			&healthv1.HealthCheckRequest{})
		must(t, err)
		_, err = watch.Recv()
		must(t, err)
		began := time.Now()
		if f.stop(); time.Since(began) > f.daemon.DrainTimeout {
			t.Errorf("the shutdown took %s", time.Since(began))
		}
	})
}

func TestOversizedRequests(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.start()
		large := strings.Repeat("x", maxMessageBytes+1)
		f.want(413, "at most", "/v1/check", large)
		f.want(413, "at most", "/json", large)
		f.want(431, "", "/v1/check", checkAPI, "Cookie", large)
		_, err := rlsv3.NewRateLimitServiceClient(f.grpc()).ShouldRateLimit(t.Context(),
			envoyRequest(strings.Repeat("x", maxEnvoyMessageBytes)))
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("gRPC: got %v", err)
		}
		f.want(200, `"remaining":1`, "/v1/check", checkAPI)
		sleep(time.Second) // net/http lingers before it closes a connection with unread data
	})
}

// The agent once closed the connection while the client was still sending, so that the client got a
// write error instead of the response.
func TestRejectionReachesAClientThatIsStillSending(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.start()
		body := strings.Repeat("x", 2<<20) // more than the connection buffers
		for path, want := range map[string]string{"/v1/check": "413", "/json": "413", "/v1/x": "404"} {
			got, err := io.ReadAll(f.dial("http", "POST "+path+" HTTP/1.1\r\nHost: a\r\n"+
				"Connection: close\r\nContent-Length: 2097152\r\n\r\n"+body))
			if err != nil || !strings.HasPrefix(string(got), "HTTP/1.1 "+want) {
				t.Errorf("%s: got %q, %v, want %s", path, got, err, want)
			}
		}
	})
}

func TestSlowRequests(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.start()
		const head = "POST /v1/check HTTP/1.1\r\nHost: a\r\n"
		for _, c := range []struct{ listener, sent, want string }{
			{"http", "", ""}, {"grpc", "", ""}, {"http", head, ""},
			{"http", head + "Content-Length: 9\r\n\r\n{", "HTTP/1.1 4"},
		} {
			began := time.Now()
			got, err := io.ReadAll(f.dial(c.listener, c.sent))
			if took := time.Since(began); err != nil || took > readTimeout+time.Second ||
				!strings.HasPrefix(string(got), c.want) {
				t.Errorf("%+v: got %q, %v after %s", c, got, err, took)
			}
		}
		// A request that waits for credits outlasts the read and write timeouts.
		f.want(200, "", "/v1/check", `{"budget": "api", "cost": 2}`)
		f.want(200, "", "/v1/wait", `{"budget": "api", "cost": 2, "timeout_ms": 120000}`)
	})
}

func TestConnectionsAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.config.MaxConnections = 1
		f.start()
		f.dial("http", "")
		f.want(200, "ok", "http://metrics/livez", "")
		began := time.Now()
		if f.want(200, "ok", "/livez", ""); time.Since(began) != readTimeout {
			t.Errorf("served after %s, want once the first connection has timed out", time.Since(began))
		}
	})
}

func TestMetrics(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.withEnvoy()
		f.start()
		f.want(200, "", "/json", checkEnvoy)
		f.want(200, "", "/v1/check", checkAPI)
		f.want(404, "", "/v1/check", `{"budget": "from-a-request"}`)
		f.wantMetric(`leased_agent_requests_total{operation="check",outcome="allowed"} 1`)
		_, text := f.send("/metrics", "")
		if strings.Contains(text, "from-a-request") {
			t.Error("a request has chosen a label")
		}
		problems, err := promlint.New(strings.NewReader(text)).Lint()
		must(t, err)
		for _, p := range problems {
			// These counters keep the names that envoyproxy/ratelimit gives them.
			if !strings.HasPrefix(p.Metric, "ratelimit_service_") || !strings.Contains(p.Text, "_total") {
				t.Errorf("%s: %s", p.Metric, p.Text)
			}
		}
	})
}
