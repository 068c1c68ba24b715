package ledger

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// To restore a ledger, call SetRules and Roll on a new one, and then ReadLimits for each budget,
// ReadSnapshot and RestoreCounters.

// SetReadOnly makes a new ledger restore its accounts into less memory. Afterwards
// the caller may only check it and write snapshots, on one goroutine.
func (ld *Ledger) SetReadOnly() { ld.readOnly = true }

// ReadLimits restores the limits of a budget from their items, and reads their accounts. It returns
// the limits, read-only and in b's order. The caller restores the overrides of single keys.
func (ld *Ledger) ReadLimits(
	in *codec.Reader, b budget.Budget, items []LimitItem, settings *keys.Table,
) ([]*Limit, error) {
	if err := validateRestored(b.Template, b.Limits...); err != nil {
		return nil, err
	}
	if len(items) != len(b.Limits) {
		return nil, fmt.Errorf("%d limit states for %d limits", len(items), len(b.Limits))
	}
	var limits []*Limit
	spec := keySpecOf(b)
	for i, item := range items {
		l := ld.newLimit(item, b.Limits[i], b.Name, spec)
		l.sharing, l.settings, l.plans = b.Sharing, settings, planAmounts(b, i)
		l.regional = b.Regional
		if err := l.restoreOverrides(item); err != nil {
			return nil, err
		}
		l.restoreDebts(item.Debts)
		if err := l.readTables(in, item); err != nil {
			return nil, err
		}
		if err := l.readNetworkChanges(in, item.NetworkChanges); err != nil {
			return nil, err
		}
		limits = append(limits, l)
		ld.limits[l.serial] = l
		l.registerAccounts()
		if err := l.restoreAlignment(); err != nil {
			return nil, err
		}
		l.rollHeap().Push(l)
	}
	ld.byBudget[b.Name] = limits
	return limits, nil
}

// newLimit returns the limit of an item, without accounts, overrides and debts.
func (ld *Ledger) newLimit(item LimitItem, l budget.Limit, name string, spec keySpec) *Limit {
	extra := cmp.Or(item.Keys, &limitKeysItem{})
	return &Limit{spec: l, ledger: ld, budget: name, keyspec: spec, serial: item.Serial,
		window: item.Window, closedUntil: item.ClosedUntil, writtenOff: item.WrittenOff,
		rateHistory: item.RateHistory, lineage: cmp.Or(extra.Lineage, item.Serial), rates: extra.Rates,
		created: item.Created, timedUntil: item.TimedUntil, lostLeasesEnd: item.LostLeasesEnd,
		extendedUntil: item.ExtendedUntil, phase: item.Phase, alignment: alignment{rebase: item.Rebase},
		sharesUsage: item.SharesUsage, droppedUntil: item.DroppedUntil}
}

// restoreOverrides restores the rate histories of the plans, and the override for all keys.
func (l *Limit) restoreOverrides(item LimitItem) error {
	for _, saved := range cmp.Or(item.Keys, &limitKeysItem{}).RateHistory {
		if l.plans == nil {
			l.plans = map[string]planLimit{}
		}
		plan := l.plans[saved.Plan]
		plan.rateHistory = saved.RateHistory
		l.plans[saved.Plan] = plan
	}
	for _, saved := range item.Overrides {
		if saved.Key != "" {
			continue
		}
		if l.defaultOverride != nil {
			return fmt.Errorf("limit %d has two overrides for key %q", l.serial, "")
		}
		o := l.NewOverride(nil, "", saved.Amount, saved.Burst, saved.Until)
		l.setDefaultOverride(l.spec, o)
		l.spec = l.spec.With(budget.LimitAmount{Amount: o.Amount(), Burst: o.Burst()})
		if err := validateRestored("", l.spec); err != nil {
			return err
		}
	}
	return nil
}

func (l *Limit) restoreDebts(items []debtItem) {
	for _, item := range items {
		l.setDebt(item.Key, item.Debt)
		l.ledger.debtTimers.set(l, item.Key, item.Debt)
	}
	l.ledger.debtCount += len(l.debts)
}

