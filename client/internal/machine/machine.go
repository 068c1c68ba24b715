// Package machine runs the production state machine and gRPC server in memory, without Raft. It is
// the coordinator behind package clienttest and behind the fake of the client's own tests. Package
// client must not import it.
package machine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/zones"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport"
)

// Machine is a single-node cluster without Raft: it applies each command as soon as it is proposed.
// It is safe for concurrent use.
type Machine struct {
	id, endpoint string // of the node
	cluster      string // unique, because a cluster refuses to restore a backup with its own ID
	born         time.Time
	skipped      atomic.Int64 // nanoseconds that Advance has added to the process's clock
	stepped      atomic.Int64 // nanoseconds by which a restore has moved cluster time
	commands     atomic.Int64
	fsm          *fsm.FSM

	mu    sync.Mutex // held while an entry is stamped and applied, so that stamps are in order
	index uint64
	// sentWall is set once an entry has started the clock of the usage history.
	sentWall bool
}

var (
	_ transport.Coordinator = (*Machine)(nil)
	_ transport.Cluster     = (*Machine)(nil)
)

const epoch = 1

// machines counts the machines of this process.
var machines atomic.Uint64

// New returns a machine at the latest cluster version. Cluster time starts now.
func New(id, endpoint string) *Machine { return NewAtVersion(id, endpoint, fsm.LatestVersion) }

// NewAtVersion is New for a cluster version of at least 9.
func NewAtVersion(id, endpoint string, version fsm.Version) *Machine {
	m := &Machine{id: id, endpoint: endpoint, born: time.Now(), fsm: fsm.NewFSM(nil),
		cluster: fmt.Sprintf("%0*x", fsm.ClusterIDLen, machines.Add(1)-1)}
	m.fsm.Waitlist().SetClock(func() (budget.Instant, uint64) { return m.Now(), epoch })
	m.apply(fsm.Entry{Open: true})
	m.Upgrade(version)
	return m
}

// Upgrade raises the cluster version.
func (m *Machine) Upgrade(version fsm.Version) {
	m.Commit(fsm.Command{Upgrade: &fsm.Upgrade{Version: version, Cluster: m.cluster}})
}

// Now returns the cluster time.
func (m *Machine) Now() budget.Instant {
	return budget.Instant(m.elapsed()).Add(time.Duration(m.stepped.Load()))
}

// elapsed returns the machine's age. Unlike cluster time, it continues through a restore.
func (m *Machine) elapsed() time.Duration {
	return time.Since(m.born) + time.Duration(m.skipped.Load())
}

// Reading returns the time for a client that shares the machine's clock. No reading is 0.
func (m *Machine) Reading() lease.Reading {
	now := int64(m.elapsed() + time.Second)
	return lease.Reading{Mono: now, Wall: m.born.UnixNano() + now}
}

// Advance moves the clock forward. Like a leader, it then expires the overrides that are due, and
// notifies the waiters whose turn has come.
func (m *Machine) Advance(d time.Duration) {
	m.skipped.Add(int64(d))
	var next budget.Instant
	m.fsm.View(func(s *fsm.State) { next = s.NextExpiry() })
	if next > 0 && next <= m.Now() {
		m.Commit()
	}
	m.fsm.Waitlist().Tell(0)
	m.fsm.Waitlist().Wake() // the server's timer runs on the process's clock
}

// NextDispatch returns the time until the leader's queues need attention, or 0 if none does.
func (m *Machine) NextDispatch() time.Duration { return m.fsm.Waitlist().Tell(0) }

// Commands returns the number of commands that the machine has applied.
func (m *Machine) Commands() int64 { return m.commands.Load() }

func (m *Machine) apply(e fsm.Entry) []fsm.Result {
	m.index++
	m.commands.Add(int64(len(e.Commands)))
	data, err := fsm.EncodeEntry(e)
	if err != nil {
		panic(err) // only this package creates entries
	}
	applied := m.fsm.Apply(m.index, epoch, data)
	if applied.Err != nil {
		panic(applied.Err)
	}
	if applied.Restored {
		m.stepped.Add(int64(applied.T.Sub(e.Stamp)))
	}
	return applied.Results
}

// Commit applies commands in one log entry, and returns their results.
func (m *Machine) Commit(commands ...fsm.Command) []fsm.Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range commands {
		m.fsm.PrepareProposal(c) // clears optional fields as a node does
	}
	e := fsm.Entry{Epoch: epoch, Stamp: m.Now(), Commands: commands}
	isUpgrade := len(commands) == 1 && commands[0].Upgrade != nil // the old rules ignore Wall
	if !m.sentWall && !isUpgrade {
		e.Wall, m.sentWall = budget.CalendarOf(m.born.Add(time.Duration(e.Stamp))), true
	}
	return m.apply(e)
}

// Propose implements transport.Coordinator.
func (m *Machine) Propose(_ context.Context, cmd fsm.Command) (fsm.Result, error) {
	if cmd.PutBudget != nil {
		if err := m.prepare(cmd.PutBudget.Budget); err != nil {
			return fsm.Result{}, err
		}
	}
	return m.Commit(cmd)[0], nil
}

