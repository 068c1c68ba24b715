//go:build sdkclients

package outages

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/e2e/sdkclients"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// slowDelay is many times the usual round trip, and well below the time that means an outage.
	slowDelay = 100 * time.Millisecond
	// maxWaiting is the capacity of the agent that is overloaded. It exceeds the number of cells.
	maxWaiting = 50
)

// scenario is how a fault of the table begins and ends.
type scenario struct {
	// prepare runs before the front ends exist. The default is world.startAll.
	prepare func(*world)
	// cold says that the front ends make no request before the fault.
	cold bool
	// alone says that the node must keep responding. Beside the other scenarios, it could be without
	// a CPU for as long as an outage takes.
	alone      bool
	begin, end func(*world)
}

func heal(w *world)         { w.link.heal() }
func restartAgent(w *world) { w.startAgent() }

var scenarios = map[string]scenario{
	"cluster slow": {alone: true, begin: func(w *world) { w.link.slow(slowDelay) }, end: heal},
	"cluster down": {begin: func(w *world) { w.link.refuse() }, end: heal},
	"cluster hung": {begin: func(w *world) { w.link.hang() }, end: heal},
	"cluster restarting": {begin: func(w *world) { w.cluster.Kill("n1") }, end: func(w *world) {
		w.cluster.Start("n1")
		w.cluster.WaitReady()
	}},
	"cold start": {cold: true, prepare: func(w *world) { w.startWithoutCluster() }, end: heal},
	"blind start": {cold: true, end: heal, prepare: func(w *world) {
		w.cluster.Put(w.parse(budgetFile(agentBudgets...))...)
		w.blind = true
		w.startWithoutCluster()
	}},
	"agent overloaded": {alone: true,
		prepare: func(w *world) {
			w.startAll(fmt.Sprint("--max-waiting=", maxWaiting), "--max-pending=0")
		},
		begin: (*world).overload, end: func(w *world) { w.relieve() }},
	"agent restarting": {begin: func(w *world) { w.stopAgent(syscall.SIGTERM) }, end: restartAgent},
	"agent down":       {begin: func(w *world) { w.stopAgent(syscall.SIGKILL) }, end: restartAgent},
	"agent hung": {
		prepare: func(w *world) {
			w.timeoutMS = 1000
			w.startAll()
		},
		begin: func(w *world) { must(w.t, w.agent.Process.Signal(syscall.SIGSTOP)) },
		end:   func(w *world) { must(w.t, w.agent.Process.Signal(syscall.SIGCONT)) }},
	"library cold start": {cold: true, prepare: func(w *world) { w.declares = true },
		end: restartAgent},
}

func (w *world) startAll(agentFlags ...string) {
	w.startAgent(agentFlags...)
	w.applyPolicies()
}

func (w *world) startWithoutCluster() {
	w.link.refuse()
	w.startAgent()
}

// overload fills the agent with waiting requests, until relieve is called.
func (w *world) overload() {
	ctx, cancel := context.WithCancel(w.t.Context())
	var waiters sync.WaitGroup
	w.overloaded.Store(true)
	w.relieve = func() {
		cancel()
		waiters.Wait()
		w.overloaded.Store(false)
	}
	for range maxWaiting {
		waiters.Go(func() {
			const body = `{"budget": "http/closed", "key": "exhausted", "timeout_ms": 600000}`
			for url := "http://" + w.httpAddress + "/v1/wait"; ctx.Err() == nil; { // one may be shed
				r, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
				if response, err := http.DefaultClient.Do(r); err == nil {
					_ = response.Body.Close()
				}
			}
		})
	}
	testcluster.Eventually(w.t, "all requests wait", func() bool {
		_, _, metrics := send(http.MethodGet, "http://"+w.httpAddress+"/metrics", "")
		return strings.Contains(metrics, fmt.Sprintln("leased_agent_waiting_requests", maxWaiting))
	})
}

func TestTable(t *testing.T) {
	drivers := map[string]*sdkclients.Driver{}
	for _, l := range sdkclients.Libraries {
		drivers[l.Name] = sdkclients.StartDriver(t, l)
	}
	run := func(name string, ready func()) {
		rows := slices.DeleteFunc(slices.Clone(table), func(r row) bool { return r.fault != name })
		t.Run(name, func(t *testing.T) { scenarios[name].run(newWorld(t, drivers), rows, ready) })
	}
	var together []string
	for name, s := range scenarios {
		if s.alone {
			run(name, func() {})
		} else {
			together = append(together, name)
		}
	}
	// The faults begin when all scenarios are prepared, so that none looks like an outage to another.
	var prepared, running sync.WaitGroup
	prepared.Add(len(together))
	for _, name := range together {
		running.Go(func() {
			done := sync.OnceFunc(prepared.Done)
			defer done()
			run(name, func() {
				done()
				prepared.Wait()
			})
		})
	}
	running.Wait()
	for _, r := range table {
		if scenarios[r.fault].end == nil {
			t.Errorf("the table has the unknown fault %q", r.fault)
		}
	}
}

