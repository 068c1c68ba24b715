package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// TestRetriesTellOnce: a request to a deleted budget was decided anew each time that it came. So
// what it told to be spent of the budget above counted as often, and credits came free too early.
func TestRetriesTellOnce(t *testing.T) {
	r := replicasAt(t, LatestVersion)
	all := budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 10, Per: time.Minute}
	one := Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "one", Parent: "all",
		Limits: []budget.Limit{{Metric: "n", Amount: 1, Per: time.Minute}}}}}
	got := r.at(t, 0, put("all", all), one, sessionOn("one", ""))
	ask := lease.Request{Session: got[2].Session, Seq: 1, Revision: got[2].Revision,
		Asks: []lease.Ask{{Limit: 1, Need: 10, Want: 10}}}
	g := r.at(t, 0, Command{Acquire: &ask})[0].Grants[0]
	r.at(t, 0, Command{DeleteBudget: &DeleteBudget{Name: "one"}})
	for range 3 {
		r.at(t, budget.Instant(time.Second), Command{Acquire: &lease.Request{Session: ask.Session, Seq: 2,
			Revision: ask.Revision, Spent: []lease.Spent{{Lease: g.Lease, Amount: 2}}}})
	}
	l := r.a.budgets["all"].states[0]
	if used := l.Status("", budget.Instant(l.Spec().Memory()+g.TTL/2)).Used; used < 8 {
		t.Errorf("%d of 10 credits count after tick 0, want 8 at the least", used)
	}
}
