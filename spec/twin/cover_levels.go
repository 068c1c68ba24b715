package twin

// Check 3 for parent budgets, which the models do not have. The checker calls it EveryLevel:
//
//	what a session admitted on a limit <= what it was granted on each limit above that one
//
// The fourth check counts every granted credit as spent. So a parent's bound covers the admissions
// of its children, whatever a client did with the parent's leases. The log reader checks the same for
// central decisions: each has a charge for every limit of its lineage.

// lineage is a budget and its ancestors, for as long as none of them changes.
type lineage struct {
	index  int32
	budget string
	until  int64 // the instant of the next change, or of the last entry
	limits int   // of all levels
	// above has, for each limit, the enforced limits of its ancestors on which a cost weighs the same.
	above map[*limit][]*limit
}

// draw is what a session took from one lease.
type draw struct {
	session           uint64
	granted, admitted int64
	where             position // of an admission
	account, lineage  int32
}

func (c *checker) addDraw(b *book) {
	if c.hierarchical.has(b.id.session) && !b.id.isDecision() {
		c.draws.Add(b.id.session%grantPartitions,
			&draw{b.id.session, b.amount - b.returned, b.drawn, b.usedAt, b.account, b.lineage})
	}
}

// checkLevels compares the sums of each session. It skips those that ran into debt, because each
// level has its own debts, and those with regional shares, whose credits are reused.
func (c *checker) checkLevels() {
	type sum struct {
		session       uint64
		limit, parent *limit
	}
	for _, p := range c.draws.Keys() {
		granted, admitted := map[sum]int64{}, map[sum]int64{}
		for d := range c.draws.Records(p) {
			lim := c.accounts[d.account].limit
			if lim.Kind == KindSlots { // one slot serves any number of admissions
				granted[sum{session: d.session, parent: lim}] = never
			} else {
				granted[sum{session: d.session, parent: lim}] += d.granted
			}
		}
		for d := range c.draws.Records(p) {
			if d.admitted == 0 || c.indebted.has(d.session) || c.regional.has(d.session) {
				continue
			}
			lim := c.accounts[d.account].limit
			for _, parent := range c.lineages[d.lineage].above[lim] {
				admitted[sum{d.session, lim, parent}] += d.admitted
				n, have := admitted[sum{d.session, lim, parent}], granted[sum{session: d.session, parent: parent}]
				if n > have {
					c.violated(EveryLevel, []position{d.where}, "session %d admitted %s %s on %s, and "+
						"its parent %s granted it only %s", d.session, lim.Amount(n), lim.Metric, lim.Budget,
						parent.Budget, lim.Amount(have))
				}
			}
		}
	}
}
