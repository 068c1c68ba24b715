package fsm

import (
	"io"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/demand"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/objectowners"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/fsm/internal/virtualkeys"
	"github.com/leased-io/leased/internal/documents"
)

// A snapshot is a sequence of CBOR items in this order:
//
//   - one header;
//   - for each budget, by name, one budgetItem, then the accounts of its limits, then its keys;
//   - the tombstones, retired limits and credit offsets: see ledger.Image;
//   - the receipts of credits, oldest first;
//   - the virtual keys, by serial number;
//   - the buckets of object owners;
//   - the sessions, from the least to the most recently touched;
//   - the reservations, by serial number;
//   - the spend ledger: see holds.Header;
//   - the stored batches of direct decisions, by session;
//   - the chunks of a restore's upload, and the entries of its spend journal.
//
// The header and the budgets say how many items follow, and nothing follows the last one. Equal
// states have equal snapshots.

// snapshotFormat and SnapshotVersion identify the encoding of a snapshot. Restore rejects any
// other. The cluster version is a separate number: header.Rules.
const snapshotFormat = "leased state"

// SnapshotVersion is the version of the snapshot format.
const SnapshotVersion = 1

// header is the first item of a snapshot. Its fields mirror those of State. Fields that later
// versions added are omitted when empty, so that older states encode to the same bytes.
type header struct {
	Form       string           `cbor:"1,keyasint"`
	Version    int              `cbor:"2,keyasint"`
	T          budget.Instant   `cbor:"3,keyasint"`
	Epoch      uint64           `cbor:"4,keyasint"`
	Index      uint64           `cbor:"5,keyasint"`
	Term       uint64           `cbor:"6,keyasint"`
	Entries    uint64           `cbor:"7,keyasint"`
	Digest     [digestSize]byte `cbor:"8,keyasint"`
	Last       Counters         `cbor:"9,keyasint"`
	Budgets    int              `cbor:"10,keyasint"`
	Tombstones int              `cbor:"11,keyasint"`
	Sessions   int              `cbor:"12,keyasint"`
	Origin     *origin          `cbor:"13,keyasint,omitempty"`
	Calendar   *calendar.Item   `cbor:"20,keyasint,omitempty"`
	Rules      Version          `cbor:"21,keyasint,omitempty"` // 0 means version 1
	Cluster    string           `cbor:"22,keyasint,omitempty"`
	Retired    int              `cbor:"23,keyasint,omitempty"`
	Reserved   int              `cbor:"24,keyasint,omitempty"` // the number of reservations
	Access     *accessItem      `cbor:"25,keyasint,omitempty"`
	Offsets    int              `cbor:"35,keyasint,omitempty"`
	Receipts   int              `cbor:"36,keyasint,omitempty"`
	Audit      *audit.Snapshot  `cbor:"41,keyasint,omitempty"`
	Usage      *usage.Header    `cbor:"38,keyasint,omitempty"`

	VirtualKeys *virtualkeys.HeaderItem `cbor:"47,keyasint,omitempty"`
	// ObjectSecrets exist since version 8.
	ObjectSecrets []access.ObjectSecret `cbor:"39,keyasint,omitempty"`
	ObjectOwners  objectowners.Header   `cbor:"71,keyasint,omitzero"`
	Demand        demand.Header         `cbor:"72,keyasint,omitzero"`
	Recovered     *RecoveryPoint        `cbor:"60,keyasint,omitempty"`
	Batches       int                   `cbor:"61,keyasint,omitempty"` // the number of sessions
	Holds         holds.Header          `cbor:"70,keyasint,omitzero"`
	// AccountMemory and Sweep exist since version 9.
	AccountMemory int64        `cbor:"80,keyasint,omitempty"`
	Sweep         ledger.Sweep `cbor:"81,keyasint,omitzero"`
	// These exist since version 10.
	Upload      uploadHeader   `cbor:"90,keyasint,omitzero"`
	Journal     int            `cbor:"91,keyasint,omitempty"` // the number of entries
	UnusedUntil budget.Instant `cbor:"92,keyasint,omitempty"`
}

