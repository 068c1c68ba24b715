package model

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

// This file checks that small limits of many keys are neither exceeded nor underused, while many
// callers compete for them and leaders fail. Each key must admit exactly its limit.

const (
	// contendedBudget has counters of its own, which live for one operation.
	contendedBudget = "contended"
	contendedLimit  = 10

	contendingClients = 4
	callersPerClient  = 32
	// passes is how often each client asks for each key, so that together they ask for 16 credits.
	// The keys run out in the third pass.
	passes = 4

	contentionRoundTrip = 2 * time.Millisecond
	// verdictTimeout bounds the attempts for one request. It is longer than a failover.
	verdictTimeout = time.Minute
)

func TestContention(t *testing.T) { playContention(t, tier.Sample(4), 100, 3) }

// playContention plays scripts that consist of one contention, and compares each with its trace.
func playContention(t *testing.T, scripts, users, failovers int) {
	for seed := range testseed.Range(t, uint64(scripts)) {
		replays := 0
		count := func(files []string) { replays = countEvents(files, trace.KindBatchReplay) }
		s := generateContention(seed, users, failovers)
		r := playWith(t, s, traceOptions{suffixes: 1, rotateEvery: users / 2, inspect: count})
		switch {
		case r.Property != "":
			t.Errorf("seed %d violates the property %q: %s\n%s", seed, r.Property, r.Message, s)
		case r.Credits != r.Contended:
			t.Errorf("seed %d: callers got %d credits, and the trace has %d",
				seed, r.Contended, r.Credits)
		case r.Direct < r.Contended/2 || replays == 0 || r.Epochs <= int64(failovers):
			t.Errorf("seed %d: got %+v and %d replays, want mostly direct grants, replays, and an "+
				"epoch after each failover", seed, r.counts, replays)
		}
	}
}

// generateContention returns the script of a seed. Consecutive seeds cover every kind of limit.
func generateContention(seed uint64, users, failovers int) script {
	kinds := []string{"window", "sliding", "bucket", "firsthit"}
	how := pick(rand.New(rand.NewPCG(seed, 9)), hostParameters["leader"])
	return must(parse(fmt.Sprintf(
		"cluster nodes=3\ncontend kind=%s leader=%s users=%d failovers=%d",
		kinds[seed%uint64(len(kinds))], how, users, failovers)))
}

// contention is the state of the operation contend.
type contention struct {
	limiters []*client.KeyedLimiter // one for each client
	admitted []atomic.Int64         // by key
	lost     atomic.Int64           // the requests that never got a verdict
	callers  sync.WaitGroup
}

// contend has new clients ask for more than each key has. The first three passes are divided into
// rounds. Each loses its first responses in transit, so that the clients retry requests that were
// already decided. In every round but the last, the leader fails at the same instant.
func (w *world) contend(s step) {
	w.startNodes()
	w.calls.Wait()
	if w.restores > 0 {
		return // after a restore, its limit may be closed
	}
	w.putContendedBudget(s.get("kind"))
	ctx, link := w.t.Context(), w.cluster.NewLink(contentionRoundTrip)
	c := &contention{admitted: make([]atomic.Int64, s.number("users"))}
	var clients []*client.Client
	for i := range contendingClients {
		clients = append(clients, link.Client(w.clientOptions(homeClient)...))
		keys, err := clients[i].Keyed(ctx, contendedBudget)
		w.check(err)
		c.limiters = append(c.limiters, keys)
	}
	users, rounds := len(c.admitted), int(s.number("failovers"))+1
	perRound := (passes - 1) * users / rounds
	for round := range rounds {
		c.start(ctx, round*perRound, (round+1)*perRound)
		w.sleep(contentionRoundTrip * 3 / 4)
		link.Cut(testcluster.Reset)
		link.Heal()
		if round < rounds-1 {
			w.replaceLeader(s.get("leader"))
		}
		c.callers.Wait()
	}
	c.start(ctx, rounds*perRound, passes*users)
	c.callers.Wait()
	for _, contender := range clients {
		w.check(contender.Close(ctx))
	}
	w.judgeContention(c)
	w.check(w.operator().DeleteBudget(ctx, contendedBudget))
}

// putContendedBudget puts a limit that neither resets nor refills by a credit within hours.
func (w *world) putContendedBudget(kind string) {
	l := budget.Limit{Metric: "req", Amount: contendedLimit, Per: 24 * time.Hour}
	switch kind {
	case "sliding", "bucket":
		l.Kind = budget.Kind(kind)
	case "firsthit":
		l.FirstHit = true
	}
	_, err := w.operator().PutBudget(w.t.Context(),
		budget.Budget{Name: contendedBudget, Keyed: true, Limits: []budget.Limit{l}})
	w.check(err)
}

func (w *world) judgeContention(c *contention) {
	if lost := c.lost.Load(); lost > 0 {
		w.violate("accuracy", nil, "%d requests got no verdict within %s", lost, verdictTimeout)
	}
	for key := range c.admitted {
		n := c.admitted[key].Load()
		w.Contended += n
		if n > contendedLimit {
			w.violate("limit", nil, "user%d: %d of %d admitted", key, n, contendedLimit)
		} else if n < contendedLimit {
			w.violate("accuracy", nil, "user%d: only %d of %d admitted", key, n, contendedLimit)
		}
	}
}

// start has each client make its requests from..to-1, which cycle through the keys.
func (c *contention) start(ctx context.Context, from, to int) {
	for _, keys := range c.limiters {
		requests := make(chan int, to-from)
		for i := from; i < to; i++ {
			requests <- i
		}
		close(requests)
		for range callersPerClient {
			c.callers.Go(func() {
				for i := range requests {
					c.decide(ctx, keys, i%len(c.admitted))
				}
			})
		}
	}
}

// decide asks until a request for a key is admitted, or the cluster denies it.
func (c *contention) decide(ctx context.Context, keys *client.KeyedLimiter, key int) {
	const retryInterval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	for {
		d, err := keys.For(fmt.Sprint("user", key)).Decide(ctx, 1)
		if err == nil && d.Verdict == client.Allowed {
			c.admitted[key].Add(1)
			return
		}
		if err == nil && d.Verdict == client.Denied && isResponding(keys) {
			return
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			c.lost.Add(1)
			return
		}
	}
}

// isResponding reports whether the cluster responds to a limiter. If it does not, the limiter
// repeats a key's earlier denial, which is no verdict on this request: the lost response may have
// granted it, and that credit is refunded for the caller's next attempt.
func isResponding(keys *client.KeyedLimiter) bool {
	s := keys.Status()
	return !s.Unavailable && s.LastError == nil
}
