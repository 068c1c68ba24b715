package spendwatch

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

const accountsPerPage = 100

// exhausted is a cluster whose budgets have two pages of exhausted accounts.
type exhausted struct{ reads atomic.Int64 }

func (c *exhausted) GetBudget(_ context.Context, name, _ string) (admin.BudgetStatus, error) {
	c.reads.Add(1)
	return admin.BudgetStatus{Budget: budget.Budget{Name: name, Keyed: true},
		Limits: []admin.LimitUsage{{Limit: budget.Limit{Metric: money.Metric,
			Kind: budget.KindWindow, Per: time.Hour}}}}, nil
}

func (*exhausted) Accounts(
	_ context.Context, _ string, q admin.AccountQuery,
) (page admin.AccountPage, _ error) {
	for i := range accountsPerPage {
		page.Accounts = append(page.Accounts, admin.Account{Key: q.Cursor + strconv.Itoa(i),
			Limits: []admin.AccountLimit{{Metric: money.Metric, Kind: budget.KindWindow,
				Per: time.Hour, Amount: budget.MaxAmount, Spent: budget.MaxAmount}}})
	}
	if q.Cursor == "" {
		page.Next = "next"
	}
	return page, nil
}

func TestAKeyCausesOneReadPerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &exhausted{}
		r := NewReporter(c)
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() {
				// The scope lacks the budget's label, so it must select no account.
				got, err := r.Report(t.Context(), "alice", []Scope{{Budget: "b"}})
				if err != nil || len(got.Budgets) > 0 {
					t.Errorf("got %d balances, %v; want none", len(got.Budgets), err)
				}
			})
		}
		callers.Wait()
		_, err := r.Report(t.Context(), "alice", []Scope{{Budget: "other"}})
		if !errors.Is(err, ErrBusy) || c.reads.Load() != 1 {
			t.Errorf("got %v after %d reads, want ErrBusy after 1", err, c.reads.Load())
		}
	})
}

func TestEveryAccountIsLoggedButSeriesAreBounded(t *testing.T) {
	a := NewAlerter(&exhausted{}, slog.New(slog.DiscardHandler))
	if err := a.check(t.Context(), []string{"b", "b"}, 100); err != nil {
		t.Fatal(err)
	}
	series := make(chan prometheus.Metric, 5*accountsPerPage)
	if a.Collect(series); len(series) != 2 || len(a.quietUntil) != 2*accountsPerPage {
		t.Errorf("got %d series and %d warnings", len(series), len(a.quietUntil))
	}
}