// ProposeAll implements transport.Coordinator.
func (m *Machine) ProposeAll(_ context.Context, cmds []fsm.Command) []transport.Proposed {
	all := make([]transport.Proposed, len(cmds))
	for i, result := range m.Commit(cmds...) {
		if answer, answered := m.fsm.PrepareProposal(cmds[i]); answered { // as a node does
			result = answer
		}
		all[i].Result = result
	}
	return all
}

// Read implements transport.Coordinator.
func (m *Machine) Read(_ context.Context, read func(*fsm.State, budget.Instant)) error {
	now := m.Now()
	m.fsm.View(func(s *fsm.State) { read(s, max(now, s.T())) })
	return nil
}

// View implements transport.Coordinator.
func (m *Machine) View(read func(*fsm.State)) { m.fsm.View(read) }

// Rights implements transport.Coordinator.
func (m *Machine) Rights() *access.Rights { return m.fsm.Rights() }

// prepare sets the calendar, and the time zones that a budget needs.
func (m *Machine) prepare(b budget.Budget) error {
	for _, l := range b.Limits {
		if l.Align == "" {
			continue
		}
		var set bool
		m.fsm.View(func(s *fsm.State) { set = s.CalendarAt(0).Set })
		if !set {
			ahead := budget.CalendarOf(m.Wall()).Sub(budget.Calendar(m.Now()))
			m.Commit(fsm.Command{Calendar: &fsm.SetCalendar{Leap: ahead}})
		}
		if l.Zone == budget.UTCZone {
			continue
		}
		data, err := zones.Find(l.Zone)
		if err != nil {
			return err
		}
		rules := &fsm.ZoneRules{Name: l.Zone, Version: zones.Version, Data: data}
		m.Commit(fsm.Command{Calendar: &fsm.SetCalendar{Zone: rules}})
	}
	return nil
}

// Put creates or updates a budget, and returns its revision.
func (m *Machine) Put(b budget.Budget) (revision uint64, err error) {
	b.Limits = slices.Clone(b.Limits)
	for i := range b.Limits {
		b.Limits[i] = b.Limits[i].ZeroBlocks()
	}
	if err := b.Canonical().Validate(); err != nil {
		return 0, fmt.Errorf("budget %q: %w", b.Name, err)
	}
	result, err := m.Propose(context.Background(),
		fsm.Command{PutBudget: &fsm.PutBudget{Budget: b.Canonical()}})
	if err == nil && result.Code != fsm.CodeDone {
		err = fmt.Errorf("budget %q: %s %s", b.Name, result.Code, result.Detail)
	}
	return result.Revision, err
}

// Exhaust opens a session and leases all remaining credits of an account to it.
func (m *Machine) Exhaust(name, key string) error {
	opened := m.Commit(fsm.Command{OpenSession: &fsm.OpenSession{Budget: name, Key: key}})[0]
	if opened.Code != fsm.CodeDone {
		return fmt.Errorf("%s %s", opened.Code, opened.Detail)
	}
	r := lease.Request{Session: opened.Session, Revision: opened.Revision}
	for i := range opened.Limits {
		// Each limit is drained separately, and a grant may cover only part of the remaining credits.
		for granted := true; granted; {
			r.Seq++
			r.Asks = []lease.Ask{{Limit: i, Want: budget.MaxAmount}}
			result := m.Commit(fsm.Command{Acquire: &r})[0]
			granted = result.Code == fsm.CodeDone && len(result.Grants) > 0
		}
	}
	return nil
}

// Leader implements transport.Cluster.
func (m *Machine) Leader() transport.Leader {
	return transport.Leader{ID: m.id, API: m.endpoint, Self: true}
}

// News implements transport.Cluster.
func (m *Machine) News() <-chan struct{} { return nil }

// Status implements transport.Cluster.
func (m *Machine) Status() transport.Status {
	st := transport.Status{Node: m.id, Version: m.id, State: "leader", Leader: m.id, Term: epoch,
		DriftPPM: lease.DefaultMaxClockDriftPPM, MaxRules: fsm.LatestVersion, Members: []transport.Member{
			{ID: m.id, API: m.endpoint, Voter: true, Leader: true, Alive: true}}}
	m.fsm.View(func(s *fsm.State) {
		st.Epoch, st.Applied, st.T = s.Epoch(), s.Index(), s.T()
		st.Digest, st.Counts, st.Calendar = s.Digest(), s.Counts(), s.CalendarAt(s.T())
		st.Rules, st.ClusterID = s.Version(), s.ClusterID()
	})
	return st
}

// ClusterIDs implements transport.Cluster. A machine is never replaced, so it names no cluster. Its
// clients then do not poll it, which would slow down tests that let months pass.
func (m *Machine) ClusterIDs() (cluster, before string) { return "", "" }

// RemoveMember implements transport.Cluster.
func (m *Machine) RemoveMember(context.Context, string) (bool, error) {
	return false, transport.ErrQuorum
}

// Wall implements transport.Cluster.
func (m *Machine) Wall() time.Time { return m.born.Add(m.elapsed()) }

// Mono implements transport.Cluster.
func (m *Machine) Mono() time.Duration { return time.Duration(m.Reading().Mono) }
