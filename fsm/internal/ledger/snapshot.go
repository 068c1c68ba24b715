package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounts"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/lease/parts"
)

// In a snapshot, each LimitItem is followed by one accountItem for each account of the limit: by
// window from the current one back, and then by key. Then come its networkChanges, oldest first.

// LimitItem is the encoded form of a limit, without its accounts. Its fields correspond to those of
// Limit.
type LimitItem struct {
	Serial      uint64         `cbor:"1,keyasint"`
	Window      budget.Window  `cbor:"2,keyasint"`
	ClosedUntil budget.Instant `cbor:"3,keyasint,omitempty"`
	WrittenOff  budget.Credits `cbor:"4,keyasint,omitempty"`
	// Accounts is the number of accountItems of the current window, and Past that of each window
	// before it.
	Accounts    int                 `cbor:"5,keyasint,omitempty"`
	Past        []int               `cbor:"6,keyasint,omitempty"`
	RateHistory []budget.Pace       `cbor:"7,keyasint,omitempty"`
	Overrides   []keys.OverrideItem `cbor:"10,keyasint,omitempty"` // by key
	Created     budget.Instant      `cbor:"11,keyasint,omitempty"`
	Debts       []debtItem          `cbor:"12,keyasint,omitempty"` // by key
	// TablesUntil has table.timedUntil of the current window and of each before it, if TimedUntil is
	// set.
	TimedUntil  budget.Instant   `cbor:"13,keyasint,omitempty"`
	TablesUntil []budget.Instant `cbor:"14,keyasint,omitempty"`
	Keys        *limitKeysItem   `cbor:"30,keyasint,omitempty"`

	LostLeasesEnd budget.Instant `cbor:"31,keyasint,omitempty"`
	Parts         parts.Table    `cbor:"40,keyasint,omitzero"`
	ExtendedUntil budget.Instant `cbor:"41,keyasint,omitempty"`
	Rebase        rebase         `cbor:"50,keyasint,omitzero"`
	Phase         time.Duration  `cbor:"51,keyasint,omitempty"`
	SharesUsage   bool           `cbor:"52,keyasint,omitempty"`
	DroppedUntil  budget.Instant `cbor:"60,keyasint,omitempty"`
	// NetworkChanges is the number of items that follow the accounts.
	NetworkChanges int `cbor:"61,keyasint,omitempty"`
	// Table is set from version 10 on.
	Table *tableItem `cbor:"70,keyasint,omitempty"`
}

// tableItem has the fields of a limit that concern its lineageTable. If the limit owns that, its
// rows follow in place of the accountItems.
type tableItem struct {
	ID             uint64         `cbor:"1,keyasint"`
	Owner          bool           `cbor:"2,keyasint,omitempty"`
	Rows           int            `cbor:"3,keyasint,omitempty"`
	Sweep          tableSweep     `cbor:"4,keyasint,omitzero"`
	Edited         budget.Instant `cbor:"5,keyasint,omitempty"`
	InheritedUntil budget.Instant `cbor:"6,keyasint,omitempty"`
	Started        budget.Instant `cbor:"7,keyasint,omitempty"`
	ReservedUntil  budget.Instant `cbor:"8,keyasint,omitempty"`
}

type accountItem struct {
	Key     string         `cbor:"1,keyasint,omitempty"`
	Account budget.Account `cbor:"2,keyasint"`
	Creator uint64         `cbor:"3,keyasint,omitempty"` // the client, for a sample of the keys

	Baseline *baseline `cbor:"4,keyasint,omitempty"`
}

type debtItem struct {
	Key  string `cbor:"1,keyasint,omitempty"`
	Debt debt   `cbor:"2,keyasint"`
}

// limitKeysItem has the fields of a limit that concern plans and keys.
type limitKeysItem struct {
	Lineage     uint64          `cbor:"1,keyasint,omitempty"` // 0 stands for the limit's serial number
	Rates       keyRates        `cbor:"2,keyasint,omitzero"`
	RateHistory []planRatesItem `cbor:"3,keyasint,omitempty"` // by plan
}

