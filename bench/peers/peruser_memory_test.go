package peers

import (
	"context"
	"errors"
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
)

const (
	memoryKeys = 1_000_000
	// memoryPer is so long that no account ends during the benchmark.
	memoryPer = 24 * time.Hour
	// clientCommand is the argument with which the test binary runs as the client of compareMemory.
	clientCommand = "request-keys"
)

func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != clientCommand {
		m.Run()
		return
	}
	if err := runClient(os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// compareMemory makes one request for each of a million keys, and reports the peak resident memory
// of the largest node, of the client process and of Redis. It needs Linux.
func compareMemory(b *testing.B, l launcher) {
	for b.Loop() {
		for _, run := range []struct {
			name, store string
			kind        budget.Kind
		}{
			{leasedWAL, leasedWAL, budget.KindWindow}, {leasedBolt, leasedBolt, budget.KindWindow},
			{"sliding", leasedWAL, budget.KindSliding}, {"bucket", leasedWAL, budget.KindBucket},
		} {
			node, caller := leasedMemory(b, l, run.store, perUserBudget(run.kind, memoryPer))
			b.ReportMetric(node, run.name+"-node-MB")
			b.ReportMetric(caller, run.name+"-client-MB")
		}
		b.ReportMetric(redisMemory(b), "redis-MB")
	}
	b.ReportMetric(0, "ns/op") // it includes the start of the servers
}

func leasedMemory(
	b *testing.B, l launcher, store string, policy budget.Budget,
) (node, caller float64) {
	cluster := l.cluster(b, store, policy)
	defer cluster.Close()
	cmd := exec.CommandContext(b.Context(), os.Args[0],
		append([]string{clientCommand}, cluster.Endpoints()...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err == nil {
		caller, err = strconv.ParseFloat(string(out), 64)
	}
	if err != nil {
		b.Fatal(err)
	}
	for _, id := range cluster.Running() {
		peak, err := peakMegabytes(cluster.Process(id).PID())
		if err != nil {
			b.Fatal(err)
		}
		node = max(node, peak)
	}
	return node, caller
}

func redisMemory(b *testing.B) float64 {
	c := connectRedis(b, startRedis(b, withoutPersistence))
	decide := pipelined(b, c, []any{userAmount, memoryPer.Milliseconds()})
	if err := requestAllKeys(b.Context(), decide); err != nil {
		b.Fatal(err)
	}
	pid, err := strconv.Atoi(c.InfoMap(b.Context(), "server").Item("Server", "process_id"))
	if err != nil {
		b.Fatal(err)
	}
	peak, err := peakMegabytes(pid)
	if err != nil {
		b.Fatal(err)
	}
	return peak
}

// runClient requests all keys, and prints the peak memory of this process.
func runClient(endpoints []string) error {
	c, err := client.New(endpoints)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	decide, err := openLeased(ctx, c, perUserBudget(budget.KindWindow, memoryPer))
	if err == nil {
		err = requestAllKeys(ctx, decide)
	}
	peak, readErr := peakMegabytes(os.Getpid())
	fmt.Print(peak)
	return errors.Join(err, readErr, c.Close(ctx))
}

func requestAllKeys(ctx context.Context, decide decideFunc) error {
	p := progress{system: system{decide: decide}, workload: newUsers}
	errs := make([]error, perUserCallers)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() {
			for n := i; n < memoryKeys && errs[i] == nil; n += perUserCallers {
				errs[i] = p.next(ctx)
			}
		})
	}
	callers.Wait()
	return errors.Join(errs...)
}

// peakMegabytes returns the largest resident set that a process has had.
func peakMegabytes(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	var kibibytes float64
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(rest, &kibibytes)
	return kibibytes * 1024 / 1e6, err
}
