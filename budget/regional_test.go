package budget_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestRegionalRejectsUnsuitableBudgets(t *testing.T) {
	for reason, edit := range map[string]func(*budget.Budget){
		"key":          func(b *budget.Budget) { b.Keyed = true },
		"parent":       func(b *budget.Budget) { b.Parent = "all" },
		"strict":       func(b *budget.Budget) { b.Mode = budget.ModeStrict },
		"survive":      func(b *budget.Budget) { b.Regional.Survive = time.Hour },
		"percent":      func(b *budget.Budget) { b.Regional.Percent = 101 },
		"sliding":      func(b *budget.Budget) { b.Limits[0].Kind = budget.KindWindow },
		"slots":        func(b *budget.Budget) { b.Limits[0].Kind = budget.KindSlots },
		"amount":       func(b *budget.Budget) { b.Limits[0].Amount = 1 },
		"microdollars": func(b *budget.Budget) { b.Limits[0].Metric = "microdollars" },
	} {
		b := budget.Budget{Name: "b", Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindSliding, Amount: 100, Per: time.Minute}}}
		b.Regional.Survive = time.Minute
		if err := b.Canonical().Validate(); err != nil {
			t.Fatal(err)
		}
		edit(&b)
		if err := b.Canonical().Validate(); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want an error that mentions %q", err, reason)
		}
		b.Regional = budget.Regional{}
		if err := b.Canonical().Validate(); err != nil {
			t.Errorf("%s, without regional: %v", reason, err)
		}
	}
}

func TestLongestRegionalLease(t *testing.T) {
	longest := budget.Regional{Survive: budget.MaxSurvive}
	if got := longest.LeaseTTL(); got != budget.MaxRegionalLease {
		t.Errorf("the longest lease is %v", got)
	}
	if got := (budget.Regional{}).LeaseTTL(); got != 0 {
		t.Errorf("without the setting, a lease lasts %v", got)
	}
}

func TestPartsWithinIsTheMostThatFitARefill(t *testing.T) {
	l := budget.Limit{Kind: budget.KindBucket, Amount: 70, Burst: 300, Per: time.Second}
	for refill := range l.Amount {
		n := l.PartsWithin(refill, l.Memory())
		if l.PartsRefill(n, l.Memory()) > refill || l.PartsRefill(n+1, l.Memory()) <= refill {
			t.Errorf("got %d parts, want the most that fit a refill of %d", n, refill)
		}
	}
}
