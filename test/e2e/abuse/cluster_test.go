//go:build linux && nightly

package abuse

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/nodeproc"
	"github.com/leased-io/leased/test/testcluster"
)

// cluster is three node processes.
type cluster struct {
	*testcluster.Cluster
	clientCerts string // the directory of a client's certificate; empty: there is none
	nodes       []*nodeproc.Process
	most        atomic.Int64 // the largest memory of a node that was seen, in bytes
}

func startCluster(t *testing.T, on setting) *cluster {
	t.Helper()
	binary := *leased
	if binary == "" {
		binary = testcluster.Binary(t)
	}
	c := &cluster{Cluster: testcluster.New(t, testcluster.Config{
		Mode: testcluster.Subprocess, Nodes: 3, TLS: on == encrypted,
		Command: func(string) []string { return []string{binary, "serve", "--log-level", "warn"} },
	})}
	if on == encrypted {
		c.clientCerts = c.CertDir("client")
	}
	for _, id := range c.Running() {
		c.nodes = append(c.nodes, c.Process(id))
	}
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() {
		for tick := time.NewTicker(100 * time.Millisecond); ; {
			select {
			case <-tick.C:
				c.most.Store(max(c.most.Load(), c.memory()))
			case <-done:
				return
			}
		}
	}()
	return c
}

// memory returns how much memory the largest node has, in bytes.
func (c *cluster) memory() (most int64) {
	for _, node := range c.nodes {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID()))
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(status), "VmRSS:")
		if fields := strings.Fields(rest); len(fields) > 0 {
			kb, _ := strconv.ParseInt(fields[0], 10, 64)
			most = max(most, kb<<10)
		}
	}
	return most
}

// processorTime returns the CPU time of each node.
func (c *cluster) processorTime() []time.Duration {
	all := make([]time.Duration, len(c.nodes))
	for i, node := range c.nodes {
		all[i], _ = node.CPUTime() // Linux reports it
	}
	return all
}

// openLimiter returns how long a limiter takes to open; openPatience if it does not.
func (c *cluster) openLimiter() time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), openPatience)
	defer cancel()
	by := c.Client()
	defer by.Close(context.Background()) //nolint:errcheck // it has nothing to give back
	if _, err := by.Limiter(ctx, goodBudget); err != nil {
		return openPatience
	}
	return time.Since(began)
}

const openPatience = 10 * time.Second
