package twin

import (
	"cmp"
	"math/bits"
	"slices"
)

// totals are the sums of a check that the report does not have as they are.
type totals struct {
	beforeLog, afterLog              unchecked
	ofEarlierCluster, ofLaterCluster int64 // credits
	// reserved is the part of Report.Untraced that went to durable reservations.
	reserved int64
	// requests counts those that a budget's sessions admitted on each limit of its lineage. A
	// request draws on all of them, so the largest count is that of the budget.
	requests map[requestLane]int64
}

type requestLane struct {
	budget, level string
	lane          int
}

func (c *checker) countUse(b *book, u *use) {
	if !c.inPeriod(u.where, u.last) {
		return
	}
	r := c.report
	r.Credits, r.Admissions = r.Credits+u.n, r.Admissions+u.admissions
	switch {
	case b.id.isDecision():
		r.DirectAdmissions += u.requests
	case b.id.isShare():
		r.PartsCredits += u.n
	}
	if u.distinct {
		r.Requests += u.requests
	} else {
		b.requests += u.requests
	}
}

func (c *checker) countGrant(b *book) {
	if !c.traced.has(b.id.session) && !b.id.isShare() && c.limitOf(b).Kind != KindSlots {
		n := max(0, b.amount-b.returned)
		c.report.Untraced += n
		if b.durable {
			c.totals.reserved += n
		}
	}
	if b.requests > 0 {
		lim := c.limitOf(b)
		lane := requestLane{c.lineages[b.lineage].budget, lim.Budget, lim.lane}
		c.totals.requests[lane] += b.requests
	}
}

func (c *checker) reportTotals() {
	byBudget := map[string]int64{}
	for lane, n := range c.totals.requests {
		byBudget[lane.budget] = max(byBudget[lane.budget], n)
	}
	for _, n := range byBudget {
		c.report.Requests += n
	}
	for _, a := range c.busiestAccounts() {
		fullest := &c.report.FullestInterval
		if boundOf[a.limit.Kind] == Safe {
			fullest = &c.report.Fullest
		}
		if *fullest == nil {
			*fullest = new(a.usage())
			c.named = append(c.named, a)
		}
	}
}

// noteUsage remembers the largest fraction of its bound that clients admitted of an account in the
// selected period. Of equal fractions it keeps the larger amount.
func (c *checker) noteUsage(a *account, s *span, m *meter) {
	admitted, bound := m.admitted(), m.bound
	if s.last < c.periodStart || s.at > c.periodEnd {
		admitted = 0
	}
	b := &a.busiest
	if b.bound == 0 || cmp.Or(compareFractions(admitted, bound, b.admitted, b.bound),
		cmp.Compare(admitted, b.admitted)) > 0 {
		b.admitted, b.bound = admitted, bound
	}
}

// busiestAccounts returns the accounts with admissions, the fullest first.
func (c *checker) busiestAccounts() []*account {
	used := slices.DeleteFunc(slices.Clone(c.accounts), func(a *account) bool {
		return a.busiest.admitted == 0
	})
	slices.SortFunc(used, func(a, b *account) int {
		x, y := a.busiest, b.busiest
		return cmp.Or(compareFractions(y.admitted, y.bound, x.admitted, x.bound),
			cmp.Compare(y.admitted, x.admitted), cmp.Compare(a.index, b.index))
	})
	return used
}

// compareFractions compares a/b with c/d, for numbers that are not negative.
func compareFractions(a, b, c, d int64) int {
	leftHi, leftLo := bits.Mul64(uint64(a), uint64(d))
	rightHi, rightLo := bits.Mul64(uint64(c), uint64(b))
	return cmp.Or(cmp.Compare(leftHi, rightHi), cmp.Compare(leftLo, rightLo))
}

func (a *account) usage() Usage {
	u := Usage{Account: a.limit.Account, Admitted: a.busiest.admitted, Bound: a.busiest.bound}
	u.Key = a.key
	return u
}

// exceeded records a violation of an account's bound.
func (c *checker) exceeded(a *account, s *span, m *meter) {
	if a.exceeded {
		return
	}
	a.exceeded = true
	u := a.usage()
	u.Admitted, u.Bound = m.counted(), m.bound
	c.violated(boundOf[a.limit.Kind], []position{s.where}, "%s, of which clients recorded %s",
		u.describe(), u.Amount(m.admitted()))
}
