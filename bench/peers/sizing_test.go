package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testcluster"
)

// The workload of BenchmarkSizing. bench/table/sizing.md.tmpl describes it to users.
const (
	sizingLength  = 15 * time.Second
	sizingWarmUp  = 2 * time.Second
	sizingUsers   = 100_000
	sizingClients = 10
	sizingPerSec  = 20_000
	// agentPerSec is the share of one of five agents. All five would not fit on two cores.
	agentPerSec = sizingPerSec / 5
	// maxInFlight bounds the unanswered requests. A slow machine then reports a lower rate, which
	// the sizing table marks as a miss.
	maxInFlight = 1024
)

// BenchmarkSizing measures the CPU, memory and disk writes of three node processes and of an agent
// at a fixed request rate, and the memory of a gateway. It needs Linux.
func BenchmarkSizing(b *testing.B) {
	l := allSystems(b)
	for _, limit := range []struct {
		name   string
		policy budget.Budget
	}{
		{"shared", budget.Budget{Name: "api",
			Limits: []budget.Limit{{Metric: "requests", Amount: 1_500_000, Per: time.Minute}}}},
		{"per-user", perUserBudget(budget.KindWindow, userPer)},
	} {
		b.Run("nodes/"+limit.name, func(b *testing.B) {
			cluster := l.cluster(b, leasedWAL, limit.policy)
			reportResources(b, cluster.Process(cluster.Leader()).PID(),
				offeredLoad{sizingPerSec, sizingLength, sizingKey, openClients(b, cluster, limit.policy)})
		})
		b.Run("agent/"+limit.name, func(b *testing.B) {
			pid, decide := startAgent(b, l, limit.policy)
			reportResources(b, pid, offeredLoad{agentPerSec, sizingLength, sizingKey, []decideFunc{decide}})
		})
	}
	b.Run("nodes/aged", func(b *testing.B) { reportAgedNodes(b, l) })
	for _, streams := range []int{1000, 4000} {
		b.Run(fmt.Sprint("gateway/streams=", streams), func(b *testing.B) {
			reportGatewayMemory(b, l, streams)
		})
	}
}

// offeredLoad is requests at a fixed rate, which go to the clients in turn.
type offeredLoad struct {
	perSec  int
	length  time.Duration
	key     func(request int) string
	clients []decideFunc
}

func sizingKey(request int) string { return newUsers.key(int64(request % sizingUsers)) }

func openClients(b *testing.B, cluster *testcluster.Cluster, policy budget.Budget) []decideFunc {
	clients := make([]decideFunc, sizingClients)
	for i := range clients {
		var err error
		if clients[i], err = openLeased(b.Context(), cluster.Client(), policy); err != nil {
			b.Fatal(err)
		}
	}
	return clients
}

// startAgent starts a cluster and an agent, and returns a client of the agent's HTTP API.
func startAgent(b *testing.B, l launcher, policy budget.Budget) (pid int, decide decideFunc) {
	address := testcluster.ReserveAddress(b)
	agent := exec.CommandContext(b.Context(), l.binary, "agent", "--http-listen", address,
		"--endpoints", strings.Join(l.cluster(b, leasedWAL, policy).Endpoints(), ","))
	start(b, agent)
	connections := &http.Transport{MaxIdleConnsPerHost: maxInFlight}
	b.Cleanup(connections.CloseIdleConnections)
	decide = func(ctx context.Context, key string) (bool, error) {
		body := fmt.Sprintf(`{"budget":%q}`, policy.Name)
		if policy.Keyed {
			body = fmt.Sprintf(`{"budget":%q,"key":%q}`, policy.Name, key)
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost,
			"http://"+address+"/v1/check", strings.NewReader(body))
		if err != nil {
			return false, err
		}
		response, err := connections.RoundTrip(request)
		if err != nil {
			return false, err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		return err == nil, err
	}
	eventually(b, "the agent admits a request", func(ctx context.Context) error {
		_, err := decide(ctx, "first")
		return err
	})
	return agent.Process.Pid, decide
}

// reportResources reports the achieved rate, and what one process uses at that rate.
func reportResources(b *testing.B, pid int, load offeredLoad) {
	load.pace(b, sizingWarmUp)
	cpuBefore, writtenBefore := resourceUsage(b, pid)
	requests := 0
	for b.Loop() {
		requests += load.pace(b, load.length)
	}
	cpu, written := resourceUsage(b, pid)
	peak, err := peakMegabytes(pid)
	if err != nil {
		b.Fatal(err)
	}
	seconds := b.Elapsed().Seconds()
	b.ReportMetric(float64(requests)/seconds, "requests/s")
	b.ReportMetric((cpu-cpuBefore)/seconds, "cores")
	b.ReportMetric((written-writtenBefore)/1e6/seconds, "written-MB/s")
	b.ReportMetric(peak, "peak-MB")
	b.ReportMetric(0, "ns/op") // the length of a run is fixed
}

// pace sends the requests that are due every millisecond. It returns their number, and fails
// unless all were admitted.
func (l offeredLoad) pace(b *testing.B, length time.Duration) (sent int) {
	due, errs := make(chan int), make([]error, maxInFlight)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() {
			for n := range due {
				admitted, err := l.clients[n%len(l.clients)](b.Context(), l.key(n))
				if !admitted {
					errs[i] = errors.Join(errRefused, err)
				}
			}
		})
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); time.Since(begin) < length; {
		if sent >= int(time.Since(begin).Seconds()*float64(l.perSec)) {
			<-tick.C
			continue
		}
		due <- sent
		sent++
	}
	close(due)
	callers.Wait()
	for _, err := range errs {
		if err != nil {
			b.Fatal(err)
		}
	}
	return sent
}

// resourceUsage returns the CPU time of a process and the bytes that it has written to storage.
func resourceUsage(b *testing.B, pid int) (cpuSeconds, writtenBytes float64) {
	const userTimeField, ticksPerSec = 11, 100 // see proc_pid_stat(5); counted after the name
	after := func(file, marker string) string {
		data, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
		if err != nil {
			b.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(data), marker)
		return rest
	}
	times := strings.Fields(after("stat", ") "))[userTimeField:]
	var user, system float64
	if _, err := fmt.Sscan(times[0]+" "+times[1]+after("io", "\nwrite_bytes:"),
		&user, &system, &writtenBytes); err != nil {
		b.Fatal(err)
	}
	return (user + system) / ticksPerSec, writtenBytes
}
