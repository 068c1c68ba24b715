package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// step is a log entry, and the optional checks that follow it.
type step struct {
	data []byte
	term uint64
	// recoverAs is the id of a new cluster that is recovered from the state before the entry, or "".
	recoverAs string
	// restart restarts the follower from its snapshot, freeze takes an image that is written later,
	// and backUp restores a backup into a new cluster.
	restart, freeze, backUp bool
	readAt                  budget.Instant // the instant that queries ask about; 0: no queries
}

// entry returns a copy of the entry that shares no memory with others.
func (s step) entry() fsm.Entry {
	e, err := fsm.DecodeEntry(s.data)
	if err != nil {
		failf("decode: %v", err)
	}
	return e
}

func (s step) applyTo(state *fsm.State) []fsm.Result {
	if s.recoverAs != "" {
		err := fsm.FSMOf(state).Recover(fsm.Recover{Cluster: s.recoverAs,
			Member: fsm.ClusterMember{ID: "n1", Voter: true}, LastIndex: state.Index(), LastTerm: s.term})
		if err != nil {
			failf("%v", err)
		}
	}
	return state.Apply(state.Index()+1, s.term, s.entry())
}

func (s step) String() string {
	e := s.entry()
	text := fmt.Sprintf("term %d, epoch %d, at %s", s.term, e.Epoch, time.Duration(e.Stamp))
	if s.recoverAs != "" {
		text += ", after a recovery"
	}
	for _, c := range e.Commands {
		text += "\n\t" + formatFields(reflect.ValueOf(c))
	}
	return text
}

// replicas are a leader that never restarts and a follower that often does.
type replicas struct {
	t                *testing.T
	leader, follower *fsm.State
	small            bool // see State.ShrinkTables
	// frozen is an image of the leader, and frozenBytes its snapshot at that time.
	frozen      *fsm.Image
	frozenBytes []byte
	covered     *coverage // of the restores; may be nil
}

func newReplicas(t *testing.T, small bool) *replicas {
	r := &replicas{t: t, leader: fsm.New(nil), follower: fsm.New(nil), small: small}
	r.leader.CompactEarly()
	r.follower.CompactEarly()
	if small {
		r.leader.ShrinkTables()
		r.follower.ShrinkTables()
	}
	return r
}

// apply applies an entry to both replicas. Afterwards they must hold every invariant and have the
// same digest, and the leader's snapshot must load. The follower must have the same snapshot before
// it restarts, and at the end.
func (r *replicas) apply(s step) []fsm.Result {
	version, excess := r.leader.Version(), r.leader.ExcessTombstones()
	inherited := ambiguousOverrides(r.leader)
	results := s.applyTo(r.leader)
	for _, o := range ambiguousOverrides(r.leader) {
		if version >= 8 && r.leader.Version() < 10 && !slices.Contains(inherited, o) {
			failf("version %d has made the override %+v ambiguous", version, o)
		}
	}
	// TypeOK cannot tell a new excess from one that an upgrade has inherited.
	if n := r.leader.ExcessTombstones(); version >= 7 && n > excess {
		failf("version %d has overfilled the tombstone table by %d", version, n)
	}
	s.applyTo(r.follower)
	checkInvariants(r.leader)
	if s.readAt > 0 {
		query(r.leader, s.readAt) // if that changes the leader, the snapshots differ
	}
	snapshot := snapshotBytes(r.leader)
	if r.leader.Digest() != r.follower.Digest() {
		failf("the replicas' digests differ")
	}
	if (s.restart || s.backUp) && !bytes.Equal(snapshot, snapshotBytes(r.follower)) {
		failf("the replicas' snapshots differ")
	}
	if restored := r.restore(snapshot); s.restart {
		r.restart(restored)
		checkInvariants(restored) // those of indexes and counters, which Restore rebuilds
	}
	if s.freeze || s.backUp {
		r.checkFrozen()
		r.frozen, r.frozenBytes = r.leader.Freeze(), snapshot
	}
	if s.backUp && !r.leader.Restoring() {
		checkBackup(r.leader, r.covered)
	}
	return results
}

