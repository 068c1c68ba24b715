package ledger

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/accounttable"
)

// This file converts the accounts of cluster version 9 to those of package account, by asking the
// old code what counts against each key. No key has more left afterwards than before.

// UseAccounts says whether new limits get the accounts of version 10. It converts no limit.
func (ld *Ledger) UseAccounts(use bool) { ld.usesAccounts = use }

// ConvertAccounts converts all limits, and calls UseAccounts. It reads every account once. Leases
// must be followed by RestoreCounters.
func (ld *Ledger) ConvertAccounts() {
	ld.usesAccounts = true
	tables := map[*Limit]*lineageTable{}
	for _, l := range ld.limits { // in any order, since nothing changes yet
		if l.table == nil {
			tables[l] = l.convertedTable()
		}
	}
	heirs := map[*Limit]*Limit{}
	for _, limits := range ld.byBudget { // in any order
		pairPredecessors(limits, heirs)
	}
	for id := range ld.offsets.byAccount { // in any order
		ld.offsets.remove(id)
	}
	ld.sweep = Sweep{}
	for _, serial := range slices.Sorted(maps.Keys(ld.limits)) {
		if l := ld.limits[serial]; tables[l] != nil {
			if len(l.rateHistory) > 0 {
				l.edited = ld.now
			}
			l.dropV9Accounts()
			if heir := heirs[l]; heir != nil { // it has a larger serial number, and is attached later
				l.table = tables[heir]
				l.table.id = min(l.table.id, l.serial)
				l.recount()
			} else {
				l.attachTable(tables[l])
			}
		}
	}
}

// pairPredecessors maps retired limits to the active limit of a budget whose accounts get their
// refunds. A limit has only one table, so the successor with the longest period is chosen.
//
// A refund must not take the charge of another lease. So the successor must count all open leases
// of the retired limit until they end, and must not have merged them with those of a sibling.
func pairPredecessors(limits []*Limit, heirs map[*Limit]*Limit) {
	longestFirst := func(a, b *Limit) int { return cmp.Compare(b.spec.Per, a.spec.Per) }
	for _, l := range slices.SortedStableFunc(slices.Values(limits), longestFirst) {
		for generation := range l.generations() {
			p := generation[0]
			if len(generation) == 1 && heirs[p.limit] == nil && !p.templateChanged &&
				p.coverStart() == 0 && p.omitUntil <= l.now() && p.lastLeaseExpiry() > l.now() {
				heirs[p.limit] = l
			}
		}
	}
}

// convertedTable returns the limit's accounts. A retired limit keeps them only if no active limit
// counts them.
func (l *Limit) convertedTable() *lineageTable {
	t := &lineageTable{id: l.serial}
	switch {
	case l.spec.Align == "":
	case l.Retired(): // its leases are charged until they expire: see chargeEnd
		l.started = l.retirement.leaseExpiry - 1
	default:
		l.started = l.windowStart()
	}
	earlier := l.predecessors
	if l.Retired() {
		earlier = l.findPredecessors()
	}
	var r accounttable.Row
	add := func(key string) {
		if _, done := t.Find(key); done {
			return
		}
		if l.Retired() {
			l.convertRemoved(key, earlier, &r)
		} else {
			l.convertAccount(key, &r)
		}
		if !r.Idle() || r.Holders|r.PrevHolders != 0 || r.Tenants != nil || r.Limit.Held > 0 {
			t.Put(key, -1, &r)
		}
	}
	if l.Retired() && l.hasSuccessor() {
		return t
	}
	stored := l.tables()
	for _, p := range earlier {
		l.inheritedUntil = max(l.inheritedUntil, p.lastLeaseExpiry())
		if !p.templateChanged {
			stored = append(stored, p.limit.tables()...)
		}
	}
	for _, tbl := range stored {
		for row := range int32(tbl.len()) {
			add(tbl.rows.Key(row))
		}
	}
	for key := range l.debts { // in any order, like the offsets
		add(key)
	}
	for id := range l.ledger.offsets.byAccount {
		if id.limit == l.serial {
			add(id.key)
		}
	}
	if !l.keyspec.keyed {
		add("")
	}
	return t
}

func (l *Limit) hasSuccessor() bool {
	return slices.ContainsFunc(l.ledger.byBudget[l.budget], func(next *Limit) bool {
		return next.spec.Metric == l.spec.Metric && next.serial > l.retirement.lastSerial
	})
}

