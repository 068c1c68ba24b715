package randomlog

import (
	"fmt"
	"strconv"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// credit resets or credits an account, or repeats an earlier command. It verifies from outside that
// a reset makes the whole limit available, and that only a fixed window ever has more than that.
func (l *log) credit() {
	m := l.b.Limits[l.r.IntN(len(l.b.Limits))]
	c := &fsm.Credit{ID: strconv.FormatUint(l.index, 10), Budget: "b", Reset: l.r.IntN(2) == 0}
	if l.b.Keyed {
		c.Key = keys[l.r.IntN(len(keys))]
	}
	if !c.Reset {
		c.Metric, c.Amount = m.Metric, 1+budget.Credits(l.r.Int64N(int64(m.Bound())))
	}
	wait := min(l.wait(), l.wait(), l.wait())
	before, _ := l.s.Budget("b", "")
	res := l.do(wait, fsm.Command{Credit: c})
	after, _ := l.s.Budget("b", "")
	for _, got := range res.Credited {
		// A bucket does not fill to a burst that was raised at the same instant: by an earlier entry,
		// or by this one if an override for all keys has expired.
		whole := got.Limit.Capacity()
		full := whole - max(0, burstOf(after, got.Limit)-burstOf(before, got.Limit))
		open := got.Credited+got.Left > 0 && !got.Limit.Blocked && (wait > 0 || !got.Limit.Refills())
		open = open && len(l.s.BudgetsWithParts()) == 0 // a reset frees no parts
		// A window that a pending leap has passed grants nothing (K7).
		open = open && (got.Limit.Align == "" || got.Left > 0 || l.s.CalendarAt(l.s.T()).LeapBy <= 0)
		if got.Left < got.Before || got.Left > got.Before+got.Credited ||
			c.Reset && open && got.Left < full || got.Left > whole && !got.Limit.Independent() &&
			got.Left > got.Before {
			l.fail("Credited", "%+v has the result %+v", *c, got)
		}
	}
	if res.Code == fsm.CodeDone && l.r.IntN(4) == 0 {
		if again := l.do(0, fsm.Command{Credit: c}); again.Code != fsm.CodeDone || again.Changed {
			l.fail("CreditedOnce", "the retry of %+v has the result %+v", *c, again)
		}
	}
}

// burstOf returns the burst that a budget has in effect for a limit, or 0 if that is not a bucket.
func burstOf(b fsm.BudgetStatus, limit budget.Limit) budget.Credits {
	for _, st := range b.Limits {
		if st.Limit.Same(limit) && limit.Refills() {
			return st.Limit.Capacity()
		}
	}
	return 0
}

func (l *log) fail(invariant, format string, args ...any) {
	if l.broken == nil {
		l.broken = fmt.Errorf("invariant %s is broken: entry %d: %s", invariant, l.index,
			fmt.Sprintf(format, args...))
	}
}

// planNames are the plans of a budget that has any.
var planNames = [...]string{"free", "pro"}

// amounts draws other amounts for some of the limits.
func (l *log) amounts(limits []budget.Limit) (all []budget.LimitAmount) {
	for _, m := range limits {
		a := budget.LimitAmount{Metric: m.Metric, Per: m.Per, Kind: m.Kind,
			Amount: max(1, m.Amount*budget.Credits(30+l.r.Int64N(250))/100)}
		switch n := l.r.IntN(10); {
		case n < 2:
			continue
		case n < 3:
			a.Amount = 0
		case n < 6 && m.Kind == budget.KindBucket:
			a.Burst = max(1, m.Burst*budget.Credits(30+l.r.Int64N(250))/100)
		}
		all = append(all, a)
	}
	return all
}

// withPlans gives a keyed budget new plans, if the log has plans.
func (l *log) withPlans(b budget.Budget) budget.Budget {
	if !l.plans || !b.Keyed || l.s.Version() < fsm.LatestVersion {
		return b
	}
	b = b.Canonical()
	b.Plans = nil
	for _, name := range planNames {
		b.Plans = append(b.Plans, budget.Plan{Name: name, Limits: l.amounts(b.Limits)})
	}
	return b
}

// setKey edits the plans, or replaces some settings of a key.
func (l *log) setKey() {
	if l.r.IntN(4) == 0 {
		l.put(l.withPlans(l.b))
		return
	}
	k := budget.KeySettings{Key: keys[l.r.IntN(len(keys))], Blocked: l.r.IntN(8) == 0}
	if n := l.r.IntN(len(l.b.Plans) + 1); n > 0 {
		k.Plan = l.b.Plans[n-1].Name
	}
	if k.Blocked && l.r.IntN(4) > 0 {
		k.BlockedFor = time.Duration(1 + l.wait())
	}
	if l.r.IntN(3) == 0 {
		for _, a := range l.amounts(l.b.Limits) {
			k.Overrides = append(k.Overrides, budget.KeyOverride{LimitAmount: a,
				For: time.Duration(l.r.Int64N(2) * l.wait())})
		}
	}
	c := &fsm.SetKeys{Budget: "b", Keys: []budget.KeySettings{k}, Fields: budget.KeyAll}
	if res := l.do(min(l.wait(), l.wait()), fsm.Command{SetKeys: c}); res.Code == fsm.CodeDone {
		l.rev = res.Revision
	}
}
