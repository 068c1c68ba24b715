package transport

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Agents recognize an operator's edit by the empty digest. The sources survive that edit too.
func TestAnEditKeepsTheOwner(t *testing.T) {
	leader, ctx := shared(t), as(t.Context(), "ops")
	c, _ := serve(t, Config{Coordinator: leader, Cluster: leader})
	put := func(amount budget.Credits, owner budget.Owner, sources []budget.Source) {
		b := budget.Budget{Name: "tenants", Owner: owner, Sources: sources,
			Limits: []budget.Limit{{Metric: "m", Amount: amount, Per: time.Hour}}}
		req := &leasedv1.PutBudgetRequest{Budget: wire.EncodeBudget(b)}
		if _, err := c.budgets.PutBudget(ctx, req); err != nil {
			t.Fatal(err)
		}
	}
	want := budget.Owner{Source: "/b.yaml", Fleet: "f", Digest: "1", Created: true}
	sources := []budget.Source{{Kind: "agent", Record: "r"}}
	put(5, want, sources)
	put(6, budget.Owner{}, nil)
	want.Digest = ""
	resp, err := c.budgets.GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: "tenants"})
	if err != nil {
		t.Fatal(err)
	}
	got, err := wire.DecodeBudget(resp.GetBudget())
	if err != nil || got.Owner != want || !slices.Equal(got.Sources, sources) {
		t.Errorf("got %+v and %v, want %+v and %+v", got, err, want, sources)
	}
}