type planRatesItem struct {
	Plan        string        `cbor:"1,keyasint"`
	RateHistory []budget.Pace `cbor:"2,keyasint"`
}

type tombstoneItem struct {
	Budget string         `cbor:"1,keyasint"`
	Metric string         `cbor:"2,keyasint"`
	Until  budget.Instant `cbor:"3,keyasint"`
}

// retiredItem is the encoded form of a retired limit. Most fields correspond to those of
// retirement.
type retiredItem struct {
	Limit budget.Limit `cbor:"1,keyasint"`
	State LimitItem    `cbor:"2,keyasint"`
	// Budget, Keyed and Template are those of the limit's budget, and make the keys of its accounts.
	Budget       string         `cbor:"3,keyasint"`
	Keyed        bool           `cbor:"4,keyasint,omitempty"`
	Template     string         `cbor:"5,keyasint,omitempty"`
	RetiredAt    budget.Instant `cbor:"6,keyasint"`
	LeaseExpiry  budget.Instant `cbor:"7,keyasint"`
	LastSerial   uint64         `cbor:"8,keyasint"`
	KeepUntil    budget.Instant `cbor:"9,keyasint"`
	NextGC       budget.Instant `cbor:"10,keyasint"`
	FullyCovered bool           `cbor:"11,keyasint,omitempty"`

	Generation  uint64         `cbor:"12,keyasint,omitempty"`
	CoveredFrom budget.Instant `cbor:"13,keyasint,omitempty"`
	Residual    budget.Out     `cbor:"14,keyasint,omitzero"`
	NextSweep   budget.Instant `cbor:"15,keyasint,omitempty"`
	OutlivedBy  []uint64       `cbor:"16,keyasint,omitempty"`
}

// LimitSnapshot is a point-in-time copy of a limit.
type LimitSnapshot struct {
	item   LimitItem    // without the overrides of keys
	limit  budget.Limit // as the budget defines it
	debts  map[string]debt
	tables []tableSnapshot // of the current window, and of each before it that has accounts

	networks []networkChange
	rows     *accounttable.Snapshot // nil unless the limit owns a lineageTable
	now      budget.Instant
}

type tableSnapshot struct {
	rows      accounts.Snapshot
	creators  map[string]uint64
	baselines map[string]*baseline
}

// Snapshot returns the limit as it is now. A frozen snapshot never changes, and may be written by
// another goroutine. Any other snapshot is valid until the next change of the ledger.
func (l *Limit) Snapshot(frozen bool) LimitSnapshot {
	if frozen {
		l.debtsShared = true
	}
	snap := LimitSnapshot{limit: l.Definition(), debts: l.debts,
		item: LimitItem{Serial: l.serial, Window: l.window, ClosedUntil: l.closedUntil,
			Created: l.created, WrittenOff: l.writtenOff, Accounts: l.accounts.len(),
			RateHistory: slices.Clone(l.rateHistory), LostLeasesEnd: l.lostLeasesEnd,
			SharesUsage: l.sharesUsage, DroppedUntil: l.droppedUntil}}
	snap.item.Overrides, snap.item.Keys = l.defaultOverrideItems(), l.keysItem()
	snap.item.ExtendedUntil, snap.item.Rebase = l.extendedUntil, l.rebase
	snap.item.Parts, snap.item.Phase = l.parts, l.phase
	if l.networks != nil {
		snap.networks, snap.item.NetworkChanges = l.networks.changes, len(l.networks.changes)
	}
	if t := l.table; t != nil {
		item := &tableItem{ID: t.id, Edited: l.edited, InheritedUntil: l.inheritedUntil,
			ReservedUntil: l.reservedUntil,
			Started:       l.started}
		if l.ownsTable() {
			item.Owner, item.Rows, item.Sweep = true, t.Len(), t.sweep
			snap.rows, snap.now = t.Snapshot(frozen), l.now()
		}
		snap.item.Table = item
	}
	snap.addTable(l.accounts, frozen)
	for _, tbl := range l.past {
		snap.item.Past = append(snap.item.Past, tbl.len())
		snap.addTable(tbl, frozen)
	}
	if snap.item.TimedUntil = l.timedUntil; l.timedUntil > 0 {
		snap.item.TablesUntil = make([]budget.Instant, 1+len(l.past))
		for i, tbl := range l.tables() {
			if tbl != nil {
				snap.item.TablesUntil[i] = tbl.timedUntil
			}
		}
	}
	return snap
}

