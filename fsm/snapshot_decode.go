package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/leased-io/leased/fsm/internal/audit"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/trace"
)

// ErrSnapshot is returned when the input of Restore is not a snapshot in the supported format.
var ErrSnapshot = errors.New("fsm: not a snapshot")

// Restore decodes a whole snapshot and returns its state, which sends trace events to sink. It
// verifies that the state encodes to exactly the bytes that were read. The error matches ErrNewer
// if the snapshot needs a later cluster version than LatestVersion. Any other error matches
// ErrSnapshot, and wraps the error of r if there is one.
//
// Restore does not check the invariants. Every replica holds the state that Apply has produced, so
// rejecting it would leave no node able to start. VerifySnapshot and FSM.Violation report
// violations.
func Restore(r io.Reader, sink trace.Sink) (*State, error) {
	s, _, err := restore(New(sink), r)
	return s, err
}

// restore is like Restore, but fills a new state s, and also returns its Hash.
func restore(s *State, r io.Reader) (_ *State, hash string, err error) {
	hasher := sha256.New()
	if err := s.readItems(codec.NewReader(io.TeeReader(r, hasher))); errors.Is(err, ErrNewer) {
		return nil, "", err
	} else if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	hash = s.Hash()
	if got := hex.EncodeToString(hasher.Sum(nil)[:digestSize]); got != hash {
		return nil, "", fmt.Errorf("%w: it hashes to %s, and what it holds to %s",
			ErrSnapshot, got, hash)
	}
	return s, hash, nil
}

func (s *State) readItems(in *codec.Reader) error {
	h, err := readHeader(in)
	if err != nil {
		return err
	}
	if h.Form != snapshotFormat || h.Version != SnapshotVersion {
		return fmt.Errorf("header: form %.40q version %d, must be %q version %d",
			h.Form, h.Version, snapshotFormat, SnapshotVersion)
	}
	if h.T < 0 || h.T > MaxStamp {
		return fmt.Errorf("header: T is %d, must be in 0..%d", h.T, MaxStamp)
	}
	s.t, s.epoch, s.index, s.term = h.T, h.Epoch, h.Index, h.Term
	s.entries, s.digest, s.last, s.origin = h.Entries, h.Digest, h.Last, h.Origin
	s.cluster, s.recovered, s.accountMemory = h.Cluster, h.Recovered, h.AccountMemory
	if err := (SetCapacity{h.AccountMemory}).Validate(); err != nil && h.AccountMemory != 0 {
		return fmt.Errorf("header: %w", err)
	}
	s.audit = audit.Restore(h.Audit)
	s.setVersion(max(h.Rules, version1))
	s.ledger.UseAccounts(!s.version.before10() && !s.Restoring())
	s.ledger.Roll(h.T)
	if h.Access != nil {
		s.access = newAccessItem(h.Access.Revision, h.Access.Clients)
	}
	if err := s.calendar.Restore(h.Calendar); err != nil {
		return fmt.Errorf("calendar: %w", err)
	}
	for i := range h.Budgets {
		if err := s.readBudget(in); err != nil {
			return fmt.Errorf("budget %d of %d: %w", i, h.Budgets, err)
		}
	}
	if err := s.linkBudgets(); err != nil {
		return err
	}
	counts := ledger.Counts{Tombstones: h.Tombstones, Retired: h.Retired, Offsets: h.Offsets}
	if err := s.ledger.ReadSnapshot(in, counts); err != nil {
		return err
	}
	if err := s.ledger.RestoreSweep(h.Sweep); err != nil {
		return err
	}
	if err := s.readReceipts(in, h.Receipts); err != nil {
		return err
	}
	s.objectSecrets = h.ObjectSecrets
	if err := s.virtualKeys.Restore(in, h.VirtualKeys); err != nil {
		return err
	}
	if err := s.demand.Restore(in, h.Demand); err != nil {
		return err
	}
	if err := s.objectOwners.Restore(in, h.ObjectOwners); err != nil {
		return err
	}
	if err := s.readLeaseHolders(in, &h); err != nil {
		return err
	}
	s.ledger.RestoreCounters(s.leases)
	s.expiryBacklog = s.lru.oldest != nil && s.lru.oldest.expires() <= s.t
	if err := s.usage.Restore(in, h.Usage, s.t); err != nil {
		return err
	}
	switch err := in.Decode(new(any)); {
	case err == nil:
		return errors.New("there is more after the last item")
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("there is more after the last item: %w", err)
	}
	return nil
}