// setCharges makes r an account at present that has some charges, and remembers them for memory.
func (l *Limit) setCharges(r *accounttable.Row, charges []budget.Out, limit account.Limit) {
	now := l.now()
	history := account.Limit{Kind: account.Slots, Amount: 1, Per: max(l.spec.Per, l.retention())}
	for _, p := range l.predecessors {
		history.Per = max(history.Per, p.limit.spec.Per, p.limit.spec.Memory())
	}
	if l.spec.Align != "" && !l.Retired() { // a month may be longer than its nominal period
		history.Per = max(history.Per, now.Sub(l.started))
	}
	history.Per = min(history.Per, budget.MaxWait) // a blocked bucket never refills
	r.Init(history, account.Window{}, now)
	r.Serial, r.Holders, r.PrevHolders, r.Tenants = l.serial, 0, 0, nil
	r.RequestAmount, r.Creator = 0, 0
	slices.SortFunc(charges, func(a, b budget.Out) int { return cmp.Compare(a.Until, b.Until) })
	for _, c := range charges {
		list := &r.Spent
		if c.Until > now {
			list = &r.Open
		}
		switch last := len(list.List) - 1; {
		case c.N <= 0 || c.Until <= now.Add(-r.Memory):
			continue
		case last >= 0 && list.List[last].End == c.Until:
			c.N = min(c.N, 2*budget.MaxAmount-list.List[last].N)
			list.List[last].N += c.N
		default:
			list.List = append(list.List, account.Charge{End: c.Until, N: c.N})
		}
		list.Sum += c.N
	}
	window := account.Window{Start: now, End: now + 1}
	if !l.Retired() {
		window = l.accountWindow()
	}
	r.Edit(limit, window)
}

// convertRemoved sets r to the account of key in a limit that was removed. A limit that adopts the
// account must also count what the earlier ones still do.
func (l *Limit) convertRemoved(key string, earlier []predecessor, r *accounttable.Row) {
	uncovered := *l.retirement
	uncovered.coveredFrom = 0
	var charges []budget.Out
	for _, p := range append([]predecessor{{retirement: &uncovered}}, earlier...) {
		if !p.templateChanged {
			charges = append(append(charges, p.charges(key)...), p.deficit(key))
		}
	}
	l.setCharges(r, charges, accountLimit(&l.spec, 0))
}

// convertAccount sets r to the account of key in an active limit.
func (l *Limit) convertAccount(key string, r *accounttable.Row) {
	now, spec := l.now(), l.ownLimit(key)
	spec.Blocked = false
	a := l.accountAt(key, now)
	charges := append(l.ownCharges(&a, key), l.inheritedCharges(key)...)
	l.setCharges(r, charges, l.withParts(accountLimit(&spec, 0), now))
	if l.spec.FirstHit {
		r.Window = account.Window{}
		if end := l.firstHitWindowEnd(&a, key, now); end > now {
			r.Window = account.Window{Start: min(now, end.Add(-l.spec.Per)), End: end}
		}
	}
	l.convertCredits(key, r)
	if l.spec.Refills() {
		l.convertBucket(&a, key, r)
	}
	// Anything that the old rules count for other reasons counts from now.
	if excess := r.Left() - a.Left(spec, l.externalCharges(&a, key, now)); excess > 0 {
		r.Overrun(excess)
	}
	if d := l.debts[key]; !l.debtExpired(d, now) {
		if n := l.overspendOf(d); n > 0 {
			r.Overspend(n)
		}
		r.Debt = min(r.Debt+d.N, budget.MaxAmount)
		r.Overrun(0)
	}
	l.convertDemand(key, r)
}

// ownCharges returns the charges that the limit itself has granted to key, by the instant from
// which they cannot be spent. The account is advanced to the present.
func (l *Limit) ownCharges(a *budget.Account, key string) (charges []budget.Out) {
	switch {
	case l.spec.Concurrent():
		return slices.Clone(a.Out)
	case l.spec.TrailingWindows() > 0:
		for until, n := range l.chargeExpiries(*a, key) {
			charges = append(charges, budget.Out{Until: until.Add(-l.spec.Memory()), N: n})
		}
		return charges
	case l.spec.Timed():
		return append(slices.Clone(a.Timed.Unpacked()), budget.Out{Until: l.windowEnd(), N: a.Used})
	}
	end, unsettled := min(l.untimedExpiry(l.now()), l.accountWindow().End), a.Used
	for _, settled := range a.Out {
		n := min(settled.N, unsettled)
		until := min(max(settled.Until, l.accountWindow().Start+1), end)
		charges, unsettled = append(charges, budget.Out{Until: until, N: n}), unsettled-n
	}
	return append(charges, budget.Out{Until: end, N: unsettled})
}

// inheritedCharges returns key's charges in retired limits. Sliding and first-hit windows count
// them until the end of one of their own windows, which is also how offsets refer to them.
func (l *Limit) inheritedCharges(key string) []budget.Out {
	now, charges := l.now(), l.inheritedChargesAfter(key, 0)
	if l.spec.Lasts() || l.spec.Independent() {
		return charges
	}
	for i, c := range charges {
		if until := l.chargeExpiresAt(c.Until, now); until > now {
			charges[i].Until = until.Add(-l.spec.CountsAfterExpiry())
		} else { // it stays in the history, but must not fall into the key's window
			charges[i].Until = min(c.Until, now.Add(-l.spec.Per))
		}
	}
	return charges
}

