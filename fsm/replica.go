package fsm

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/trace"
)

// FSM is one replica: a State behind a lock, and the tables that are not replicated. The owner of
// the log calls Apply and Restore, one at a time. Anyone may call the other methods.
type FSM struct {
	sink    trace.Sink
	rotator Rotator // nil: the only preamble is that of a RestoreBackup

	mu      sync.RWMutex
	state   *State // Restore and RestoreBackup replace it
	digests unreplicated.DigestHistory
	// violation is the invariant that the most recently restored snapshot breaks, or nil.
	violation error

	// rights and version are copies from state, for readers that must not wait for an entry.
	rights  atomic.Pointer[access.Rights]
	version atomic.Uint32

	stopped chan struct{} // closed when the state takes no more entries
	// These have their own locks, and are notified after mu is released. Only
	// QueueGrants is called under mu.
	watches  *unreplicated.Watches
	waitlist Waitlist
}

// NewFSM returns a replica with a new State. The sink may be nil. It is called in log order, from
// within Apply, Snapshot and Restore, and must not call back.
func NewFSM(sink trace.Sink) *FSM {
	f := &FSM{sink: sink, state: New(sink), stopped: make(chan struct{})}
	state := lockedState{f}
	f.watches = unreplicated.NewWatches(state)
	f.waitlist = Waitlist{unreplicated.NewWaitlist(state)}
	f.publishLocked()
	return f
}

// View calls read with the state, which does not change meanwhile. Read must not keep the state,
// change it, or take long, since entries wait for it.
func (f *FSM) View(read func(*State)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	read(f.state)
}

// DigestAt returns what State.Digest was after the log up to index. It reports false if this
// replica has not applied that far, or no longer remembers: it keeps the latest 16,384 entries'
// digests, and none from before a snapshot that it was restored from.
func (f *FSM) DigestAt(index uint64) (digest string, ok bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.digests.At(index)
}

// RecentIndex returns the index nearest to the given one for which DigestAt has a digest, and will
// have it for 8,192 more entries. It returns 0 before the first entry.
func (f *FSM) RecentIndex(index uint64) uint64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.digests.Recent(index)
}

// Rights returns State.Rights without waiting for an entry that is being applied.
func (f *FSM) Rights() *access.Rights { return f.rights.Load() }

// publishLocked updates the copies of the state's rights and version.
func (f *FSM) publishLocked() {
	f.rights.Store(f.state.Rights())
	f.version.Store(uint32(f.state.version))
}

// Stopped returns a channel that is closed when the state machine cannot go on: when the log or a
// snapshot needs a newer release, or an entry cannot be read. Err says why. Raft has no way to
// learn of it and goes on calling Apply, which does nothing any more, so the node has to end.
func (f *FSM) Stopped() <-chan struct{} { return f.stopped }

// Err returns why the state machine cannot go on, or nil while it can.
func (f *FSM) Err() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.err
}

// Violation returns the first invariant that the most recently restored snapshot breaks. It returns
// nil if that snapshot holds all invariants, or if none was restored. Later entries do not change
// the result.
func (f *FSM) Violation() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.violation
}

// stopLocked makes the state take no more entries. It returns the error that first did so.
func (f *FSM) stopLocked(err error) error {
	if f.state.err == nil {
		f.state.err = err
	}
	select {
	case <-f.stopped:
	default:
		close(f.stopped)
	}
	return f.state.err
}

// Applied is what Apply returns for an entry. Raft hands it to the proposer, as the response of an
// ApplyFuture.
type Applied struct {
	// Err is set if the state machine has stopped. The entry had no effect on this node then, though
	// it may have on others, and no other field is set.
	Err     error
	Results []Result // one for each command
	// T, Epoch and Index are those of the state after the entry.
	T     budget.Instant
	Epoch uint64
	Index uint64
	// Audit describes the changes that the entry made to the configuration.
	Audit []AuditRecord
	// Upgraded is set if the entry has raised the version of a cluster that was in use.
	Upgraded bool
	// Restored is set if the entry has loaded a backup. Later stamps must count from T.
	Restored bool
}

