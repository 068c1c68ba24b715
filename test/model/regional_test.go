package model

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/testseed"
)

// This file has regional budgets. Their rules come from docs/regions.md.

// homeClient is the only process that does not opt in.
const homeClient = "1"

// TestRegionalBudgets plays scripts with regional budgets, and checks their traces.
func TestRegionalBudgets(t *testing.T) {
	const scripts = 5
	credits := int64(0)
	for seed := range testseed.Range(t, scripts) {
		fmt.Println("seed", seed)
		r := playTraced(t, generateRegional(seed))
		if credits += r.FromParts; r.Property != "" {
			t.Fatal(report(t, seed, generateRegional(seed), r, playTraced))
		}
	}
	if t.Logf("%d credits were admitted from parts", credits); credits == 0 {
		t.Error("the scripts do not exercise parts")
	}
}

// generateRegional returns the script of a seed, changed so that most steps concern one regional
// budget, which has steady traffic and loses its link to a regional client.
func generateRegional(seed uint64) (s script) {
	random := rand.New(rand.NewPCG(seed, 3))
	name := pick(random, parameters["budget"])
	add := func(format string, args ...any) {
		s = append(s, must(parse(fmt.Sprintf(format, args...)))...)
	}
	long := random.IntN(4) == 0
	for i, next := range generate(seed) {
		initial, params := i < len(parameters["budget"]), strings.Fields(next.op.params)
		if !initial && slices.Contains(params, "budget") && random.IntN(4) > 0 {
			next.args["budget"] = name
		}
		if slices.Contains(params, "client") && random.IntN(2) == 0 {
			next.args["client"] = "2"
		}
		if next.op.params == ofBudget && next.get("budget") == name && (initial || random.IntN(6) > 0) {
			makeRegional(next, random, long)
		}
		switch n := random.IntN(16); {
		case initial:
		case i == len(parameters["budget"]):
			add("traffic budget=%s client=2 time=11s", name)
		case n == 0:
			add("partition client=2")
		case n < 4:
			add("traffic budget=%s client=%s time=%s", name, pick(random, []string{"1", "2", "2", "3"}),
				pick(random, []string{"3s", "11s"}))
		}
		if !long || next.op.name != "backup" { // restoring an outdated backup would wait for an hour
			s = append(s, next)
		}
	}
	return s
}

// makeRegional changes the definition of a budget into a regional one.
func makeRegional(s step, random *rand.Rand, long bool) {
	maps.DeleteFunc(s.args, func(name, value string) bool {
		return name == "keys" || name == "parent" || name == "sharing" || value == "strict" ||
			name == "amount" && value == "1"
	})
	for _, kind := range []string{"kind", "kind2"} {
		if s.get(kind) != "none" && s.get(kind) != "bucket" {
			s.args[kind] = pick(random, []string{"sliding", "sliding", "bucket"})
		}
	}
	if long {
		s.args["kind2"], s.args["per2"] = pick(random, []string{"window", "sliding", "bucket"}), "1h"
		s.args["amount2"] = pick(random, []string{"100", "5000"})
	}
	s.args["survive"] = pick(random, []string{"2s", "20s", "1m"})
	s.args["percent"] = pick(random, []string{"50", "80", "100"})
}

// traffic makes a request every second.
func (w *world) traffic(s step) {
	decide := call("", "", decides, func(r *request) error {
		return r.decided(r.limiter.DecideCost(r.ctx, r.cost))
	})
	for end := time.Now().Add(s.duration("time")); time.Now().Before(end) && w.Property == ""; {
		decide.run(w, s)
		w.sleep(time.Second)
	}
}

// regionalLease returns the longest regional lease that a budget can have granted, or 0.
func (w *world) regionalLease(name string) (longest time.Duration) {
	for _, b := range w.history[name] {
		longest = max(longest, b.Regional.LeaseTTL())
	}
	return longest
}

// mostParts returns an upper bound of what parts take from a limit. A reset does not free them.
func (w *world) mostParts(l *limit, key string) budget.Credits {
	if w.regionalLease(l.policy.Name) > 0 && (l.overridden || len(w.history[l.policy.Name]) > 1) {
		return budget.MaxAmount // the parts of earlier settings count too
	}
	// For a few seconds, the cluster may reserve the same free parts for several limiters.
	limiters := map[[2]any]bool{}
	for _, r := range l.accounts[key].requests {
		if r.process.name != homeClient {
			limiters[[2]any{r.client, r.limiter}] = true
		}
	}
	return l.policy.Regional.MaxParts(l.Limit) * budget.Credits(len(limiters))
}

// mayBeUnreported reports whether the cluster may not know of an admission yet, because a regional
// limiter reports what it admits from parts only with its next renewal.
func (r *request) mayBeUnreported() bool {
	return r.process != nil && r.process.name != homeClient && r.client == r.process.client &&
		!r.is(durable) && r.end.After(r.process.reportedUntil) && r.definition.Regional.Enabled()
}
