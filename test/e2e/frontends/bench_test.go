//go:build integration

package frontends

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	emptyEnv = "LEASED_TEST_EMPTY_HANDLER"
	callers  = 64
	// The agent and the empty handler take turns, so that both see the same machine.
	rounds, round = 5, 1500 * time.Millisecond
)

func TestMain(m *testing.M) {
	if os.Getenv(emptyEnv) != "" {
		serveEmpty()
	}
	m.Run()
}

type emptyService struct {
	rlsv3.UnimplementedRateLimitServiceServer
}

func (emptyService) ShouldRateLimit(
	context.Context, *rlsv3.RateLimitRequest,
) (*rlsv3.RateLimitResponse, error) {
	return &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK}, nil
}

// serveEmpty is the baseline: the agent's servers with handlers that do nothing.
func serveEmpty() {
	web, _ := net.Listen("tcp", "127.0.0.1:0")
	rpc, _ := net.Listen("tcp", "127.0.0.1:0")
	fmt.Printf("http %s, grpc %s,\n", web.Addr(), rpc.Addr())
	//nolint:errcheck // the process is killed
	go http.Serve(web, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, "{}")
	}))
	server := grpc.NewServer(agent.GRPCOptions(0)...)
	rlsv3.RegisterRateLimitServiceServer(server, emptyService{})
	panic(server.Serve(rpc))
}

// startBench starts three nodes, an agent whose limits are too large to exhaust, and the baseline.
// nodes are process ids.
func startBench(b *testing.B) (ours, empty *agentProcess, nodes []int) {
	cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3})
	dir := b.TempDir()
	writeFile(b, dir, "d.yaml",
		"domain: d\ndescriptors: [{key: k, rate_limit: {unit: hour, requests_per_unit: 1000000000}}]")
	budgets := writeFile(b, b.TempDir(), "b.yaml",
		"budgets: [{name: b, keyed: true, limits: [{metric: requests, amount: 1000000000, per: 1h}]}]")
	ours = startAgent(b, nil, endpoints(cluster), "--envoy-config", dir, "-f", budgets)
	p, stdout := start(b, []string{emptyEnv + "=1"}, os.Args[0])
	for _, id := range cluster.Running() {
		nodes = append(nodes, cluster.Process(id).PID())
	}
	return ours, awaitAgent(b, p, stdout), nodes
}

type protocol func(a *agentProcess, key string) bool

func overGRPC(a *agentProcess, key string) bool {
	service := rlsv3.NewRateLimitServiceClient(a.conn)
	r, _ := service.ShouldRateLimit(context.Background(), envoyRequest("k", key))
	return r.GetOverallCode() == rlsv3.RateLimitResponse_OK
}

func overHTTP(a *agentProcess, key string) bool {
	body := `{"budget":"b","key":"` + key + `"}`
	return send(http.MethodPost, "http://"+a.http+"/v1/check", body).StatusCode == http.StatusOK
}

// saturate returns the decisions per second of callers that do not pause.
func saturate(b *testing.B, length time.Duration, request func() bool) float64 {
	var count atomic.Int64
	var all sync.WaitGroup
	began := time.Now()
	for range callers {
		all.Go(func() {
			for ; time.Since(began) < length; count.Add(1) {
				if !request() {
					b.Error("a request was not allowed")
					return
				}
			}
		})
	}
	all.Wait()
	return float64(count.Load()) / time.Since(began).Seconds()
}

// cpuTime returns the CPU time that some processes have used so far. It needs Linux.
func cpuTime(b *testing.B, pids ...int) (used time.Duration) {
	const tick, utime = 10 * time.Millisecond, 11 // the field's index after the name; stime follows
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			b.Fatal(err)
		}
		for _, field := range bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])[utime : utime+2] {
			ticks, _ := strconv.Atoi(string(field))
			used += time.Duration(ticks) * tick
		}
	}
	return used
}

// window is one measurement: decisions per second, and microseconds of CPU time per decision.
type window struct{ rate, callersCPU, serverCPU, nodesCPU float64 }

// measure saturates a server for one round.
func measure(b *testing.B, server *agentProcess, nodes []int, request func() bool) window {
	groups := [...][]int{{os.Getpid()}, {server.cmd.Process.Pid}, nodes}
	var cpu [len(groups)]float64
	for i, pids := range groups {
		cpu[i] = -float64(cpuTime(b, pids...).Microseconds())
	}
	began := time.Now()
	rate := saturate(b, round, request)
	decisions := rate * time.Since(began).Seconds()
	for i, pids := range groups {
		cpu[i] = (cpu[i] + float64(cpuTime(b, pids...).Microseconds())) / decisions
	}
	return window{rate, cpu[0], cpu[1], cpu[2]}
}

