package admin_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
)

const thirtyDays = 30 * 24 * time.Hour

// newQuotaClient serves the budget api, whose limits are in canonical order.
func newQuotaClient(t *testing.T) *client.Client {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: "m", Amount: 10, Per: time.Minute},
		{Metric: "m", Amount: 10, Per: thirtyDays},
		{Metric: "m", Amount: 10, Align: budget.AlignMonth},
	}})
	t.Cleanup(cluster.Close)
	return cluster.Client()
}

func wantLeft(t *testing.T, c *client.Client, want ...budget.Credits) {
	t.Helper()
	status, err := c.Admin().GetBudget(t.Context(), "api", "")
	var got []budget.Credits
	for _, l := range status.Limits {
		got = append(got, l.Left)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v left and the error %v, want %v", got, err, want)
	}
}

// A month's credit used to raise the limit per minute too.
func TestCreditGoesToTheNamedOrLongestLimit(t *testing.T) {
	for _, c := range []struct {
		target admin.CreditTarget
		want   []budget.Credits
	}{
		{admin.CreditTarget{}, []budget.Credits{10, 15, 15}},
		{admin.CreditTarget{Metric: "m", Kind: budget.KindWindow}, []budget.Credits{10, 15, 15}},
		{admin.CreditTarget{Per: time.Minute}, []budget.Credits{15, 10, 10}},
		{admin.CreditTarget{Zone: budget.NoZone}, []budget.Credits{10, 15, 10}},
		{admin.CreditTarget{Per: thirtyDays, Zone: budget.UTCZone}, []budget.Credits{10, 10, 15}},
		{admin.CreditTarget{Refund: true}, []budget.Credits{10, 10, 10}},
	} {
		synctest.Test(t, func(t *testing.T) {
			api := newQuotaClient(t)
			if _, err := api.Admin().CreditAccount(t.Context(), "api", c.target, 5); err != nil {
				t.Fatalf("%+v: %v", c.target, err)
			}
			wantLeft(t, api, c.want...)
		})
	}
}
