//go:build integration

package frontends

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/test/testcluster"
)

const (
	// sidecarMB is the memory limit of deploy/sidecar.yaml, rounded down.
	sidecarMB = 256
	// floodCallers each keep one request in flight, during floodProbes probes a second apart.
	floodCallers, floodProbes = 20_000, 10
	// floodSockets bounds the connections of the callers, for the usual limit of 20,000 open files.
	floodSockets = 19_500
)

const floodBudgets = `budgets:
- {name: b, keyed: true, limits: [{metric: requests, amount: 1000, per: 1h}]}
- {name: spent, limits: [{metric: requests, amount: 1, per: 24h}]}
- {name: scarce, keyed: true, limits: [{metric: requests, amount: 1, per: 24h}]}
- {name: jobs, keyed: true, limits: [{metric: jobs, kind: slots, amount: 1, per: 1m}]}
`

// A flooder sends the requests of one caller until ctx ends, or until one of them is shed.
type flooder func(ctx context.Context, caller int)

// httpFlooder posts a body, in which KEY is the caller and NEW a new key, over its own connection.
func httpFlooder(a *agentProcess, path, body string) flooder {
	var next atomic.Int64
	return func(ctx context.Context, caller int) {
		if caller >= floodSockets {
			return
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.http)
		if err != nil {
			return
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		for responses := bufio.NewReaderSize(conn, 512); ; {
			text := strings.NewReplacer("KEY", strconv.Itoa(caller),
				"NEW", strconv.FormatInt(next.Add(1), 10)).Replace(body)
			fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s",
				path, len(text), text)
			response, err := http.ReadResponse(responses, nil)
			if err != nil {
				return
			}
			if _, _ = io.Copy(io.Discard, response.Body); response.StatusCode != http.StatusOK {
				<-ctx.Done() // the connection stays open, as in a client's pool
			}
		}
	}
}

// grpcFlooder sends new keys, over as few connections as have enough streams.
func grpcFlooder(b *testing.B, a *agentProcess) flooder {
	var services []rlsv3.RateLimitServiceClient
	for range floodCallers / 250 {
		conn, err := grpc.NewClient(a.grpc, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = conn.Close() })
		services = append(services, rlsv3.NewRateLimitServiceClient(conn))
	}
	var next atomic.Int64
	return func(ctx context.Context, caller int) {
		for range 3 {
			_, _ = services[caller%len(services)].ShouldRateLimit(ctx,
				envoyRequest("k", strconv.FormatInt(next.Add(1), 10)))
		}
	}
}

// BenchmarkOverload measures the peak memory of an agent with default flags and 20,000 callers, and
// the slowest probe or local decision on a new connection meanwhile. It fails above the limit of
// the sidecar manifest.
func BenchmarkOverload(b *testing.B) {
	for _, c := range []struct {
		name, path, body string // without a path, the requests are Envoy's
		stalled          bool
	}{
		{"checks", "/v1/check", `{"budget":"b","key":"NEW"}`, true},
		{"waits", "/v1/wait", `{"budget":"scarce","key":"KEY","timeout_ms":60000}`, false},
		{"stalled-waits", "/v1/wait", `{"budget":"b","key":"NEW","timeout_ms":60000}`, true},
		{"held-slots", "/v1/acquire", `{"budget":"jobs","key":"KEY","hold":true}`, false},
		{"envoy", "", "", true},
	} {
		b.Run(c.name, func(b *testing.B) {
			cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 1})
			dir := b.TempDir()
			writeFile(b, dir, "d.yaml",
				"domain: d\ndescriptors: [{key: k, rate_limit: {unit: hour, requests_per_unit: 1000}}]")
			a := startAgent(b, nil, endpoints(cluster), "--envoy-config", dir,
				"-f", writeFile(b, b.TempDir(), "b.yaml", floodBudgets))
			overGRPC(a, "warm")
			overHTTP(a, "warm")
			for range 2 { // the agent then knows the denial, which unlike credits outlasts a stall
				send(http.MethodPost, "http://"+a.http+"/v1/check", `{"budget":"spent"}`)
			}
			each := httpFlooder(a, c.path, c.body)
			if c.path == "" {
				each = grpcFlooder(b, a)
			}
			if node := cluster.Process(cluster.Running()[0]).PID(); c.stalled {
				_ = syscall.Kill(node, syscall.SIGSTOP)
				defer syscall.Kill(node, syscall.SIGCONT) //nolint:errcheck // the node is stopped next
			}
			for b.Loop() {
				b.ReportMetric(flood(b, a, each).Seconds(), "slowest-probe-s")
			}
			peak := a.peakMB(b)
			if b.ReportMetric(peak, "MB"); peak > sidecarMB {
				b.Errorf("the agent took %.0f MB, must take at most %d", peak, sidecarMB)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// flood runs the callers, and returns how long the slowest probe or local decision took.
func flood(b *testing.B, a *agentProcess, each flooder) (slowest time.Duration) {
	ctx, cancel := context.WithCancel(b.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for caller := range floodCallers {
		all.Go(func() { each(ctx, caller) })
	}
	for range floodProbes {
		<-time.After(time.Second)
		httpClient.CloseIdleConnections()
		began := time.Now()
		probe := get("http://"+a.http+"/livez", "Connection", "close")
		slowest, began = max(slowest, time.Since(began)), time.Now()
		local := send(http.MethodPost, "http://"+a.http+"/v1/check", `{"budget":"spent"}`)
		slowest = max(slowest, time.Since(began))
		if probe.StatusCode != http.StatusOK || local.StatusCode != http.StatusTooManyRequests {
			b.Errorf("the probe got %q, and the local decision %q", probe.Status, local.Status)
		}
	}
	return slowest
}

// BenchmarkManyRules measures the peak memory of an agent that uses 5,000 Envoy rules in turn, with
// a new key in every request.
func BenchmarkManyRules(b *testing.B) {
	const rules = 5000
	cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 1})
	text, dir := []string{"domain: d\ndescriptors:"}, b.TempDir()
	for i := range rules {
		text = append(text, fmt.Sprintf("- {key: k%d, rate_limit: {unit: day, requests_per_unit: 9}}", i))
	}
	writeFile(b, dir, "d.yaml", strings.Join(text, "\n"))
	a := startAgent(b, nil, endpoints(cluster), "--envoy-config", dir)
	service := rlsv3.NewRateLimitServiceClient(a.conn)
	var next atomic.Int64
	for b.Loop() {
		for next.Load() < 10*rules && !b.Failed() {
			saturate(b, round, func() bool {
				n := next.Add(1)
				r, _ := service.ShouldRateLimit(b.Context(),
					envoyRequest(fmt.Sprint("k", n%rules), fmt.Sprint(n)))
				return r.GetOverallCode() == rlsv3.RateLimitResponse_OK
			})
		}
	}
	b.ReportMetric(a.peakMB(b), "MB")
	b.ReportMetric(0, "ns/op")
}
