package transport

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/internal/revision"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Agents recognize an operator's edit by the empty digest, whichever release has made it.
// The sources survive that edit too.
func TestEveryClientKeepsTheOwner(t *testing.T) {
	eachRoute(t, func(t *testing.T, leader *fakeNode, c api) {
		for r := revision.ReleaseAd3b822; r <= revision.Latest; r++ {
			want := budget.Owner{Source: "/b.yaml", Fleet: "f", Digest: "1", Created: true}
			sources := []budget.Source{{Kind: "agent", Record: "r"}}
			commit(t, leader, tenants(func(b *budget.Budget) { b.Owner, b.Sources = want, sources }))
			want.Digest = ""
			ctx := ofRevision(t, r)
			if err := putTenants(ctx, c); err != nil {
				t.Fatal(err)
			}
			resp, err := c.budgets.GetBudget(wire.ForExport(ctx),
				&leasedv1.GetBudgetRequest{Name: "tenants"})
			if err != nil {
				t.Fatalf("revision %d cannot export the budget: %v", r, err)
			}
			got, err := wire.DecodeBudget(resp.GetBudget())
			if err != nil || got.Owner != want || !slices.Equal(got.Sources, sources) {
				t.Errorf("revision %d: got %+v and %v, want %+v and %+v", r, got, err, want, sources)
			}
		}
	})
}
