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
	"github.com/leased-io/leased/test/tier"
)

// This file has regional budgets. Their rules come from docs/operations/regions.md.

// homeClient is the only process that does not opt in.
const homeClient = "1"

// TestRegionalBudgets plays scripts with regional budgets.
func TestRegionalBudgets(t *testing.T) {
	tier.Long(t)
	if playSeeds(t, 5, generateRegional).FromParts == 0 {
		t.Error("the scripts do not exercise parts")
	}
}

// TestRegionalLowerBound checks that regional budgets admit at least the share above their percent.
func TestRegionalLowerBound(t *testing.T) {
	tier.Long(t)
	if playSeeds(t, 8, generateExactRegional).Exact == 0 {
		t.Error("the scripts do not exercise the lower bound")
	}
}

// generateExactRegional returns the script of generateExact with only regional budgets.
func generateExactRegional(seed uint64) script {
	s, random := generateExact(seed), rand.New(rand.NewPCG(seed, 4))
	for _, put := range s[:len(parameters["budget"])] {
		makeRegional(put, random, false)
		put.args["percent"], put.args["amount"] = "50", pick(random, []string{"8", "20"})
	}
	for _, call := range s {
		if call.op.params == ofCall && call.get("client") != homeClient {
			call.args["client"] = "2" // a quota is checked only if one limiter made all requests
		}
	}
	return slices.DeleteFunc(s, func(s step) bool { // the share is unknown under an override
		return s.op.name == "override" || s.op.name == "block"
	})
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
	for end := w.clock.now().Add(s.duration("time")); w.clock.now().Before(end) && w.Property == ""; {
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

// hasRegionalCalls reports whether a process that opts in has used an account.
func (a *account) hasRegionalCalls() bool {
	return slices.ContainsFunc(a.requests, func(r *request) bool {
		return r.process.name != homeClient
	})
}

// mostParts returns an upper bound of what parts take from a limit. A reset does not free them.
func (w *world) mostParts(l *limit, key string) budget.Credits {
	lease, edited := w.regionalLease(l.policy.Name), len(w.history[l.policy.Name]) > 1
	switch {
	case lease > 0 && (l.overridden || edited && slices.ContainsFunc(
		[]time.Time{w.inexactUntil(), w.editedUntil[l.policy.Name]},
		func(t time.Time) bool { return w.now().earliest().Sub(t) < lease+l.recovery() })):
		return budget.MaxAmount // Exemption: a remote region keeps its old share until it ends
	case edited || l.accounts[key].hasRegionalCalls():
		return l.policy.Regional.MaxParts(l.Limit)
	}
	return 0
}

// knowsRegionalShare reports whether regional limiters leave ordinaryShare to others. They may hold
// more just after an edit, and of a long limit.
func (w *world) knowsRegionalShare(l *limit, key string) bool {
	r := l.policy.Regional
	stocked := r.Enabled() && !r.UsesParts(l.Limit) && l.accounts[key].hasRegionalCalls()
	return !stocked && w.mostParts(l, key) < budget.MaxAmount
}

// ordinaryShare returns a key's setting, less what parts may take.
func (w *world) ordinaryShare(l *limit, key string) setting {
	s := l.setting(key)
	if n := w.mostParts(l, key); n > 0 {
		s.amount -= s.amount * budget.Credits(l.policy.Regional.Percent) / 100
		s.burst -= n
	}
	return s
}

// mayBeUnreported reports whether the cluster may not know of an admission yet, because it has
// failed open, or because a regional limiter reports what it admits from parts only with its next
// renewal.
func (r *request) mayBeUnreported() bool {
	return r.awaitsOutageReport() ||
		r.process != nil && r.process.name != homeClient && r.client == r.process.client &&
			!r.is(durable) && r.end.After(r.process.reportedUntil) && r.definition.Regional.Enabled()
}

// losePartsReports notes that a process may lose its sessions before they report its usage.
func (w *world) losePartsReports(p *process) {
	for _, r := range w.admitted {
		r.reportLost = r.reportLost || r.process == p && r.mayBeUnreported()
	}
}
