package cluster

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	adminclient "github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/spec/twin"
)

const (
	counterName, counterKey = "counter", "k"
	counterClients          = 4
	// counterPeriod is so long that a history stays within one window.
	counterPeriod = 24 * time.Hour
	// maxCost is also the least amount, so that no cost is too large.
	maxCost       = 3
	historyLength = 30 * time.Second
	// All clients start a burst at each multiple of burstEvery, so that their calls overlap.
	burstEvery = 500 * time.Millisecond
	burstSize  = 3
)

// TestLinearizable has clients decide on a strict counter, read it and edit its limit, while
// leaders are deposed, cut off and killed.
func TestLinearizable(t *testing.T) {
	counts := map[string]int64{}
	n := uint64(cmp.Or(*runs, 2))
	for s := *seed; s < *seed+n; s++ {
		h, report := recordHistory(t, s)
		result, info := h.check()
		if result != porcupine.Ok {
			path := filepath.Join(t.ArtifactDir(), "history.html")
			err := porcupine.VisualizePath(counterModel(h.initial), info, path)
			t.Errorf("the history is %s; see %s (%v)", result, path, err)
		}
		if t.Failed() {
			t.Fatalf("replay the faults: make linear SEED=%d RUNS=1", s)
		}
		counts["epochs"] += report.Epochs
		for _, op := range h.ops {
			counts[string(op.Input.(operation).kind)]++
		}
	}
	t.Logf("%d histories from seed %d are linearizable: %s", n, *seed, listed(counts))
	wanted := []opKind{opAllowed, opDenied, opAbandoned, opRead, opEdited, opMaybeEdited}
	for _, kind := range wanted {
		if counts[string(kind)] == 0 {
			t.Errorf("no history has the operation %q", kind)
		}
	}
	if counts["epochs"] <= int64(n) {
		t.Error("the leader never changed")
	}
}

// TestAlteredHistory changes single results in a real history. Each change must be found.
func TestAlteredHistory(t *testing.T) {
	h, _ := recordHistory(t, *seed)
	if result, _ := h.check(); result != porcupine.Ok {
		t.Fatalf("seed %d: the unaltered history is %s", *seed, result)
	}
	last := len(h.ops) - 1 // the final read, which overlaps no other call
	for name, alter := range map[string]func(*operation){
		"stale revision": func(op *operation) { op.revision-- },
		"lost charges":   func(op *operation) { op.used = 0 },
		"overshoot":      func(op *operation) { op.kind, op.cost = opAllowed, 10*op.amount },
	} {
		altered := &history{initial: h.initial, ops: slices.Clone(h.ops)}
		op := h.ops[last].Input.(operation)
		alter(&op)
		altered.ops[last].Input = op
		if result, _ := altered.check(); result != porcupine.Illegal {
			t.Errorf("seed %d: %s: got %s, want %s", *seed, name, result, porcupine.Illegal)
		}
	}
}

// recordHistory runs the clients under faults, heals the cluster and reads the counter once more.
// The trace must be valid.
func recordHistory(t *testing.T, seed uint64) (*history, *twin.Report) {
	t.Helper()
	o := short()
	o.Seed, o.Failover, o.Nap = seed, time.Second, 4*time.Second
	h := &history{initial: counter{amount: 20}}
	report := inClusterWith(t, o, func(ctx context.Context, c *nodes, a *admin) {
		created, err := a.client.Admin().PutBudget(ctx, strictBudget(h.initial.amount))
		if err != nil {
			t.Error(err)
			return
		}
		h.initial.revision = created.Revision
		if err := runCounterClients(ctx, c, h); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		reader := &counterClient{client: a.client, history: h}
		if _, ok := reader.read(ctx); !ok {
			t.Errorf("seed %d: the healed cluster serves no read", seed)
		}
	})
	if report.Verdict != twin.Valid || report.DirectAdmissions == 0 {
		t.Errorf("seed %d: %s; %d direct admissions", seed, describeReport(report),
			report.DirectAdmissions)
	}
	return h, report
}

func strictBudget(amount int64) budget.Budget {
	b := requests(counterName, budget.Credits(amount), counterPeriod)
	b.Keyed, b.Mode = true, budget.ModeStrict
	return b
}