// convertCredits applies key's offset. It cancels the earliest charges, since it is safe to keep
// the later ones.
func (l *Limit) convertCredits(key string, r *accounttable.Row) {
	o := l.offsetOf(key)
	if o == nil {
		return
	}
	now := l.now()
	if l.spec.Independent() {
		r.Return(account.Lease{ID: anyLease, End: r.Window.Start + 1}, o.Cancelled.After(now), 0, 0)
	} else {
		for _, c := range l.offsetChargesAfter(key, now) {
			end := max(c.Until.Add(-l.spec.CountsAfterExpiry()), now.Add(-l.spec.Memory())+1)
			r.Return(account.Lease{ID: anyLease, End: end}, -c.N, 0, 0)
		}
	}
	if o.Extra > 0 {
		r.Credit(o.Extra)
	}
	if o.Cancelled.Sum > 0 && o.Uncancelled.Sum == 0 { // the earlier leases are charged nothing
		r.LastReset = account.Reset{NextLease: uint64(o.LastLease) + 1,
			Until: max(now.Add(2*r.Memory), r.Window.End)}
	}
}

// convertBucket sets the gauges of r from the tokens of a, and from its excess.
func (l *Limit) convertBucket(a *budget.Account, key string, r *accounttable.Row) {
	limit := r.Limit
	tokens := min(a.Tokens, limit.Burst-l.externalCharges(a, key, l.now())-a.Charged())
	own := account.Gauge{Burst: limit.Burst, Rate: account.Rate{N: limit.Amount, Per: limit.Per},
		Used: min(max(0, limit.Burst-limit.Held-r.Open.Sum-tokens), limit.Burst)}
	if own.Used > 0 {
		own.Part = min(a.Parts, uint64(limit.Per)-1)
	}
	r.Gauges = append(r.Gauges[:0], own)
	s := a.Size
	if s == nil || s.Excess <= 0 {
		return
	}
	// The tokens may not be capped at a lowered burst yet, so only their difference from the excess
	// tells the usage. The larger gauge also needs room for the open charges.
	larger, level := own, a.Tokens-s.Excess
	larger.Used = min(max(own.Used, limit.Burst-limit.Held-r.Open.Sum-level), 2*budget.MaxAmount)
	larger.Burst = larger.Used + max(own.Burst-own.Used, min(r.Open.Sum, budget.MaxAmount))
	larger.Rate.N, larger.Part = max(own.Rate.N, s.Rate), 0
	if larger.Used > 0 {
		larger.Part = min(s.Parts, uint64(limit.Per)-1)
	}
	if larger.Burst > own.Burst {
		r.Gauges = append(r.Gauges, larger)
	}
}

// convertDemand copies key's holders and tenants, the amount of its last request, and its creator.
func (l *Limit) convertDemand(key string, r *accounttable.Row) {
	if a := l.accounts.get(key); a != nil {
		r.Holders, r.PrevHolders, r.Tenants = a.Askers, a.PrevAskers, a.Tenants.Clone()
	} else if len(l.past) > 0 {
		if previous := l.past[0].get(key); previous != nil {
			r.PrevHolders = previous.Askers
		}
	}
	if at := l.locate(key); at.table != nil {
		r.Creator = at.table.creators[key]
		if !l.spec.Lasts() {
			r.RequestAmount = at.table.rows.Read(at.row, new(budget.Account)).RequestAmount()
		}
	}
}

// dropV9Accounts removes everything that only the old rules read.
func (l *Limit) dropV9Accounts() {
	l.forgiveDebts()
	l.releaseAccounts(l.activeTables())
	l.accounts, l.past, l.predecessors, l.offsets, l.networks = nil, nil, nil, nil, nil
	l.rateHistory, l.writtenOff, l.droppedUntil, l.sharesUsage = nil, 0, 0, false
	l.counters = counters{granted: l.counters.returned, returned: l.counters.returned}
	l.plans = maps.Clone(l.plans)
	for name, plan := range l.plans { // in any order
		plan.rateHistory = nil
		l.plans[name] = plan
		if !plan.hasAmount {
			delete(l.plans, name)
		}
	}
	if r := l.retirement; r != nil {
		r.total, r.residual = nil, budget.Out{}
	}
}

// attachTable gives a limit the table that was converted for it, and counts its accounts.
func (l *Limit) attachTable(t *lineageTable) {
	l.table, t.owner = t, l
	var buf accounttable.Row
	for row := range int32(t.Len()) {
		l.countRow(t.Read(row, &buf))
	}
	l.recount()
	if t.Len() > 0 {
		t.sweepBy(l.now().Add(t.usualPause()))
	}
}
