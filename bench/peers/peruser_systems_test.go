package peers

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// The systems of BenchmarkPerUser.
const (
	leasedWAL  = "wal"
	leasedBolt = "boltdb"
	// plainRedis has no persistence, and a connection for each caller.
	plainRedis = "redis"
	// pipelinedRedis is the same server. Its client sends all waiting requests in one pipeline.
	pipelinedRedis = "redis-pipelined"
	// durableRedis syncs its append-only file, and answers when one of two replicas has the write.
	durableRedis = "redis-durable"
)

// pipelines is how many pipelines are in flight, so that client and server work at the same time.
const pipelines = 2

var (
	withoutPersistence = []string{"--save", "", "--appendonly", "no"}
	withSyncedLog      = []string{"--save", "", "--appendonly", "yes", "--appendfsync", "always",
		"--repl-diskless-sync-delay", "0"}
)

// decideFunc decides on one request of a key.
type decideFunc func(ctx context.Context, key string) (admitted bool, err error)

// system is a running rate limiter.
type system struct {
	name   string
	decide decideFunc
}

// launcher starts systems.
type launcher struct{ binary string }

func allSystems(b *testing.B) launcher {
	return launcher{binary: testcluster.Build(b, "../..", "./cmd/leased")}
}

func (launcher) names() []string {
	return []string{leasedWAL, leasedBolt, plainRedis, pipelinedRedis, durableRedis}
}

// start starts the named systems, which stop when b ends. Redis counts the budget's first limit in
// a fixed window, whatever its kind: that is the cheapest script.
func (l launcher) start(b *testing.B, policy budget.Budget, names ...string) (systems []system) {
	args := []any{int64(policy.Limits[0].Amount), policy.Limits[0].Per.Milliseconds()}
	for _, name := range names {
		s := system{name: name}
		switch name {
		case plainRedis:
			s.decide = eachAlone(connectRedis(b, startRedis(b, withoutPersistence)), args)
		case pipelinedRedis:
			s.decide = pipelined(b, connectRedis(b, startRedis(b, withoutPersistence)), args)
		case durableRedis:
			s.decide = replicated(startReplicatedRedis(b), args)
		default:
			decide, err := openLeased(b.Context(), l.cluster(b, name, policy).Client(), policy)
			if err != nil {
				b.Fatal(err)
			}
			s.decide = decide
		}
		systems = append(systems, s)
	}
	return systems
}

// cluster starts three node processes with a log store, and creates a budget.
func (l launcher) cluster(b *testing.B, store string, policy budget.Budget) *testcluster.Cluster {
	cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: leasedNodes,
		Command: func(string) []string { return []string{l.binary, "serve", "--log-store", store} }})
	cluster.Put(policy)
	return cluster
}

// openLeased opens the one limiter that all callers share.
func openLeased(ctx context.Context, c *client.Client, policy budget.Budget) (decideFunc, error) {
	if !policy.Keyed {
		l, err := c.Limiter(ctx, policy.Name)
		return func(ctx context.Context, _ string) (bool, error) {
			return verdict(l.Decide(ctx, 1))
		}, err
	}
	users, err := c.Keyed(ctx, policy.Name)
	return func(ctx context.Context, key string) (bool, error) {
		return verdict(users.For(key).Decide(ctx, 1))
	}, err
}

// verdict returns an error unless a request was admitted within the budget or denied.
func verdict(d client.Decision, err error) (admitted bool, _ error) {
	if err == nil && d.Verdict != client.Allowed && d.Verdict != client.Denied {
		err = fmt.Errorf("verdict %s: %w", d.Verdict, d.Err())
	}
	return d.Verdict == client.Allowed, err
}

// connectRedis returns a client of a server that has the counter's script.
func connectRedis(b *testing.B, address string) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: address, PoolSize: perUserCallers})
	b.Cleanup(func() {
		if err := c.Close(); err != nil {
			b.Error(err)
		}
	})
	if err := countInWindow.Load(b.Context(), c).Err(); err != nil {
		b.Fatal(err)
	}
	return c
}

// startReplicatedRedis starts a primary and two replicas, and returns a client of the primary.
func startReplicatedRedis(b *testing.B) *redis.Client {
	primary := startRedis(b, withSyncedLog)
	host, port, err := net.SplitHostPort(primary)
	if err != nil {
		b.Fatal(err)
	}
	for range leasedNodes - 1 {
		startRedis(b, append([]string{"--replicaof", host, port}, withSyncedLog...))
	}
	c := connectRedis(b, primary)
	eventually(b, "the replicas are online", func(ctx context.Context) error {
		info, err := c.Info(ctx, "replication").Result()
		if online := strings.Count(info, "state=online"); err == nil && online < leasedNodes-1 {
			err = fmt.Errorf("%d are", online)
		}
		return err
	})
	return c
}

func eachAlone(c *redis.Client, args []any) decideFunc {
	return func(ctx context.Context, key string) (bool, error) {
		return countInWindow.EvalSha(ctx, c, []string{key}, args...).Bool()
	}
}

// replicated sends the script and WAIT in one round trip.
func replicated(c *redis.Client, args []any) decideFunc {
	return func(ctx context.Context, key string) (bool, error) {
		pipe := c.Pipeline()
		admitted := countInWindow.EvalSha(ctx, pipe, []string{key}, args...)
		pipe.Do(ctx, "WAIT", 1, 0)
		if _, err := pipe.Exec(ctx); err != nil {
			return false, err
		}
		return admitted.Bool()
	}
}

// pipelined batches the requests of concurrent callers.
func pipelined(b *testing.B, c *redis.Client, args []any) decideFunc {
	type request struct {
		key    string
		result *redis.Cmd
		done   chan struct{}
	}
	requests := make(chan *request, perUserCallers)
	var senders sync.WaitGroup
	for range pipelines {
		senders.Go(func() {
			for first := range requests {
				batch, pipe := []*request{first}, c.Pipeline()
				for more := true; more; {
					select {
					case r := <-requests:
						batch = append(batch, r)
					default:
						more = false
					}
				}
				for _, r := range batch {
					r.result = countInWindow.EvalSha(b.Context(), pipe, []string{r.key}, args...)
				}
				_, _ = pipe.Exec(b.Context()) // each result has its own error
				for _, r := range batch {
					close(r.done)
				}
			}
		})
	}
	b.Cleanup(func() {
		close(requests) // every caller has returned
		senders.Wait()
	})
	return func(_ context.Context, key string) (bool, error) {
		r := &request{key: key, done: make(chan struct{})}
		requests <- r
		<-r.done
		return r.result.Bool()
	}
}