func (s *LimitSnapshot) addTable(t *table, frozen bool) {
	if t.len() == 0 {
		return
	}
	snap := tableSnapshot{t.rows.Snapshot(frozen), t.creators, t.baselines}
	if frozen {
		snap.creators, snap.baselines = maps.Clone(t.creators), maps.Clone(t.baselines)
	}
	s.tables = append(s.tables, snap)
}

// keysItem returns the limit's state for plans and keys, or nil if it has none.
func (l *Limit) keysItem() *limitKeysItem {
	item := limitKeysItem{Rates: l.rates}
	if l.lineage != l.serial {
		item.Lineage = l.lineage
	}
	for name, plan := range l.plans { // in any order: the list is sorted
		if len(plan.rateHistory) > 0 {
			item.RateHistory = append(item.RateHistory, planRatesItem{name, plan.rateHistory})
		}
	}
	if item.Lineage == 0 && item.Rates == (keyRates{}) && item.RateHistory == nil {
		return nil
	}
	slices.SortFunc(item.RateHistory,
		func(a, b planRatesItem) int { return cmp.Compare(a.Plan, b.Plan) })
	return &item
}

// defaultOverrideItems returns the override for all keys, if the limit has one.
func (l *Limit) defaultOverrideItems() []keys.OverrideItem {
	if o := l.defaultOverride; o != nil {
		return []keys.OverrideItem{o.Item()}
	}
	return nil
}

// Item returns the limit's definition and its encoded form, without the overrides of single keys.
func (s *LimitSnapshot) Item() (budget.Limit, LimitItem) {
	item := s.item
	item.Debts = debtItems(s.debts)
	return s.limit, item
}

func debtItems(all map[string]debt) (items []debtItem) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		items = append(items, debtItem{key, all[key]})
	}
	return items
}

// WriteAccounts writes the accounts and the changes of networks that follow the limit's item.
func (s *LimitSnapshot) WriteAccounts(out *codec.Writer) error {
	if s.rows != nil {
		return s.rows.Write(out, s.now)
	}
	for i := range s.tables {
		if err := writeTable(out, &s.tables[i]); err != nil {
			return err
		}
	}
	for _, change := range s.networks {
		if err := out.Encode(change); err != nil {
			return err
		}
	}
	return nil
}

// writeTable writes the accounts of one window, by key.
func writeTable(out *codec.Writer, t *tableSnapshot) error {
	for key, a := range t.rows.Sorted() {
		var item []byte
		var err error
		if b := t.baselines[key]; b != nil {
			item, err = codec.AppendValue(out.Buffer(), accountItem{key, *a, t.creators[key], b})
		} else {
			item, err = appendAccount(out.Buffer(), key, a, t.creators[key])
		}
		if err != nil {
			return err
		}
		if err := out.WriteItem(item); err != nil {
			return err
		}
	}
	return nil
}

// appendAccount appends an account as an accountItem.
func appendAccount(b []byte, key string, a *budget.Account, creator uint64) ([]byte, error) {
	if a.Tenants != nil || a.Ticked != nil || a.Size != nil || creator != 0 {
		return codec.AppendValue(b, accountItem{Key: key, Account: *a, Creator: creator})
	}
	if key == "" {
		b = append(b, codec.Map+1, 2)
	} else {
		b = append(codec.AppendText(append(b, codec.Map+2, 1), key), 2)
	}
	start := len(b)
	b = append(b, codec.Map+2, 1)
	b = codec.AppendInt(b, int64(a.Used))
	b = codec.AppendInt(append(b, 2), int64(a.Peak))
	b = codec.AppendUintField(b, start, 3, uint64(a.Askers))
	b = codec.AppendUintField(b, start, 4, uint64(a.PrevAskers))
	b = codec.AppendIntField(b, start, 5, int64(a.Tokens))
	b = codec.AppendUintField(b, start, 6, a.Parts)
	b = codec.AppendIntField(b, start, 7, int64(a.At))
	if len(a.Out) > 0 {
		b[start]++
		b = appendOuts(append(b, 8), a.Out)
	}
	if len(a.Timed.List) > 0 {
		b[start]++
		b = appendCharges(append(b, 13), a.Timed)
	}
	return b, nil
}

