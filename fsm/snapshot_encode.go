package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/demand"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/objectowners"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/spend"
)

// Image is an immutable point-in-time view of a State, taken between two entries.
type Image struct {
	head     header
	budgets  []budgetImage // in any order, like the sessions
	ledger   ledger.Snapshot
	receipts []*receipt // oldest first
	sessions cow.List[*session]

	reservations cow.List[*reservation]
	holds        holds.Snapshot
	batches      batches.Snapshot
	usage        usage.Snapshot
	virtualKeys  []*StoredVirtualKey
	objectOwners objectowners.Table
	demand       demand.Snapshot
	upload       [][]byte
	journal      []*spend.Entry
}

type budgetImage struct {
	budget    budget.Budget // with its overrides applied
	revision  uint64
	changes   *keyChanges    // immutable
	dormant   []dormantLimit // immutable
	documents documents.Set
	states    []ledger.LimitSnapshot
	keys      keys.Snapshot
}

// Index returns the raft index of the last entry before the image was taken.
func (img *Image) Index() uint64 { return img.head.Index }

// Hash returns the hash of the encoded snapshot, as 32 hex characters.
func (img *Image) Hash() string {
	h := sha256.New()
	if err := img.Write(h); err != nil {
		panic(violationMessage("Encodable", img.head.Index, img.head.Term, err.Error()))
	}
	return hex.EncodeToString(h.Sum(nil)[:digestSize])
}

// Write encodes the snapshot to w. It fails only if w does.
func (img *Image) Write(w io.Writer) error {
	out := codec.NewWriter(w)
	if err := img.writeItems(out); err != nil {
		return err
	}
	if err := img.usage.Write(out); err != nil {
		return err
	}
	return out.Flush()
}

func (img *Image) writeItems(out *codec.Writer) error {
	if err := out.Encode(img.head); err != nil {
		return err
	}
	budgets := slices.SortedFunc(slices.Values(img.budgets), func(a, b budgetImage) int {
		return cmp.Compare(a.budget.Name, b.budget.Name)
	})
	for i := range budgets {
		if err := budgets[i].write(out, img.head.Rules); err != nil {
			return err
		}
	}
	if err := img.ledger.Write(out); err != nil {
		return err
	}
	if err := cmp.Or(writeAll(out, img.receipts), writeAll(out, img.virtualKeys)); err != nil {
		return err
	}
	if err := img.demand.Write(out); err != nil {
		return err
	}
	if err := img.objectOwners.Write(out); err != nil {
		return err
	}
	sessions := slices.SortedFunc(img.sessions.All(), func(a, b *session) int {
		return cmp.Compare(a.touchedSeq, b.touchedSeq)
	})
	for _, ss := range sessions {
		if err := writeSession(out, ss); err != nil {
			return err
		}
	}
	reservations := slices.SortedFunc(img.reservations.All(), func(a, b *reservation) int {
		return cmp.Compare(a.Session, b.Session)
	})
	return cmp.Or(writeAll(out, reservations), img.holds.Write(out), img.batches.Write(out),
		writeAll(out, img.upload), writeAll(out, img.journal))
}

// writeAll encodes each element as an item.
func writeAll[T any](out *codec.Writer, items []T) error {
	for _, item := range items {
		if err := out.Encode(item); err != nil {
			return err
		}
	}
	return nil
}

func (b *budgetImage) write(out *codec.Writer, v Version) error {
	item := budgetItem{Budget: b.budget, Revision: b.revision, Changes: b.changes,
		Documents: b.documents, Dormant: b.dormant,
		States: make([]ledger.LimitItem, len(b.states))}
	item.Budget.Limits = make([]budget.Limit, len(b.states))
	for i := range b.states {
		item.Budget.Limits[i], item.States[i] = b.states[i].Item()
	}
	item.addKeys(&b.keys, v)
	if err := out.Encode(item); err != nil {
		return err
	}
	for i := range b.states {
		if err := b.states[i].WriteAccounts(out); err != nil {
			return err
		}
	}
	if !v.has(featureKeySettings) {
		return nil
	}
	return b.keys.Write(out)
}

func writeSession(out *codec.Writer, ss *session) error {
	item, err := appendSession(out.Buffer(), ss)
	if err != nil {
		return err
	}
	return out.WriteItem(item)
}

