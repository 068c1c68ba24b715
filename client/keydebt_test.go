package client

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
)

func perHour(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "requests", Amount: amount, Per: time.Hour}
}

// openHourly opens a limiter whose keys have 100 requests an hour.
func openHourly(t *testing.T, f *fake.Cluster, c *Client, opts ...LimiterOption) *KeyedLimiter {
	t.Helper()
	f.PutKeyed("llm", perHour(100))
	k, err := c.Keyed(t.Context(), "llm", opts...)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// overrun has a key use 120 credits on a reservation of 50, and then stay idle.
func overrun(t *testing.T, key Key) {
	t.Helper()
	r, err := key.TryReserve(t.Context(), Cost{"requests": 50})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Settle(Cost{"requests": 120}); err != nil {
		t.Fatal(err)
	}
	pass(evictAfter)
}

// Debts are in the cluster, so keys in debt take no place among MaxKeys.
func TestKeysInDebtRepayWithoutACache(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const debtors = 12
		k := openHourly(t, f, c, MaxKeys(2))
		for i := range debtors {
			overrun(t, k.For(fmt.Sprint("heavy", i)))
		}
		reserves(t, k.For("new"), Allowed)
		if s := k.Status(); s.Refused != 0 {
			t.Errorf("got %+v, want no refusal", s)
		}

		pass(time.Hour) // no caller asks, and the debts are repaid in the next window
		for i := range debtors {
			if used := f.Used("llm", fmt.Sprint("heavy", i), 0); used != 20 {
				t.Errorf("key %d is charged %d in the next window, want its debt of 20", i, used)
			}
		}
		if used := f.Recorded("llm"); used != debtors*120+1 {
			t.Errorf("the usage history has %d, want %d", used, debtors*120+1)
		}
	})
}

func TestAKeyThatIsOpenedAgainOwesItsDebt(t *testing.T) {
	sliding := perHour(100)
	sliding.Kind, sliding.Per = budget.KindSliding, 2*time.Hour
	for name, edited := range map[string]budget.Limit{
		"same limit": perHour(100), "lowered": perHour(50), "replaced": sliding,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				k := openHourly(t, f, c, MaxKeys(1))
				overrun(t, k.For("heavy"))
				reserves(t, k.For("other"), Allowed)
				f.PutKeyed("llm", edited)
				pass(evictAfter)
				reserves(t, k.For("other"), Allowed) // so that the limiter knows of the edit
				pass(evictAfter)
				decides(t, k.For("heavy"), 1, Denied)
			})
		})
	}
}

// A key that is opened again first has the budget's amount, which must not cap its debt.
func TestAnEvictedKeyWithItsOwnAmountRepays(t *testing.T) {
	for _, amount := range []budget.Credits{10, 0} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			k := openHourly(t, f, c, MaxKeys(1))
			limit := perHour(10)
			limit.Blocked = amount == 0
			f.PutKeyed("llm", limit)
			for _, key := range []string{"heavy", "other"} {
				set := admin.LimitSetting{Metric: "requests", Key: key, Amount: 100}
				if _, err := c.Admin().SetLimit(t.Context(), "llm", set); err != nil {
					t.Fatal(err)
				}
			}
			overrun(t, k.For("heavy"))
			reserves(t, k.For("other"), Allowed)
			pass(time.Hour + time.Minute)
			if used := f.Used("llm", "heavy", 0); used != 20 {
				t.Errorf("default %d: charged %d in the next window, want the debt of 20", amount, used)
			}
		})
	}
}

func TestAnEvictedKeyWithLabelsRepays(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutBudget(budget.Budget{Name: "llm", Keyed: true, Template: "{org}/{team}",
			Limits: []budget.Limit{perHour(100)}})
		k, err := c.Keyed(t.Context(), "llm", MaxKeys(1))
		if err != nil {
			t.Fatal(err)
		}
		overrun(t, k.ForLabels(map[string]string{"org": "a", "team": "b"}))
		reserves(t, k.ForLabels(map[string]string{"org": "a", "team": "c"}), Allowed)
		pass(time.Hour + time.Minute)
		if used := f.Used("llm", "a/b", 0); used != 20 {
			t.Errorf("charged %d in the next window, want the debt of 20", used)
		}
	})
}

func TestCloseLeavesEvictedDebtsInTheUsageHistory(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openHourly(t, f, c, MaxKeys(1))
		overrun(t, k.For("a"))
		overrun(t, k.For("b"))
		decides(t, k.For("a"), 1, Denied) // the debt of a is back, and was reported before
		if err := k.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if used := f.Recorded("llm"); used != 240 {
			t.Errorf("the usage history has %d, want 240", used)
		}
	})
}