// cell is one front end under one policy.
type cell struct {
	frontEnd
	policy string
	column int
}

// inParallel calls f for all cells, each in a subtest.
func inParallel(t *testing.T, step string, cells []cell, f func(*testing.T, cell)) {
	var all sync.WaitGroup
	for _, c := range cells {
		all.Go(func() { t.Run(step+"/"+c.name+"/"+c.policy, func(t *testing.T) { f(t, c) }) })
	}
	all.Wait()
}

// run checks the rows of one fault, which have the same scope, and then the recovery.
func (s scenario) run(w *world, rows []row, ready func()) {
	w.cluster.Put(w.parse(budgetFile("go", "middleware"))...)
	if s.prepare == nil {
		w.startAll()
	} else {
		s.prepare(w)
	}
	var cells []cell
	for _, f := range w.frontEnds() {
		if !f.isIn(rows[0].scope) {
			continue
		}
		if f.name == "gateway" {
			w.startGateway()
		}
		for i, p := range policies {
			cells = append(cells, cell{f, p.name, i})
		}
	}
	if !s.cold {
		inParallel(w.t, "prepare", cells, w.reject)
	}
	ready()
	if rows[0].keys == nil {
		s.interrupt(w, cells, rows[0].want)
		return
	}
	if s.begin != nil {
		s.begin(w)
	}
	inParallel(w.t, "fault", cells, func(t *testing.T, c cell) {
		for _, r := range rows {
			for _, key := range r.keys {
				want := r.want[c.column]
				if key == blockedKey {
					want = denied // in every mode
				}
				if want == enforced {
					c.awaitEnforced(t, key)
				} else if got := c.series(key); got != want {
					t.Errorf("key %q: got %s, want %s", key, got, want)
				}
			}
		}
	})
	s.end(w)
	inParallel(w.t, "recover", cells, func(t *testing.T, c cell) { c.awaitEnforced(t, "later") })
}

// reject has a front end see a denial for the exhausted key and for the blocked one.
func (w *world) reject(t *testing.T, c cell) {
	key := blockedKey
	if c.name == "envoy" {
		key = c.policy + "=" + key
	}
	_, err := w.operator.SetLimit(t.Context(), w.budgetOf(c.name, c.policy),
		admin.LimitSetting{Metric: "requests", Key: key})
	must(t, err)
	for _, key := range rejected {
		testcluster.Eventually(t, "a denial", func() bool {
			got := c.series(key)
			return got == denied || got == enforced ||
				got == admitted && c.policy == "shadow" && key != blockedKey
		})
	}
}

// series makes more requests for a key than its limit allows.
func (c cell) series(key string) outcome {
	got := make([]outcome, amount+1)
	for i := range got {
		got[i] = c.decide(c.policy, key)
	}
	is := func(n int, rest outcome) bool {
		return slices.Equal(got, append(slices.Repeat([]outcome{admitted}, n),
			slices.Repeat([]outcome{rest}, len(got)-n)...))
	}
	switch {
	case is(amount, denied):
		return enforced
	case is(share, unavailable):
		return shared
	case is(0, got[0]):
		return got[0]
	}
	return outcome(fmt.Sprintf("%q", got))
}

// awaitEnforced tries new keys until a series shows the exact limit. One attempt is not enough,
// because a busy machine can stall the node for as long as an outage takes.
func (c cell) awaitEnforced(t *testing.T, prefix string) {
	attempt := 0
	testcluster.Eventually(t, "the limit is enforced", func() bool {
		attempt++
		got := c.series(fmt.Sprint(prefix, "-", attempt))
		return got == enforced || got == admitted && c.policy == "shadow"
	})
}

// interrupt has each cell wait for the exhausted key during a fault, and resets the key after it.
func (s scenario) interrupt(w *world, cells []cell, want outcomes) {
	type id struct{ name, policy string }
	results := map[id]chan outcome{}
	for _, c := range cells {
		result := make(chan outcome, 1)
		results[id{c.name, c.policy}] = result
		go func() { result <- c.wait(c.policy, exhaustedKey) }()
	}
	queued := func(t *testing.T, c cell) {
		testcluster.Eventually(t, "the call waits or returns", func() bool {
			return len(results[id{c.name, c.policy}]) > 0 || c.waiting(c.policy, exhaustedKey)
		})
	}
	inParallel(w.t, "queue", cells, queued)
	s.begin(w)
	s.end(w)
	inParallel(w.t, "restart", cells, func(t *testing.T, c cell) {
		queued(t, c)
		result := results[id{c.name, c.policy}]
		waited := len(result) == 0
		testcluster.Eventually(t, "the key is reset", func() bool {
			_, err := w.operator.ResetAccount(t.Context(), w.budgetOf(c.name, c.policy),
				admin.CreditTarget{Key: exhaustedKey})
			return err == nil
		})
		got := <-result
		if waited && got == admitted {
			got = waits
		}
		if got != want[c.column] {
			t.Errorf("got %s, want %s", got, want[c.column])
		}
	})
}