// runCounterClients injects faults for historyLength, heals them, and waits for the clients.
func runCounterClients(ctx context.Context, c *nodes, h *history) error {
	faulty, cancel := context.WithTimeout(ctx, historyLength)
	defer cancel()
	var wg sync.WaitGroup
	var amounts sync.Map
	amounts.Store(h.initial.amount, true)
	errs := make([]error, counterClients)
	for i := range errs {
		rng := rand.New(rand.NewPCG(c.o.Seed, uint64(i)))
		wg.Go(func() {
			for life := 0; faulty.Err() == nil && errs[i] == nil; life++ {
				p, err := newProcess(c, i, life)
				if err != nil {
					errs[i] = err
					return
				}
				cc := counterClient{i, p.client, rng, h, &amounts}
				cc.run(ctx, faulty.Done())
				_ = p.client.Close(ctx) // it may reach no node
				errs[i] = p.writer.Close()
			}
		})
	}
	s := &storm{o: c.o, c: c, last: ctx}
	s.o.Every, s.o.Majority = 1500*time.Millisecond, true
	s.o.Strikes = []string{"depose", "cut", "deaf", "mute", "stall", "crash", "no majority"}
	s.seed()
	err := errors.Join(s.blow(faulty, sortNodes), c.mend(ctx, nil))
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

// counterClient makes one call at a time through the public API, and records it.
type counterClient struct {
	id      int
	client  *client.Client
	rng     *rand.Rand
	history *history
	// amounts has those of all edits. They must differ, because an edit that changes nothing
	// succeeds whatever its condition is.
	amounts *sync.Map
}

// run makes calls until stop is closed, or a decision is not allowed. The caller then replaces the
// client, because a client repeats a denial from its memory, which is not linearizable by design.
func (c *counterClient) run(ctx context.Context, stop <-chan struct{}) {
	limiter, err := c.client.Keyed(ctx, counterName)
	if err != nil {
		return
	}
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Until(time.Now().Truncate(burstEvery).Add(burstEvery))):
		}
		for range burstSize {
			switch n := c.rng.IntN(6); {
			case n == 0:
				c.edit(ctx)
			case n == 1:
				c.read(ctx)
			case !c.decide(ctx, limiter):
				return
			}
		}
	}
}

// withTimeout returns the context of one call. Most calls outlast an election. Some are abandoned
// while their entry is being committed.
func (c *counterClient) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.rng.IntN(12) == 0 {
		return context.WithTimeout(ctx, 300*time.Microsecond)
	}
	return context.WithTimeout(ctx, 1500*time.Millisecond)
}

// read reports whether it got a response. A read that fails has no effect, and is not recorded.
func (c *counterClient) read(ctx context.Context) (operation, bool) {
	call := c.history.now()
	status, err := c.client.Admin().GetBudget(ctx, counterName, counterKey)
	if err != nil {
		return operation{}, false
	}
	op := operation{kind: opRead, revision: status.Revision,
		amount: int64(status.Limits[0].Limit.Amount), used: int64(status.Limits[0].Used)}
	c.history.add(c.id, op, call, c.history.now())
	return op, true
}

// edit sets the limit near the usage, so that decisions are both allowed and denied. The edit is
// conditional, because the retry of an unconditional one may overwrite a later edit.
func (c *counterClient) edit(ctx context.Context) {
	op, ok := c.read(ctx)
	if !ok {
		return
	}
	op.amount, op.used = max(maxCost, op.used-5+c.rng.Int64N(35)), 0
	for ; ; op.amount++ {
		if _, taken := c.amounts.LoadOrStore(op.amount, true); !taken {
			break
		}
	}
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	call := c.history.now()
	_, err := c.client.Admin().PutBudget(ctx, strictBudget(op.amount),
		adminclient.IfRevision(op.revision))
	ret := c.history.now()
	if err == nil {
		op.kind = opEdited
		c.history.add(c.id, op, call, ret)
		return
	}
	if errors.Is(err, client.ErrConflict) {
		op.kind = opConflict
		c.history.add(c.id, op, call, ret)
	}
	// Even after a conflict, an earlier attempt may have been applied and then overwritten.
	op.kind = opMaybeEdited
	c.history.add(c.id, op, call, never)
}

// decide reports whether a decision was allowed. If its outcome is unknown, decide closes the
// limiter, which has the cluster refund the decision.
func (c *counterClient) decide(ctx context.Context, limiter *client.KeyedLimiter) bool {
	cost := 1 + c.rng.Int64N(maxCost)
	deadline, cancel := c.withTimeout(ctx)
	defer cancel()
	call := c.history.now()
	d, err := limiter.For(counterKey).Decide(deadline, cost)
	ret := c.history.now()
	switch {
	case err == nil && d.Verdict == client.Allowed:
		c.history.add(c.id, operation{kind: opAllowed, cost: cost}, call, ret)
		return true
	case err == nil && d.Verdict == client.Denied:
		c.history.add(c.id, operation{kind: opDenied, cost: cost}, call, ret)
		return false
	}
	c.history.add(c.id, operation{kind: opAbandoned, cost: cost}, call, call)
	if limiter.Close(ctx) == nil {
		closed := c.history.now()
		c.history.add(c.id, operation{kind: opRefunded, cost: cost}, closed, closed)
	}
	return false
}
