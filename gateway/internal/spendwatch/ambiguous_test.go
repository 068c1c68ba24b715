package spendwatch

import (
	"context"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

// twoZones is a cluster with an account that has exhausted daily limits in two time zones.
type twoZones struct{}

func (twoZones) GetBudget(context.Context, string, string) (st admin.BudgetStatus, _ error) {
	for _, zone := range []string{"Asia/Tokyo", "UTC"} {
		l := budget.Limit{Metric: money.Metric, Align: budget.AlignDay, Zone: zone}
		st.Budget.Limits = append(st.Budget.Limits, l)
		st.Limits = append(st.Limits, admin.LimitUsage{Limit: l})
	}
	return st, nil
}

func (twoZones) Accounts(context.Context, string, admin.AccountQuery) (admin.AccountPage, error) {
	l := admin.AccountLimit{Metric: money.Metric, Align: budget.AlignDay, Amount: 5, Spent: 5}
	return admin.AccountPage{Accounts: []admin.Account{{Limits: []admin.AccountLimit{l, l}}}}, nil
}

func TestAlertsOfAmbiguousLimits(t *testing.T) {
	a := NewAlerter(twoZones{}, slog.New(slog.DiscardHandler))
	err := a.check(t.Context(), []string{"b"}, 100)
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(a)
	if _, err := registry.Gather(); err != nil || len(a.quietUntil) != 2 {
		t.Errorf("got %d warnings, %v; want 2", len(a.quietUntil), err)
	}
}
