package sim

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

// accountName names the accounts of one key in a budget's limits on one metric.
type accountName struct{ budget, metric, key string }

// debits are the credits that one admission spent.
type debits struct {
	byAccount map[accountName]int64
	oldest    uint64 // the index of the entry that granted the oldest of them; 0: none
}

// request is what a caller was admitted for. Limits and levels are those that its client knows.
type request struct {
	key, team string
	cost      []budget.Credits // by limit
	limits    []budget.Limit
	levels    budget.Levels
}

// accountKey returns the key that a caller must have in a budget. It does not use the product's
// templates.
func (o Options) accountKey(name, key, team string) string {
	switch {
	case len(o.Above) == 0:
		return key
	case name == "b":
		return strings.ReplaceAll(team, "/", "%2F") + "/" + key
	case name == aboveName(0):
		return team
	}
	return ""
}

// add records an admit event on the lease c.
func (d *debits) add(e *trace.Event, c *claim) {
	if d.byAccount == nil {
		d.byAccount = map[accountName]int64{}
	}
	d.byAccount[accountName{c.tally.limit.budget, c.tally.limit.metric, c.tally.key}] += e.N
	if d.oldest == 0 || c.index < d.oldest {
		d.oldest = c.index
	}
}

func (d *debits) reset() {
	clear(d.byAccount)
	d.oldest = 0
}

// trackParent learns from a committed entry whether "b" has its parent. It reads the commands, so
// that the oracle knows the hierarchy even if the state machine omits a level everywhere.
func (o *oracle) trackParent(e fsm.Entry, results []fsm.Result) {
	for i := range results {
		put := e.Commands[i].PutBudget
		switch {
		case put == nil || put.Budget.Name != "b" || results[i].Code != fsm.CodeDone:
		case put.Budget.Parent == "":
			o.parentSince = math.MaxUint64
		case o.parentSince == math.MaxUint64:
			o.parentSince = o.applied
		}
	}
}

// checkDebits verifies that an admission spent exactly its cost, under the callers' own keys, in
// "b" and in every ancestor. It resets got.
func (w *world) checkDebits(got *debits, requests ...request) {
	defer got.reset()
	// After a change of the parent, older leases may still be spent in the former hierarchy.
	hasParent := got.oldest > w.judge.parentSince
	want := map[accountName]int64{}
	expect := func(r request, name string, limit int) {
		if n := int64(r.cost[limit]); n > 0 {
			key := w.o.accountKey(name, r.key, r.team)
			want[accountName{name, r.limits[limit].Metric, key}] += n
		}
	}
	for _, r := range requests {
		for i := range r.cost {
			if name := aboveOrOwn(r.levels, i); name == "b" || !hasParent {
				expect(r, name, i)
			}
		}
		for i := range w.o.Above {
			if hasParent { // each ancestor has one limit, on requests
				expect(r, aboveName(i), slices.IndexFunc(r.limits, isRequests))
			}
		}
	}
	if !maps.Equal(got.byAccount, want) {
		w.judge.violate(&trace.Event{At: w.now},
			"an admission charged the wrong accounts: got %v, want %v", got.byAccount, want)
	}
}