func appendSession(b []byte, ss *session) ([]byte, error) {
	if len(ss.Labels) > 0 || ss.Priority != budget.PriorityNormal || ss.Family != nil {
		return codec.AppendValue(b, ss)
	}
	start := len(b)
	b = append(b, codec.Map+2, 1)
	b = codec.AppendUint(b, uint64(ss.ID))
	b = codec.AppendText(append(b, 2), ss.Budget)
	if ss.Key != "" {
		b[start]++
		b = codec.AppendText(append(b, 3), ss.Key)
	}
	b = codec.AppendUintField(b, start, 4, ss.Seq)
	b[start] += 2
	b = append(b, 5, codec.Map+2, 1)
	decisionStart := len(b) - 2
	b = codec.AppendInt(b, int64(ss.Decided.At))
	var err error
	decided := ss.Decided.Result.expand()
	if b, err = appendResult(append(b, 2), &decided); err != nil {
		return nil, err
	}
	b = codec.AppendUintField(b, decisionStart, 3, ss.Decided.KeyBlocks)
	b = codec.AppendInt(append(b, 6), int64(ss.Touched))
	if len(ss.Asked) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 7), codec.Array, uint64(len(ss.Asked)))
		for _, rec := range ss.Asked {
			start := len(b)
			b = append(b, codec.Map+2, 1)
			b = codec.AppendUint(b, rec.Limit)
			b = codec.AppendInt(append(b, 2), int64(rec.Window))
			b = codec.AppendIntField(b, start, 3, int64(rec.Charged))
			b = codec.AppendIntField(b, start, 4, int64(rec.Metered))
			b = codec.AppendIntField(b, start, 5, int64(rec.Hour))
			b = codec.AppendBoolField(b, start, 6, rec.Parts)
			b = codec.AppendUintField(b, start, 7, uint64(rec.Deadline))
			b = codec.AppendIntField(b, start, 8, int64(rec.HeldBelow))
			if c := rec.Carried; c != nil {
				b[start]++
				b = codec.AppendInt(append(b, 9, codec.Map+4, 1), int64(c.Amount))
				b = codec.AppendInt(append(b, 2), int64(c.End))
				b = codec.AppendUint(append(b, 3), uint64(c.LastLease))
				b = codec.AppendInt(append(b, 4), int64(c.ReportBy))
			}
		}
	}
	if len(ss.Leases) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 8), codec.Array, uint64(len(ss.Leases)))
		for i := range ss.Leases {
			b = appendLease(b, &ss.Leases[i])
		}
	}
	b = codec.AppendUintField(b, start, 12, ss.Client)
	if ss.Owner != "" {
		b[start]++
		b = codec.AppendText(append(b, 13), ss.Owner)
	}
	b = codec.AppendUintField(b, start, 14, uint64(ss.Parent))
	b = appendSource(codec.AppendUintField(b, start, 15, ss.Serial), start, ss.Source)
	b = codec.AppendIntField(b, start, 18, int64(ss.Amount))
	return codec.AppendBoolField(b, start, 19, ss.Completed), nil
}

func appendLease(b []byte, held *ledger.Lease) []byte {
	start := len(b)
	b = append(b, codec.Map+4, 1)
	b = codec.AppendUint(b, uint64(held.ID))
	b = codec.AppendUint(append(b, 2), held.Limit)
	b = codec.AppendInt(append(b, 3), int64(held.Window))
	b = codec.AppendInt(append(b, 4), int64(held.Amount))
	b = codec.AppendIntField(b, start, 5, int64(held.Until))
	b = codec.AppendIntField(b, start, 6, int64(held.Expires))
	b = codec.AppendIntField(b, start, 7, int64(held.Granted))
	b = codec.AppendIntField(b, start, 8, int64(held.Unreturned))
	b = codec.AppendIntField(b, start, 9, int64(held.Hour))
	b = codec.AppendUintField(b, start, 10, uint64(held.Deadline))
	return codec.AppendIntField(b, start, 11, int64(held.End))
}

// addKeys adds a budget's key table to its item, in the format of version v. Before version 7, the
// overrides of keys are stored with their limit.
func (item *budgetItem) addKeys(table *keys.Snapshot, v Version) {
	if v.has(featureKeySettings) {
		item.Keys = table.Item()
		return
	}
	for i := range item.States {
		l := &item.States[i]
		l.Overrides = table.AppendOverrides(slices.Clone(l.Overrides), l.Serial)
	}
}
