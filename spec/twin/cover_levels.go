package twin

// Check 3 for parent budgets, which the models do not have. The checker calls it EveryLevel:
//
//	what a session admitted on a limit <= what it may have spent of each limit above that one
//
// So the fourth check of a parent covers the admissions of its children. The log reader checks the
// same for central decisions: each has a charge for every limit of its lineage.

// lineage is a budget and its ancestors, for as long as none of them changes.
type lineage struct {
	index  int32
	budget string
	until  int64 // the instant of the next change, or of the last entry
	levels int
	limits int // of all levels
	// above has, for each limit, the enforced limits of its ancestors that every admission draws
	// on alike.
	above map[*limit][]*limit
}

// draw is what a session took from one lease: at most spent, and at least admitted. The account is
// anyAccount if the files do not tell it.
type draw struct {
	session          uint64
	spent, admitted  int64
	where            position // of an admission
	account, lineage int32
}

const anyAccount = -1

func (f *facts) addUnknownDraw(u *use) {
	if u.n > 0 && !u.id.isDecision() {
		f.draws.Add(int(u.id.session%grantPartitions),
			&draw{session: u.id.session, spent: u.n, account: anyAccount})
	}
}

func (c *checker) addDraw(b *book) {
	if c.lineages[b.lineage].levels == 1 || b.id.isDecision() {
		return
	}
	d := draw{b.id.session, b.amount - b.returned, b.drawn, b.usedAt, b.account, b.lineage}
	if b.holding.ended != 0 {
		d.spent = b.holding.inUse + b.holding.released
	} else if c.limitOf(b).Kind == KindSlots || b.id.isShare() {
		d.spent = maxQuantity // one slot or part serves any number of admissions
	}
	c.draws.Add(int(d.session%grantPartitions), &d)
}

// checkLevels compares the sums of each session.
func (c *checker) checkLevels() {
	type level struct {
		session uint64
		limit   uint64 // its serial, or 0 for any
	}
	type pair struct {
		child  *limit
		parent level
	}
	for p := range c.draws.Partitions() {
		spent, admitted := map[level]int64{}, map[pair]int64{}
		for d := range c.draws.Records(p) {
			own := level{session: d.session}
			if d.account != anyAccount {
				own.limit = c.accounts[d.account].limit.serial
			}
			spent[own] = min(spent[own]+d.spent, maxQuantity)
		}
		for d := range c.draws.Records(p) {
			if d.admitted == 0 {
				continue
			}
			child := c.accounts[d.account].limit
			for _, above := range c.lineages[d.lineage].above[child] {
				k := pair{child, level{d.session, above.serial}}
				admitted[k] += d.admitted
				if admitted[k] > spent[k.parent]+spent[level{session: d.session}] {
					c.violated(EveryLevel, []position{d.where}, "session %d admitted %s "+
						"on %s, and only %s on its parent %s",
						d.session, child.Quantity(admitted[k]),
						child.Budget, child.Amount(spent[k.parent]), above.Budget)
				}
			}
		}
	}
}