// readLeaseHolders reads the sessions, the reservations, the holds and the stored batches, and then
// the items of a restore.
func (s *State) readLeaseHolders(in *codec.Reader, h *header) error {
	for i := range h.Sessions {
		ss := &session{}
		if err := in.Decode(ss); err != nil {
			return fmt.Errorf("session %d of %d: %w", i, h.Sessions, err)
		}
		s.addSession(ss)
	}
	for i := range h.Reserved {
		r := &reservation{}
		if err := in.Decode(r); err != nil {
			return fmt.Errorf("reservation %d of %d: %w", i, h.Reserved, err)
		}
		s.reservations.add(r)
	}
	if err := s.holds.Restore(in, h.Holds); err != nil {
		return err
	}
	if err := s.batches.Restore(in, h.Batches); err != nil {
		return err
	}
	return s.readRestore(in, h)
}

// readRestore reads what prepares a restore.
func (s *State) readRestore(in *codec.Reader, h *header) error {
	s.upload.uploadHeader, s.unusedUntil = h.Upload, h.UnusedUntil
	for i := range h.Upload.Chunks {
		var chunk []byte
		if err := in.Decode(&chunk); err != nil {
			return fmt.Errorf("chunk %d of %d: %w", i, h.Upload.Chunks, err)
		}
		s.upload.chunks = append(s.upload.chunks, chunk)
	}
	for i := range h.Journal {
		var e spend.Entry
		if err := in.Decode(&e); err != nil {
			return fmt.Errorf("journal entry %d of %d: %w", i, h.Journal, err)
		}
		s.journal.add(e)
	}
	return nil
}

func (s *State) readBudget(in *codec.Reader) error {
	var item budgetItem
	if err := in.Decode(&item); err != nil {
		return err
	}
	settings := keys.NewTable(item.Budget.Name)
	limits, err := s.ledger.ReadLimits(in, item.Budget, item.States, settings)
	if err != nil {
		return err
	}
	p := &policy{Budget: item.Budget, revision: item.Revision, changes: item.Changes,
		documents: item.Documents,
		template:  item.Budget.KeyTemplate(), settings: settings, dormant: item.Dormant}
	s.budgets[p.Name] = p
	s.resolveByName(p)
	p.setLimits(limits)
	for i, l := range limits {
		if err := s.readLegacyOverrides(p, l, item.States[i].Overrides); err != nil {
			return err
		}
	}
	return s.keys.Restore(p.settings, in, item.Keys, p.knowsLineage)
}

// readLegacyOverrides restores the overrides of single keys, which snapshots before version 7 store
// with their limit.
func (s *State) readLegacyOverrides(p *policy, l *ledger.Limit, items []keys.OverrideItem) error {
	for _, saved := range items {
		if saved.Key == "" {
			continue
		}
		k := p.settings.Get(saved.Key)
		if k.Override(l.Lineage()) != nil {
			return fmt.Errorf("limit %d has two overrides for key %q", l.Serial(), saved.Key)
		}
		o := l.NewOverride(nil, saved.Key, saved.Amount, saved.Burst, saved.Until)
		s.keys.Put(p.settings, saved.Key, k.With(l.Lineage(), o))
	}
	return nil
}

// readHeader reads the first item. The header of a newer release may have unknown fields, so the
// version is checked before a decoding error is reported.
func readHeader(in *codec.Reader) (h header, err error) {
	err = in.Decode(&h)
	var known struct {
		Form  string  `cbor:"1,keyasint"`
		Index uint64  `cbor:"5,keyasint"`
		Rules Version `cbor:"21,keyasint"`
	}
	if err == nil {
		known.Form, known.Index, known.Rules = h.Form, h.Index, h.Rules
	} else if in.PeekLenient(&known) != nil {
		known.Rules = 0
	}
	switch {
	case known.Form == snapshotFormat && known.Rules > LatestVersion:
		return h, newer("the snapshot of log entry", known.Index, known.Rules)
	case err != nil:
		return h, fmt.Errorf("header: %w", err)
	}
	return h, nil
}
