package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestRaisedBurstIsNotUsage: after a bucket of 100 was raised to 1,000, every key was reported to
// have used 900 more than it had.
func TestRaisedBurstIsNotUsage(t *testing.T) {
	withPlan := func(amount, planAmount budget.Credits) Command {
		c := keyed(put("b", limitOfKind(budget.KindBucket, amount, time.Hour)))
		c.PutBudget.Budget.Plans = []budget.Plan{{Name: "pro",
			Limits: []budget.LimitAmount{{Metric: "m", Amount: planAmount}}}}
		return c
	}
	override := func(key string) Command {
		return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: 1000}}
	}
	assign := Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyAll,
		Keys: []budget.KeySettings{{Key: "busy", Plan: "pro"}, {Key: "idle", Plan: "pro"}}}}
	for name, raise := range map[string][]Command{
		"override for all keys": {override("")},
		"override for one key":  {override("busy"), override("idle")},
		"edit":                  {withPlan(1000, 100)},
		"edit of a plan":        {assign, withPlan(100, 1000)},
		"another plan":          {withPlan(100, 1000), assign},
	} {
		r := replicasAt(t, version8) // later versions add the difference to the tokens
		r.at(t, sec(1), withPlan(100, 100), withKey("busy", reserveOf(1, "b", 30)), settleOf(1, 30))
		r.at(t, sec(2), raise...)
		for _, now := range []budget.Instant{sec(2), sec(300), sec(7200)} {
			// A denied request moves the account to the current window.
			r.at(t, min(now, sec(300)), withKey("busy", reserveOf(3, "b", 1000)))
			for key, want := range map[string]budget.Credits{"busy": 30, "idle": 0} {
				if now == sec(7200) {
					want = 0
				}
				st, _ := r.a.BudgetAt("b", key, now)
				rows, _ := r.a.Accounts(AccountQuery{Budget: "b", Key: key}, now)
				if got, row := st.Limits[0], rows[0].Limits[0]; got.Limit.Burst != 1000 ||
					got.Used != want || row.Spent+row.Leased != want {
					t.Errorf("%s: key %s at %d: got %+v and %+v, want %d used", name, key, now, got, row, want)
				}
			}
		}
	}
}

// TestUsageAfterAResetOfARaisedBucket: the tokens that a bucket lacked after its burst was raised
// were still subtracted from its usage after a reset had filled it.
func TestUsageAfterAResetOfARaisedBucket(t *testing.T) {
	for _, key := range []string{"", "k"} {
		r := replicasAt(t, LatestVersion)
		r.at(t, sec(1), keyed(put("b", limitOfKind(budget.KindBucket, 5, time.Hour))),
			withKey("k", reserveOf(1, "b", 5)), settleOf(1, 5))
		r.at(t, sec(2), Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: key, Amount: 10}})
		r.at(t, sec(3), Command{Credit: &Credit{ID: "c", Budget: "b", Key: "k", Reset: true}})
		r.at(t, sec(4), withKey("k", reserveOf(2, "b", 2)), settleOf(2, 2))
		for _, now := range []budget.Instant{sec(4), sec(300)} {
			if st, _ := r.a.BudgetAt("b", "k", now); st.Limits[0].Used != 2 || st.Limits[0].Left != 8 {
				t.Errorf("override for %q, at %d: got %+v, want 2 used and 8 left", key, now, st.Limits[0])
			}
		}
	}
}

// TestCreditIsNotALease: a credit beyond a key's usage was listed as a negative number of leased
// credits, and a reset hid the leases that were still outstanding.
func TestCreditIsNotALease(t *testing.T) {
	eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
		check := func(leased budget.Credits) {
			rows, _ := f.r.a.Accounts(AccountQuery{Budget: "b"}, f.now)
			if got := rows[0].Limits[0]; got.Spent != 0 || got.Leased != leased {
				f.t.Errorf("got %+v, want 0 spent and %d leased", got, leased)
			}
		}
		f.acquire(50, ttl)
		f.credit(500)
		check(50)
		f.do(Command{Return: &Return{Session: 1, Close: true}})
		check(0)
	})
}

// TestResetLeaseIsListedOnlyAsCharged: a lease from before a reset was listed with its whole
// amount, so that the row did not add up.
func TestResetLeaseIsListedOnlyAsCharged(t *testing.T) {
	eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
		f.acquire(50, ttl)
		f.credit(0)
		rows, _ := f.r.a.Accounts(AccountQuery{Budget: "b"}, f.now)
		if got := rows[0].Limits[0]; got.Spent+got.Leased+got.Left != got.Amount {
			f.t.Errorf("got %+v, want Spent, Leased and Left to add up to Amount", got)
		}
	})
}
