package agent

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
)

const (
	overloadBudgets = budgets + `- {name: users, keyed: true, degraded: open,
   limits: [{metric: requests, amount: 1, per: 1h}]}
- {name: plenty, limits: [{metric: requests, amount: 1000000, per: 1h}]}
- {name: trial, keyed: true, mode: shadow, limits: [{metric: requests, amount: 1, per: 1h}]}
- {name: trial-jobs, mode: shadow, limits: [{metric: jobs, kind: slots, amount: 9, per: 1m}]}
`
	overloaded = `"code":"overloaded"`
	waitAPI    = `{"budget": "api", "timeout_ms": 600000}`
)

// startCrowded starts an agent whose only place for a waiter is taken.
func (f *fixture) startCrowded(maxPending int) {
	f.config.Admission.MaxWaiting, f.config.MaxPending = 1, maxPending
	write(f.t, f.config.BudgetFiles[0], strings.Replace(overloadBudgets, "per: 1m", "per: 1h", 1))
	f.withEnvoy()
	f.start()
	f.want(200, "", "/v1/check", `{"budget": "api", "cost": 2}`)
	f.want(200, "", "/v1/check", `{"budget": "trial", "key": "warm"}`)
	f.want(200, "", "/json", checkEnvoy)
	f.want(200, "", "/v1/check", `{"budget": "users", "key": "cy"}`)
	f.want(429, "", "/v1/check", `{"budget": "users", "key": "cy"}`)
	f.want(200, "", "/v1/check", `{"budget": "plenty", "cost": 100}`)
	for range 20 { // the agent then leases ahead
		f.want(200, "", "/v1/check", `{"budget": "plenty"}`)
		sleep(time.Millisecond)
	}
	f.want(200, "", "/v1/reserve", `{"budget": "users", "key": "ann", "id": "durable"}`)
	f.want(429, "", "/v1/check", `{"budget": "users", "key": "ann"}`)
	f.dial("http", fmt.Sprintf("POST /v1/wait HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s",
		len(waitAPI), waitAPI))
	sleep(time.Millisecond)
	f.wantMetric("leased_agent_waiting_requests 1")
}

func TestOnlyRequestsThatWouldBlockAreShed(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.startCrowded(0)
		const newKey = `{"budget": "users", "key": "new"}` // the budget fails open in an outage
		for _, path := range []string{"/v1/check", "/v1/peek", "/v1/status", "/v1/reserve"} {
			f.want(503, overloaded, path, newKey)
		}
		f.want(503, overloaded, "/v1/check-all", `{"checks": [`+newKey+`, {"budget": "plenty"}]}`)
		f.want(200, overloaded, "/v1/batch", `{"checks": [`+newKey+`, {"budget": "plenty"}]}`)
		f.want(503, overloaded, "/v1/auth/users/key=value:new", "")
		f.want(503, overloaded, "/v1/wait", waitAPI)
		r, err := rlsv3.NewRateLimitServiceClient(f.grpc()).ShouldRateLimit(t.Context(),
			envoyRequest("new"))
		if r.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT {
			t.Errorf("Envoy: got %v, %v", r, err)
		}
		f.wantMetric(`leased_agent_requests_total{operation="wait",outcome="overloaded"} 1`)
		if n := strings.Count(f.log.String(), "shedding requests"); n != 1 {
			t.Errorf("got %d warnings, want 1", n)
		}

		f.want(200, "", "/v1/check", `{"budget": "plenty"}`)
		f.want(200, "", "/v1/wait", `{"budget": "plenty", "timeout_ms": 1000}`)
		f.want(200, "", "/v1/reserve", `{"budget": "plenty", "local": true, "id": "mine"}`)
		f.want(429, "", "/v1/check", `{"budget": "users", "key": "ann"}`)
		f.want(200, `"shadowed":true`, "/v1/check", `{"budget": "trial", "key": "new"}`)
		f.want(200, "", "/v1/settle", `{"id": "durable", "used": 1}`)
		f.want(200, "", "/v1/release", `{"id": "local:mine"}`)
		f.want(200, "ok", "/readyz", "")

		sleep(time.Minute) // the denial is known, but too old to be repeated without overload
		f.want(429, "", "/v1/check", `{"budget": "users", "key": "cy"}`)
	})
}

func TestWaitersLeaveRoomForNewKeys(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.startCrowded(1)
		f.want(200, "", "/v1/check", `{"budget": "users", "key": "bob"}`)
		f.want(200, "", "/v1/wait", `{"budget": "users", "key": "dee", "timeout_ms": 1000}`)
		f.want(503, overloaded, "/v1/wait", `{"budget": "users", "key": "dee", "timeout_ms": 1000}`)
		f.want(429, "too_large", "/v1/wait", `{"budget": "api", "cost": 3, "timeout_ms": 1000}`)
		f.want(503, overloaded, "/v1/acquire", `{"budget": "jobs", "hold": true}`)
		f.want(200, `"shadowed":true`, "/v1/acquire", `{"budget": "trial-jobs", "hold": true}`)
		f.want(200, "", "/v1/acquire", `{"budget": "jobs"}`) // the shed request has kept no slot
	})
}

func TestHeldSlotsCountAsWaiters(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.config.Admission.MaxWaiting = 1
		f.start()
		f.want(200, "", "/v1/check", `{"budget": "api", "cost": 2}`)
		ctx, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://http/v1/acquire",
			strings.NewReader(`{"budget": "jobs", "hold": true}`))
		must(t, err)
		_, err = f.transport.RoundTrip(r)
		must(t, err)
		sleep(time.Millisecond)
		f.want(503, overloaded, "/v1/wait", waitAPI)
		disconnect()
		sleep(time.Millisecond)
		f.want(200, "", "/v1/wait", waitAPI)
	})
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const probe = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"
		f.config.MaxConnections = reservedFraction
		f.start()
		for i := range reservedFraction {
			response, err := http.ReadResponse(bufio.NewReader(f.dial("http", probe)), nil)
			must(t, err)
			if isLast := i == reservedFraction-1; response.Close != isLast {
				t.Errorf("connection %d: got Close %t", i, response.Close)
			}
		}
		f.dial("http", "POST /v1/check HTTP/1.1\r\n") // it stays busy
		began := time.Now()
		if f.want(200, "ok", "/livez", ""); time.Since(began) > 2*idleSweepInterval {
			t.Errorf("served after %s", time.Since(began))
		}
	})
}

func TestOnlyHTTPHasFewerConnections(t *testing.T) {
	c := DefaultConfig()
	if grpc, http := c.maxConnections(GRPC), c.maxConnections(HTTP); grpc != 16_384 || http != 3072 {
		t.Errorf("got %d connections for gRPC and %d for HTTP", grpc, http)
	}
}