// replay applies a log, and checks the replicas only after its last entry.
func (r *replicas) replay(log []step) {
	last := len(log) - 1
	for _, s := range log[:last] {
		s.applyTo(r.leader)
	}
	r.restart(r.restore(snapshotBytes(r.leader)))
	r.apply(log[last])
}

func (r *replicas) restore(snapshot []byte) *fsm.State {
	// Restore fails unless the hash of the state that it returns is that of the bytes.
	restored, err := fsm.Restore(bytes.NewReader(snapshot), nil)
	if err != nil {
		failf("restore: %v", err)
	}
	if restored.Digest() != r.leader.Digest() {
		failf("the restored state has another digest")
	}
	return restored
}

func (r *replicas) restart(restored *fsm.State) {
	restored.CompactEarly()
	if r.follower = restored; r.small {
		restored.ShrinkTables()
	}
}

func snapshotBytes(s *fsm.State) []byte {
	var b bytes.Buffer
	if err := s.Snapshot(&b); err != nil {
		failf("snapshot: %v", err)
	}
	return b.Bytes()
}

// checkFrozen fails if the entries since Freeze have changed memory that the image shares.
func (r *replicas) checkFrozen() {
	if r.frozen == nil {
		return
	}
	var b bytes.Buffer
	if err := r.frozen.Write(&b); err != nil || !bytes.Equal(b.Bytes(), r.frozenBytes) {
		failf("the frozen image of entry %d has changed: %v", r.frozen.Index(), err)
	}
}

// version7Faults matches the invariants that version 7 can break, and whose logs must still replay:
// a plan that exceeds a blocked bucket, a plan with too many paces, and a credit beyond the largest
// amount. The upgrade must repair them.
var version7Faults = regexp.MustCompile(`^invariant (` +
	`Overrides is broken: plans\[\d+\]\.limits\[\d+\]\.(amount|burst): |` +
	`Overrides is broken: limit \d+: plan .* rateHistory:\[(\{[^}]*\} ?){33,}\]|` +
	`NoOverGrant is broken: .*(Peak|Tokens|Sum):\d{16})`)

func checkInvariants(s *fsm.State) {
	err := fsm.Check(s)
	if err != nil && (s.Version() != 7 || !version7Faults.MatchString(err.Error())) {
		failf("%v", err)
	}
}

// query calls the methods that read a state. They must neither panic nor change it.
func query(s *fsm.State, at budget.Instant) {
	s.Recovery(at)
	s.Removed()
	s.Unaccounted()
	s.SpendHolders(10, at)
	s.Audit(fsm.AuditQuery{})
	for _, b := range s.Budgets(at) {
		name := b.Budget.Name
		for _, key := range accountKeys(b.Budget, allCallerNames) {
			s.BudgetAt(name, key, at)
			s.Throttles(name, key, at)
		}
		s.Tallies(name, at)
		s.Accounts(fsm.AccountQuery{Budget: name, N: 10}, at)
		s.ListKeySettings(name, "", 10, at)
		s.Usage(fsm.UsageQuery{Budget: name, N: 10})
	}
	for _, id := range s.RecentSessions(10) {
		s.Holder(id, at)
	}
}

// formatFields formats a value without its zero fields.
func formatFields(v reflect.Value) string {
	var parts []string
	switch {
	case v.Kind() == reflect.Pointer:
		return formatFields(v.Elem())
	case v.Kind() == reflect.Struct:
		for _, f := range loggedFields(v.Type()) {
			if field := v.FieldByIndex(f.Index); isSet(field) {
				parts = append(parts, f.Name+":"+formatFields(field))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			parts = append(parts, formatFields(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case slices.Contains([]reflect.Kind{reflect.Slice, reflect.Array}, v.Kind()):
		return fmt.Sprintf("%.4x", v.Interface())
	}
	return fmt.Sprintf("%.20s", fmt.Sprint(v.Interface()))
}