func appendCharges(b []byte, c budget.Charges) []byte {
	start := len(b)
	b = codec.AppendInt(append(b, codec.Map+2, 1), int64(c.Sum))
	b = appendOuts(append(b, 2), c.List)
	b = codec.AppendBytesField(b, start, 3, []byte(c.Packed))
	return codec.AppendIntField(b, start, 4, int64(c.Base))
}

func appendOuts(b []byte, list []budget.Out) []byte {
	b = codec.AppendHead(b, codec.Array, uint64(len(list)))
	for _, out := range list {
		b = codec.AppendInt(append(b, codec.Map+2, 1), int64(out.Until))
		b = codec.AppendInt(append(b, 2), int64(out.N))
	}
	return b
}

// Snapshot is a point-in-time copy of the ledger's tombstones, retired limits and credit offsets.
type Snapshot struct {
	tombstones []tombstoneItem // in any order, like the others
	retired    []retiredSnapshot
	offsets    cow.List[*offset]
}

type retiredSnapshot struct {
	LimitSnapshot
	item retiredItem // without Limit and State
}

// Snapshot returns the state that belongs to no active limit. Frozen is as for Limit.Snapshot.
func (ld *Ledger) Snapshot(frozen bool) Snapshot {
	s := Snapshot{offsets: ld.offsets.list.Snapshot(frozen), tombstones: ld.tombstoneItems()}
	for _, r := range ld.retired {
		s.retired = append(s.retired, r.snapshot(frozen))
	}
	return s
}

func (ld *Ledger) tombstoneItems() []tombstoneItem {
	items := make([]tombstoneItem, 0, len(ld.tombstones))
	for name, until := range ld.tombstones { // in any order, since the callers sort
		items = append(items, tombstoneItem{name.budget, name.metric, until})
	}
	return items
}

// Write writes the tombstones by name, the retired limits with their accounts by serial number, and
// the offsets by limit and key.
func (s *Snapshot) Write(out *codec.Writer) error {
	for _, t := range slices.SortedFunc(slices.Values(s.tombstones), tombstoneItem.compare) {
		if err := out.Encode(t); err != nil {
			return err
		}
	}
	for _, r := range slices.SortedFunc(slices.Values(s.retired), retiredSnapshot.compare) {
		if err := r.write(out); err != nil {
			return err
		}
	}
	for _, o := range slices.SortedFunc(s.offsets.All(), compareOffsets) {
		if err := out.Encode(o); err != nil {
			return err
		}
	}
	return nil
}

func (t tombstoneItem) compare(u tombstoneItem) int {
	return cmp.Or(cmp.Compare(t.Budget, u.Budget), cmp.Compare(t.Metric, u.Metric))
}

func (r *retirement) snapshot(frozen bool) retiredSnapshot {
	l := r.limit
	return retiredSnapshot{l.Snapshot(frozen), retiredItem{Budget: l.budget, Keyed: l.keyspec.keyed,
		Template: l.keyspec.text, RetiredAt: r.retiredAt, LeaseExpiry: r.leaseExpiry,
		LastSerial: r.lastSerial, KeepUntil: r.keepUntil, NextGC: r.nextGC,
		FullyCovered: r.fullyCovered, Generation: r.generation, CoveredFrom: r.coveredFrom,
		Residual: r.residual, NextSweep: r.nextSweep, OutlivedBy: r.outlivedBy}}
}

func (r retiredSnapshot) compare(q retiredSnapshot) int {
	return cmp.Compare(r.LimitSnapshot.item.Serial, q.LimitSnapshot.item.Serial)
}

func (r retiredSnapshot) write(out *codec.Writer) error {
	r.item.Limit, r.item.State = r.limit, r.LimitSnapshot.item
	if err := out.Encode(r.item); err != nil {
		return err
	}
	return r.WriteAccounts(out)
}