// Apply decodes and applies a log entry. An entry that cannot be decoded, or needs rules that this
// binary does not know, stops the state machine: a replica that skipped it would differ from the
// others.
func (f *FSM) Apply(index, term uint64, data []byte) Applied {
	e, err := DecodeEntry(data)
	if err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		return Applied{Err: f.stopLocked(fmt.Errorf("fsm: log entry %d of term %d cannot be read, "+
			"since a newer release wrote it or the log is damaged: %w", index, term, err))}
	}
	applied, changed := f.apply(index, term, e)
	if applied.Restored {
		f.notifyReplaced()
		return applied
	}
	f.watches.Notify(changed.revised)
	if changed.leapAnnounced {
		f.watches.Wake()
	}
	f.waitlist.applied(&e, applied.Results, &changed)
	return applied
}

// effects is what an entry means for the unreplicated state. It is valid until the next entry.
type effects struct {
	revised []string // the budgets that have changed
	// freed has the accounts that credits were returned to, and low those that have run low.
	freed, low []unreplicated.AccountID
	reset      []unreplicated.AccountID // their leases are recalled
	grants     []unreplicated.Grant
	// leapAnnounced and leapApplied are as in State.
	leapAnnounced, leapApplied bool
}

func (f *FSM) apply(index, term uint64, e Entry) (Applied, effects) {
	f.mu.Lock()
	defer f.mu.Unlock()
	results := f.state.Apply(index, term, e)
	f.publishLocked()
	if f.state.err != nil {
		return Applied{Err: f.stopLocked(f.state.err)}, effects{}
	}
	f.digests.Add(f.state.index, f.state.digest)
	if old := f.state; old.successor != nil {
		f.replaceLocked(old.handOver(), "")
		return Applied{Results: results, T: f.state.T(), Epoch: old.epoch, Index: index,
			Audit: old.audited, Restored: true}, effects{}
	}
	if f.rotator != nil && f.rotator.RotationDue() {
		f.rotator.Rotate(f.state.Preamble)
	}
	changed := effects{revised: f.state.revised, freed: f.state.freed, reset: f.state.reset,
		leapAnnounced: f.state.leapAnnounced, leapApplied: f.state.leapApplied}
	if f.waitlist.queues.HasSpares() || f.waitlist.queues.HasHoldings() {
		changed.low = append(changed.low, f.state.low...)
		f.state.addGrantEffects(e.Commands, results, &changed)
		f.waitlist.queues.QueueGrants(changed.grants)
	}
	return Applied{Results: results, T: f.state.T(), Epoch: f.state.Epoch(),
		Index: f.state.Index(), Audit: f.state.audited, Upgraded: f.state.converted}, changed
}

// ClockRestored must be called once the leader's clock counts from an entry with Applied.Restored.
func (f *FSM) ClockRestored() { f.waitlist.queues.Reset() }

// Snapshot freezes the state, which takes about a millisecond: see State.Freeze. The image may be
// written while later entries are applied. Snapshot fails once the state machine has stopped,
// since Raft would count entries as part of it that had no effect.
func (f *FSM) Snapshot() (*Image, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state.err != nil {
		return nil, f.state.err
	}
	image := f.state.Freeze()
	f.state.emitState(image.Hash)
	return image, nil
}

// Restore replaces the state by that of a snapshot. If that fails, the state stays as it was, and
// the error matches ErrSnapshot or ErrNewer. ErrNewer also stops the state machine, so that Raft
// does not go on from an older snapshot. A broken invariant is no error: see Violation.
func (f *FSM) Restore(snapshot io.Reader) error {
	if err := f.Err(); err != nil {
		return err
	}
	state, hash, err := restore(New(f.sink), snapshot)
	if errors.Is(err, ErrNewer) {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.stopLocked(err)
	}
	if err != nil {
		return err
	}
	violation := checkRestored(state)
	f.mu.Lock()
	f.violation, f.digests = violation, unreplicated.DigestHistory{}
	f.digests.Add(state.index, state.digest)
	f.replaceLocked(state, hash)
	f.mu.Unlock()
	f.notifyReplaced()
	return nil
}

// replaceLocked replaces the state, and describes the new one in the trace. The hash is empty if
// the state is from a backup.
func (f *FSM) replaceLocked(state *State, hash string) {
	f.state = state
	f.publishLocked()
	state.emitRestore(hash)
	if f.rotator != nil {
		f.rotator.Rotate(state.Preamble)
	} else if f.sink != nil && hash == "" { // no entry of any replica describes this state
		state.Preamble(f.sink)
	}
}

// notifyReplaced tells all watchers and waiters that anything may have changed.
func (f *FSM) notifyReplaced() {
	f.watches.NotifyAll()
	f.waitlist.queues.FreedAll()
}