// ReadSnapshot reads what Snapshot.Write has written. The argument n has the numbers of tombstones,
// retired limits and offsets.
func (ld *Ledger) ReadSnapshot(in *codec.Reader, n Counts) error {
	for i := range n.Tombstones {
		var t tombstoneItem
		if err := in.Decode(&t); err != nil {
			return fmt.Errorf("tombstone %d of %d: %w", i, n.Tombstones, err)
		}
		ld.tombstones[limitName{t.Budget, t.Metric}] = t.Until
		ld.purgeAt = min(ld.purgeAt, t.Until)
	}
	for i := range n.Retired {
		if err := ld.readRetired(in); err != nil {
			return fmt.Errorf("retired limit %d of %d: %w", i, n.Retired, err)
		}
	}
	clear(ld.restoredTables)
	for _, limits := range ld.byBudget { // in any order, since no limit depends on another
		for _, l := range limits {
			if l.table == nil {
				l.predecessors = l.findPredecessors()
			}
			l.updateLoad()
		}
	}
	for i := range n.Offsets {
		o := &offset{}
		if err := in.Decode(o); err != nil {
			return fmt.Errorf("credited account %d of %d: %w", i, n.Offsets, err)
		}
		ld.offsets.remove(accountID{o.Limit, o.Key}) // a duplicate then fails the comparison of hashes
		ld.offsets.add(ld.limits[o.Limit], o)
	}
	return nil
}

func (ld *Ledger) readRetired(in *codec.Reader) error {
	var item retiredItem
	if err := in.Decode(&item); err != nil {
		return err
	}
	if err := validateRestored(item.Template, item.Limit); err != nil {
		return err
	}
	spec := keySpecOf(budget.Budget{Keyed: item.Keyed, Template: item.Template})
	l := ld.newLimit(item.State, item.Limit, item.Budget, spec)
	l.retirement = &retirement{limit: l, retiredAt: item.RetiredAt, leaseExpiry: item.LeaseExpiry,
		lastSerial: item.LastSerial, keepUntil: item.KeepUntil, fullyCovered: item.FullyCovered,
		nextGC: item.NextGC, generation: item.Generation, coveredFrom: item.CoveredFrom,
		residual: item.Residual, nextSweep: item.NextSweep, outlivedBy: item.OutlivedBy}
	if err := l.readTables(in, item.State); err != nil {
		return err
	}
	if ld.limits[l.serial] != nil {
		return fmt.Errorf("duplicate limit %d", l.serial)
	}
	ld.limits[l.serial] = l
	l.registerAccounts()
	ld.indexRetired(l)
	return nil
}

// RestoreCounters counts the restored leases of all holders in the limits' counters.
func (ld *Ledger) RestoreCounters(leases iter.Seq2[Holder, Lease]) {
	for l, outstanding := range ld.sumTimedLeases(leases) { // in any order
		l.counters.timedOutstanding = outstanding
	}
	for _, ls := range leases {
		if l := ld.limits[ls.Limit]; l != nil && l.table != nil {
			counted := min(l.counters.spent, ls.Amount) // by countRow
			l.counters.granted += ls.Amount - counted
			l.counters.spent -= counted
			l.countOutstanding(ls, ls.Amount)
		}
	}
}

// readTables reads the accounts of the limit, by window, and restores its parts.
func (l *Limit) readTables(in *codec.Reader, item LimitItem) (err error) {
	if err := item.Parts.Check(l.Retired()); err != nil {
		return err
	}
	l.parts = item.Parts
	l.indexParts()
	l.trackMemory()
	if item.Table != nil {
		return l.readLineageTable(in, item.Table)
	}
	if l.accounts, err = l.readTable(in, item.Accounts); err != nil {
		return err
	}
	for _, n := range item.Past {
		tbl, err := l.readTable(in, n)
		if err != nil {
			return err
		}
		l.past = append(l.past, tbl)
	}
	for i, tbl := range l.tables() {
		if tbl != nil && i < len(item.TablesUntil) {
			tbl.timedUntil = item.TablesUntil[i]
		}
	}
	l.counters.granted = l.totalCharged()
	return nil
}

// readLineageTable attaches the limit to its table, and reads the rows if it owns them.
func (l *Limit) readLineageTable(in *codec.Reader, item *tableItem) error {
	ld := l.ledger
	t := ld.restoredTables[item.ID]
	if t == nil {
		t = &lineageTable{id: item.ID}
		ld.restoredTables[item.ID] = t
	}
	l.table, l.edited, l.inheritedUntil, l.started = t, item.Edited, item.InheritedUntil, item.Started
	l.reservedUntil = item.ReservedUntil
	if !item.Owner {
		return nil
	}
	if t.owner != nil {
		return fmt.Errorf("limits %d and %d own the same accounts", t.owner.serial, l.serial)
	}
	t.owner, t.sweep = l, item.Sweep
	if t.sweep.Due != 0 {
		ld.sweeps.Push(t)
	}
	if ld.readOnly {
		t.SetReadOnly()
	}
	return t.Load(in, item.Rows, ld.now, l.countRow)
}

