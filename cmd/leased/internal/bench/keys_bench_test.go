package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

var keyCount = flag.Int("keys", 1_000_000, "the number of keys in the benchmarks")

const (
	keyProcesses = 20
	// keyCallers is the number of concurrent callers in each process.
	keyCallers = 64
	// keyTimeout bounds one decision.
	keyTimeout = 30 * time.Second
)

// BenchmarkMillionKeys makes one request for each key, spread over 20 processes, on three node
// processes. The window is so long that the nodes keep every account. It fails if a request is
// rejected, and reports the peak resident memory of each node (Linux only) and the most sessions.
func BenchmarkMillionKeys(b *testing.B) {
	for b.Loop() {
		cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3})
		cluster.Put(budget.Budget{Name: "users", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 100, Per: time.Hour}}})
		began, done := time.Now(), make(chan error, keyProcesses)
		for i := range keyProcesses {
			cmd := exec.CommandContext(b.Context(), os.Args[0], "keys",
				strings.Join(cluster.Endpoints(), ","), strconv.Itoa(i), strconv.Itoa(*keyCount))
			cmd.Env, cmd.Stderr = append(os.Environ(), "GOMAXPROCS=1"), os.Stderr
			go func() { done <- cmd.Run() }()
		}
		sessions := mostSessions(b, cluster, done)
		b.ReportMetric(float64(*keyCount)/time.Since(began).Seconds(), "keys/s")
		for _, id := range cluster.Running() {
			b.ReportMetric(float64(sessions[id]), id+"-sessions")
			b.ReportMetric(peakMemory(b, cluster.Process(id).PID())/1e6, id+"-peak-MB")
		}
		cluster.Close()
	}
	b.ReportMetric(0, "ns/op") // it includes the start of the cluster
}

// mostSessions polls the nodes until all processes are done, and returns each node's maximum.
func mostSessions(b *testing.B, cluster *testcluster.Cluster, done <-chan error) map[string]uint64 {
	most, operator := map[string]uint64{}, cluster.Admin()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for running := keyProcesses; running > 0; {
		select {
		case err := <-done:
			if running--; err != nil {
				b.Errorf("a process has failed: %v", err)
			}
		case <-tick.C:
			for _, id := range cluster.Running() {
				if status, err := operator.Status(b.Context(), cluster.Endpoint(id)); err == nil {
					most[id] = max(most[id], status.Sessions)
				}
			}
		}
	}
	return most
}

// peakMemory returns the largest resident set of a process so far, in bytes.
func peakMemory(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	var kibibytes float64
	if err == nil {
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(rest, &kibibytes)
	}
	if err != nil {
		b.Fatalf("read the memory use of process %d: %v", pid, err)
	}
	return kibibytes * 1024
}

// requestKeys is one process of BenchmarkMillionKeys. Its arguments are the endpoints, its number
// and the number of keys. It exits without closing its client, so the nodes release nothing early.
func requestKeys(args []string) error {
	var endpoints string
	var process, keys int
	if _, err := fmt.Sscan(strings.Join(args, " "), &endpoints, &process, &keys); err != nil {
		return err
	}
	c, err := client.New(strings.Split(endpoints, ","))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	users, err := c.Keyed(ctx, "users")
	if err != nil {
		return err
	}
	errs := make([]error, keyCallers)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() {
			const stride = keyProcesses * keyCallers
			for key := i*keyProcesses + process; key < keys && errs[i] == nil; key += stride {
				errs[i] = decideOnce(users.For("user-" + strconv.Itoa(key)))
			}
		})
	}
	callers.Wait()
	return errors.Join(errs...)
}

func decideOnce(key client.Key) error {
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	d, err := key.Decide(ctx, 1)
	if err != nil {
		return err
	}
	return d.Err()
}