// p99 sends requests at a fixed rate, and measures each from the time at which it was due.
func p99(b *testing.B, rate float64, request func() bool) time.Duration {
	took := make([]time.Duration, int(rate*round.Seconds()))
	var all sync.WaitGroup
	began := time.Now()
	for i := range took {
		due := began.Add(time.Duration(float64(i) / rate * float64(time.Second)))
		if wait := time.Until(due); wait > 0 {
			<-time.After(wait)
		}
		all.Go(func() {
			if !request() {
				b.Error("a request was not allowed")
			}
			took[i] = time.Since(due)
		})
	}
	all.Wait()
	slices.Sort(took)
	return took[len(took)*99/100]
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

// BenchmarkAgent measures an agent on three durable nodes beside an empty handler. With new keys,
// it also measures the latency at half of its highest rate. Each figure is the median of several
// windows, so that one pause does not set it.
func BenchmarkAgent(b *testing.B) {
	ours, empty, nodes := startBench(b)
	var next atomic.Int64
	for _, c := range []struct {
		name string
		over protocol
		keys int64 // 0: every key is new
	}{
		{"envoy/hot", overGRPC, 100}, {"http/hot", overHTTP, 100},
		{"envoy/new", overGRPC, 0}, {"http/new", overHTTP, 0},
	} {
		to := func(a *agentProcess) func() bool {
			return func() bool {
				key := next.Add(1)
				if c.keys > 0 {
					key %= c.keys
				}
				return c.over(a, strconv.FormatInt(key, 10))
			}
		}
		b.Run(c.name, func(b *testing.B) {
			saturate(b, round/2, to(ours))
			saturate(b, round/2, to(empty))
			figures := map[string][]float64{} // by unit
			add := func(unit string, x float64) { figures[unit] = append(figures[unit], x) }
			for b.Loop() {
				for range rounds {
					floor, w := measure(b, empty, nil, to(empty)), measure(b, ours, nodes, to(ours))
					add("decisions/s", w.rate)
					add("empty/s", floor.rate)
					add("times-empty", w.rate/floor.rate)
					add("callers-cpu-µs", w.callersCPU)
					add("agent-cpu-µs", w.serverCPU)
					add("nodes-cpu-µs", w.nodesCPU)
					add("empty-cpu-µs", floor.serverCPU)
				}
			}
			for i := 0; i < rounds && c.keys == 0; i++ {
				add("p99-ms", p99(b, median(figures["decisions/s"])/2, to(ours)).Seconds()*1000)
			}
			for unit, all := range figures {
				b.ReportMetric(median(all), unit)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkAgentMemory measures the peak memory of an agent with 100,000 active keys.
func BenchmarkAgentMemory(b *testing.B) {
	const keys = 100_000
	ours, _, _ := startBench(b)
	var next atomic.Int64
	for b.Loop() {
		for next.Load() < 2*keys {
			saturate(b, round, func() bool {
				return overGRPC(ours, strconv.FormatInt(next.Add(1)%keys, 10))
			})
		}
	}
	b.ReportMetric(ours.peakMB(b), "MB")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkIdleConnections measures the peak memory of an agent with 10,000 idle connections, each
// of which has made one request.
func BenchmarkIdleConnections(b *testing.B) {
	for name, greeting := range map[string]string{
		"http": "GET /livez HTTP/1.1\r\nHost: agent\r\n\r\n",
		// The connection preface and an empty SETTINGS frame.
		"grpc": "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00",
	} {
		b.Run(name, func(b *testing.B) {
			a := startAgent(b, nil, "--data-dir", b.TempDir())
			address := map[string]string{"http": a.http, "grpc": a.grpc}[name]
			for b.Loop() {
				for range 10_000 {
					conn, err := net.Dial("tcp", address)
					if err == nil {
						b.Cleanup(func() { _ = conn.Close() })
						_, _ = io.WriteString(conn, greeting)
						_, err = conn.Read(make([]byte, 512))
					}
					if err != nil {
						b.Fatal(err)
					}
				}
			}
			if get("http://"+a.http+"/readyz").StatusCode != http.StatusOK {
				b.Error("the agent serves no further connection")
			}
			b.ReportMetric(a.peakMB(b), "MB")
			b.ReportMetric(0, "ns/op")
		})
	}
}