// readNetworkChanges reads the n items that follow the accounts of an active limit.
func (l *Limit) readNetworkChanges(in *codec.Reader, n int) error {
	for i := range n {
		var c networkChange
		if err := in.Decode(&c); err != nil {
			return fmt.Errorf("change %d of %d of networks: %w", i, n, err)
		}
		if !c.Network.IsValid() || len(c.RateHistory) == 0 || len(c.RateHistory) > maxRateHistory {
			return fmt.Errorf("network %s has %d earlier rates", c.Network, len(c.RateHistory))
		}
		l.logNetworkChange(c)
	}
	return nil
}

// readTable reads the n accounts of one window.
func (l *Limit) readTable(in *codec.Reader, n int) (*table, error) {
	if n == 0 {
		return nil, nil
	}
	accounts := l.newTable()
	var item accountItem // it escapes, so one serves all accounts
	for i := range n {
		var err error
		if item, err = readAccount(in); err != nil {
			return nil, fmt.Errorf("account %d of %d: %w", i, n, err)
		}
		if !accounts.rows.Load(item.Key, &item.Account) {
			return nil, fmt.Errorf("there are two accounts of key %.40q, or it is out of order", item.Key)
		}
		if item.Creator != 0 {
			accounts.setCreator(item.Key, item.Creator)
		}
		if item.Baseline != nil {
			accounts.setBaseline(item.Key, item.Baseline)
		}
	}
	return accounts, nil
}

// readAccount reads an accountItem. It parses the common form without reflection.
func readAccount(in *codec.Reader) (accountItem, error) {
	p := in.Parser()
	if key, a := parseAccount(&p); !p.Failed() {
		in.Advance(p)
		return accountItem{Key: key, Account: a}, nil
	}
	var item accountItem
	if err := in.Decode(&item); err != nil {
		return item, err
	}
	packed := &item.Account.Timed.Packed // the decoder does not validate a text string
	err := packed.UnmarshalBinary([]byte(*packed))
	return item, err
}

func parseAccount(r *codec.Parser) (key string, a budget.Account) {
	pairs := r.Head(codec.Map)
	if pairs == 2 && r.Key(1) {
		key, pairs = r.Text(), 1
	}
	r.Require(pairs == 1 && r.Key(2))
	prev := uint64(0)
	for range r.Head(codec.Map) {
		field := r.Uint()
		if r.Require(field > prev); r.Failed() {
			return key, a
		}
		prev = field
		switch field {
		case 1:
			a.Used = budget.Credits(r.Int())
		case 2:
			a.Peak = budget.Credits(r.Int())
		case 3:
			a.Askers = r.Uint32()
		case 4:
			a.PrevAskers = r.Uint32()
		case 5:
			a.Tokens = budget.Credits(r.Int())
		case 6:
			a.Parts = r.Uint()
		case 7:
			a.At = budget.Instant(r.Int())
		case 8:
			a.Out = parseOuts(r)
		case 13:
			a.Timed = parseCharges(r)
		default:
			r.Require(false)
		}
	}
	return key, a
}

func parseCharges(r *codec.Parser) (c budget.Charges) {
	fields := r.Head(codec.Map)
	r.Require(fields == 2 || fields == 4)
	c.Sum = budget.Credits(r.IntField(1))
	r.Require(r.Key(2))
	c.List = parseOuts(r)
	if fields == 4 {
		r.Require(r.Key(3) && c.Packed.UnmarshalBinary(r.Bytes()) == nil && r.Key(4))
		c.Base = budget.Instant(r.Int())
	}
	return c
}

func parseOuts(r *codec.Parser) []budget.Out {
	list := make([]budget.Out, r.ArrayLen())
	for i := range list {
		r.Require(r.Head(codec.Map) == 2)
		list[i] = budget.Out{Until: budget.Instant(r.IntField(1)), N: budget.Credits(r.IntField(2))}
	}
	return list
}

// validateRestored rejects a key template or limits that a ledger cannot be built from: a field is
// out of its range, or a divisor is 0. Constraints between fields are left to the invariants.
func validateRestored(template string, limits ...budget.Limit) error {
	if template != "" {
		if _, err := budget.ParseTemplate(template); err != nil {
			return err
		}
	}
	for _, l := range limits {
		if l.Amount < 1 || l.Kind == budget.KindSliding && l.Slots < 1 ||
			l.Refills() && (l.Burst < 1 || l.Burst > budget.MaxAmount || l.Lease < 1) ||
			l.Align != "" && (l.Per < 1 || l.Refills()) {
			return fmt.Errorf("limit %+v is incomplete", l)
		}
		if l.Refills() { // skips the constraints between its rate, burst and span
			l.Kind, l.Burst, l.Lease = budget.KindWindow, 0, 0
		}
		if err := l.Validate(); err != nil {
			return err
		}
		if l.Span() < 1 {
			return fmt.Errorf("limit %+v is incomplete", l)
		}
	}
	return nil
}