type budgetItem struct {
	Budget    budget.Budget      `cbor:"1,keyasint"` // the definition, without overrides
	Revision  uint64             `cbor:"2,keyasint"`
	States    []ledger.LimitItem `cbor:"3,keyasint"` // of Budget.Limits
	Changes   *keyChanges        `cbor:"4,keyasint,omitempty"`
	Documents documents.Set      `cbor:"32,keyasint,omitempty"`
	Keys      keys.TableItem     `cbor:"30,keyasint,omitzero"`
	Dormant   []dormantLimit     `cbor:"31,keyasint,omitempty"` // since version 10
}

// Snapshot encodes the state to w without modifying it. It fails only if w does.
func (s *State) Snapshot(w io.Writer) error { return s.image(false).Write(w) }

// Hash returns the hash of the encoded snapshot, as 32 hex characters. It costs as much as
// Snapshot.
func (s *State) Hash() string { return s.image(false).Hash() }

// Freeze returns a copy-on-write image of the state, which any goroutine may encode while later
// entries are applied. It takes time in proportion to the numbers of budgets, limits and
// tombstones, and copies 2 bytes for each account. Afterwards the first change of an account copies
// its page of 32 accounts, and the first change of a session copies the session.
func (s *State) Freeze() *Image { return s.image(true) }

// image returns a view of the current state. Unless frozen is set, the view is valid only until the
// next entry, and causes no copy-on-write work.
func (s *State) image(frozen bool) *Image {
	n := s.ledger.Counts()
	img := &Image{head: header{
		ObjectSecrets: s.objectSecrets,

		Form: snapshotFormat, Version: SnapshotVersion, T: s.t, Epoch: s.epoch, Index: s.index,
		Term: s.term, Entries: s.entries, Digest: s.digest, Last: s.last,
		Budgets: len(s.budgets), Tombstones: n.Tombstones, Sessions: len(s.sessions),
		Origin: s.origin, Calendar: s.calendar.Snapshot(), Cluster: s.cluster, Retired: n.Retired,
		Reserved: s.reservations.list.Len(), Audit: s.audit.Snapshot(), Recovered: s.recovered,
		Offsets: n.Offsets, Receipts: len(s.receipts.queue),
		AccountMemory: s.accountMemory, Sweep: s.ledger.Sweep(),
		Upload: s.upload.uploadHeader, Journal: len(s.journal.entries), UnusedUntil: s.unusedUntil,
	}, upload: s.upload.chunks, journal: slices.Clone(s.journal.entries)}
	if s.version.has(featureVersioning) {
		img.head.Rules = s.version
	}
	if s.access.Revision > 0 {
		accessCopy := s.access
		img.head.Access = &accessCopy
	}
	img.budgets = make([]budgetImage, 0, len(s.budgets))
	for _, p := range s.budgets { // in any order, since Write sorts
		img.budgets = append(img.budgets, p.image(frozen))
	}
	img.ledger, img.receipts = s.ledger.Snapshot(frozen), s.receipts.queue
	img.head.VirtualKeys, img.virtualKeys = s.virtualKeys.Snapshot()
	img.head.ObjectOwners, img.objectOwners = s.objectOwners.Snapshot()
	img.head.Demand, img.demand = s.demand.Snapshot()
	img.head.Usage, img.usage = s.usage.Snapshot(frozen)
	img.sessions = s.lru.list.Snapshot(frozen)
	img.reservations = s.reservations.list.Snapshot(frozen)
	img.head.Holds, img.holds = s.holds.Snapshot()
	img.batches = s.batches.Snapshot(frozen)
	img.head.Batches = img.batches.Len()
	return img
}

func (p *policy) image(frozen bool) budgetImage {
	b := budgetImage{budget: p.Budget, revision: p.revision, changes: p.changes,
		documents: p.documents, dormant: p.dormant,
		keys: p.settings.Snapshot(frozen), states: make([]ledger.LimitSnapshot, len(p.states))}
	for i, l := range p.states {
		b.states[i] = l.Snapshot(frozen)
	}
	return b
}
