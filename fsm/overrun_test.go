package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestOverrunsTakeLittleOfAnAncestor: one settlement with a timestamp for a token count charged the
// whole parent, though the tenant's own limit was 10.
func TestOverrunsTakeLittleOfAnAncestor(t *testing.T) {
	const absurd, million = budget.MaxAmount, 1_000_000
	team := func(limits ...budget.Limit) Command { return under("org", put("team", limits...)) }
	requests := budget.Limit{Metric: "requests", Amount: 10, Per: time.Hour}
	priced := put("org", budget.Limit{Metric: "cents", Amount: million, Per: time.Hour})
	priced.PutBudget.Budget.Weights = []budget.Weight{{Metric: "cents", Cost: "m", Times: 15}}
	one := func(reserved, used budget.Credits) []Command {
		return []Command{reserveOf(1, "team", reserved), settleOf(1, used)}
	}
	var many, settles []Command
	for id := range byte(10) {
		many, settles = append(many, reserveOf(id, "team", 1)), append(settles, settleOf(id, absurd))
	}
	between := func(c Command) []Command { return []Command{one(4, 0)[0], c, settleOf(1, absurd)} }
	for name, c := range map[string]struct {
		budgets, commands []Command
		want              budget.Credits // used of org
	}{
		"absurd":   {[]Command{team(hourly(10))}, one(1, absurd), 11},
		"moderate": {[]Command{team(hourly(1000))}, one(1000, 1700), 1700},
		"many":     {[]Command{team(hourly(10))}, append(many, settles...), 20},
		"the tighter of two limits": {[]Command{team(hourly(1000),
			budget.Limit{Metric: "m", Amount: 10, Per: time.Minute})}, one(1, absurd), 11},
		"keys": {[]Command{keyed(team(hourly(10)))}, []Command{withKey("x", reserveOf(1, "team", 1)),
			withKey("y", reserveOf(2, "team", 1)), settleOf(1, absurd), settleOf(2, absurd)}, 22},
		"grandparent": {[]Command{under("org", put("unit", hourly(5000))),
			under("unit", put("team", hourly(10)))}, one(1, absurd), 11},
		"only ancestors have the metric": {[]Command{under("org", put("unit", hourly(5000))),
			under("unit", put("team", requests))}, one(100, absurd), 1100},
		"only the parent has it, moderate": {[]Command{team(requests)}, one(4000, 9000), 9000},
		"weights":                          {[]Command{priced, team(hourly(10))}, one(1, absurd), 165},
		"weights, moderate":                {[]Command{priced, team(hourly(10))}, one(1, 5), 75},
		"blocked since": {[]Command{team(hourly(10))},
			between(team(hourly(0).ZeroBlocks())), 8},
		"replaced since": {[]Command{team(hourly(10))},
			between(team(budget.Limit{Metric: "m", Amount: 10, Per: time.Minute})), 14},
		"shared": {[]Command{sharedByKey(put("org", hourly(million)))},
			[]Command{withKey("x", reserveOf(1, "org", 500)), settleOf(1, absurd)}, 5500},
	} {
		t.Run(name, func(t *testing.T) {
			org := put("org", hourly(million))
			if c.budgets[0].PutBudget.Budget.Name == "org" {
				org = c.budgets[0]
			}
			r := replicasAt(t, LatestVersion, append([]Command{org}, c.budgets...)...)
			if r.mustAt(t, 0, c.commands...); r.used("org", "") != c.want {
				t.Errorf("%d are used of the ancestor, want %d", r.used("org", ""), c.want)
			}
		})
	}
}

// TestOverrunsAreRepaidByTheTenant: however often a tenant reports an absurd amount, it takes no
// more of its parent over time than its own limit allows, and one more limit. It is never locked
// out for longer than its debt takes to repay.
func TestOverrunsAreRepaidByTheTenant(t *testing.T) {
	const hours = 6
	for _, kind := range spendingKinds {
		own := hourly(10)
		own.Kind = kind
		r := replicasAt(t, LatestVersion, put("org", budget.Limit{Metric: "m", Amount: 1_000_000,
			Per: 24 * time.Hour}), under("org", put("team", own)))
		granted := 0
		for id := range byte(4 * hours) {
			at := budget.Instant(id) * budget.Instant(15*time.Minute)
			if r.at(t, at, reserveOf(id, "team", 1), settleOf(id, budget.MaxAmount))[0].Code == CodeDone {
				granted++
			}
		}
		if used := r.used("org", ""); used > 10*(hours+2) || granted < hours/2 {
			t.Errorf("%s: %d are used of the parent by %d reservations in %d hours",
				kind, used, granted, hours)
		}
	}
}

// TestOverrunUnderVersion6: old logs replay as they were decided.
func TestOverrunUnderVersion6(t *testing.T) {
	r := replicasAt(t, version6, put("org", hourly(1000)), under("org", put("team", hourly(10))),
		reserveOf(1, "team", 1), settleOf(1, 5000))
	if got := r.used("org", ""); got != 1000 {
		t.Errorf("%d are used of the parent, want 1000", got)
	}
}
