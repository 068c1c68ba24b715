package ledger

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

func TestARequestAmountForgivesNoDebt(t *testing.T) {
	l := newFixture(t).put("b", budget.KindWindow, time.Minute)
	open := func() lease.SessionID { return 1 }
	l.AddDebt("k", l.spec.Amount, open) // which is repaid at once, and uses up the window
	l.AddDebt("k", 30, open)
	l.SetRequestAmount(2)
	l.RepayDebt("k")
	l.AddDebt("k", 1, open)
	l.SetRequestAmount(0)
	if got := l.debtAt("k", l.now()); got != 30 {
		t.Errorf("the key owes %d, want 30", got)
	}
}
