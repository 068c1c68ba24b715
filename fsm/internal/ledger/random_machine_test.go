package ledger_test

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// machine stands in for package fsm. Its ledger has one budget, "b", with one limit per metric.
type machine struct {
	*ledger.Ledger
	state
	calendar calendar.Calendar
	store    keys.Store
	settings *keys.Table
	limits   []*ledger.Limit
	outputs  []any // the events and answers of the current step
}

// state is what a caller of the ledger stores in its own part of a snapshot.
type state struct {
	Now         budget.Instant
	Version     int
	LastLimit   uint64
	LastLease   lease.ID
	LastSession lease.SessionID
	Origin      *ledger.Origin
	Budget      budget.Budget
	Holders     []holder
}

// holder is a session with one lease.
type holder struct {
	ledger.Lease `cbor:"lease"`
	Key, Team    string
	Charged      budget.Credits // granted and not returned
}

func (h holder) SessionID() lease.SessionID           { return 1 }
func (h holder) Tenant(string) string                 { return h.Team }
func (h holder) KeyFor(*ledger.Limit) (string, error) { return h.Key, nil }

// start gives the machine an empty ledger at the time and the version of its state.
func (m *machine) start() {
	m.store, m.settings, m.limits = keys.Store{}, keys.NewTable("b"), nil
	m.Ledger = ledger.New(ledger.Config{Calendar: &m.calendar, Keys: &m.store,
		LastLimit: &m.LastLimit, LastLease: &m.LastLease,
		Origin:      func() *ledger.Origin { return m.Origin },
		MaxAccounts: func() int { return 10_000 },
		Emit:        func(e trace.Event) { m.output(e) },
		Freed:       func(limit uint64, key string) { m.output(limit, key) },
		Violation:   func(invariant, detail string) string { return invariant + ": " + detail },
	})
	m.setVersion(m.Version)
	m.Roll(m.Now)
}

func (m *machine) output(values ...any) { m.outputs = append(m.outputs, values...) }

func (m *machine) setVersion(v int) {
	m.Version = v
	m.SetRules(ledger.Rules{RetiredLimits: v >= 3, RetryGuess: v >= 3, SpentReports: v >= 5,
		AccountQuotas: v >= 6, SteadySharing: v >= 6, Generations: v >= 7, DebtExpiry: v >= 7,
		StagedRestore: v >= 7, OverflowCheck: v >= 7, TimedLeases: v >= 7, KeySettings: v >= 7,
		BoundedClosure: v >= 8, BucketBaselines: v >= 8, CarriedCredits: v >= 8,
		BucketRepairs: v >= 8, DeferredDrain: v >= 8, IdleCredits: v >= 8, InheritedRetries: v >= 8,
		UnkeyedCredits: v >= 8, RekeyedCredits: v >= 8, InheritedRates: v >= 8, PacedBuckets: v >= 8})
}

// advance moves the time to now, and ends the overrides and leases that have expired.
func (m *machine) advance(now budget.Instant) {
	m.calendar.Advance(m.Now, now)
	m.Now = now
	m.Roll(now)
	m.Expire(100)
	for o := m.store.NextExpiring(); o != nil && o.Until() <= now; o = m.store.NextExpiring() {
		if o.Key() == "" {
			m.withLineage(o.Lineage()).ClearOverride()
		} else {
			m.changeKey(o.Key(), m.settings.Get(o.Key()).With(o.Lineage(), nil))
		}
	}
	m.Holders = slices.DeleteFunc(m.Holders, func(h holder) bool { return m.Obsolete(h.Lease) })
}

func (m *machine) withLineage(lineage uint64) *ledger.Limit {
	for _, l := range m.limits {
		if l.Lineage() == lineage {
			return l
		}
	}
	return nil
}

func (m *machine) isLive(lineage uint64) bool { return m.withLineage(lineage) != nil }

func (m *machine) changeKey(key string, next *keys.Settings) {
	if old := m.settings.Get(key); !next.Equal(old) {
		m.ChangeKey("b", key, old, next, func() { m.store.Put(m.settings, key, next) })
	}
}

func (m *machine) put(b budget.Budget) {
	limits, leaseTTL, carryCredits := m.Put(m.Budget, b, m.settings, nil)
	if m.Budget, m.limits = b, limits; !b.Keyed {
		m.store.Clear(m.settings)
	}
	m.store.Sweep(m.settings, m.isLive)
	carryCredits()
	m.output(leaseTTL)
}

func (m *machine) openSession() lease.SessionID {
	m.LastSession++
	return m.LastSession
}

func (m *machine) leases(yield func(ledger.Holder, ledger.Lease) bool) {
	for _, h := range m.Holders {
		if !yield(h, h.Lease) {
			return
		}
	}
}

func (m *machine) checkInvariants() {
	m.Recount()
	for _, name := range strings.Fields(`TypeOK OneWindow Credits TimedCharges NoOverGrant Books
		TimedBooks Audited TenantsWhole StartsEmpty GravesInFuture Retired TakenOver CalendarOK Owing
		DebtsExpire Makers Memory`) {
		err := m.Check(name, m.leases, m.LastSession)
		require(err == nil, "%s is broken: %v", name, err)
	}
	active := m.Budget
	active.Limits = nil
	for _, l := range m.limits {
		active.Limits = append(active.Limits, l.Spec())
	}
	must(m.CheckBudget(active, m.settings, m.limits))
	require(m.Unaccounted() == 0, "%d credits are unaccounted for", m.Unaccounted())
}

// header is the first item of a snapshot.
type header struct {
	State    state
	Calendar *calendar.Item
	Counts   ledger.Counts
	Keys     keys.TableItem
	Limits   []ledger.LimitItem
}

// writeBuffer is large enough for codec.NewWriter to adopt it, instead of allocating its own.
var writeBuffer = bufio.NewWriterSize(nil, 64<<10)

// snapshot takes a snapshot, and returns the function that encodes it.
func (m *machine) snapshot(frozen bool) func() []byte {
	snap, settings := m.Snapshot(frozen), m.settings.Snapshot(frozen)
	h := header{m.state, m.calendar.Snapshot(), m.Counts(), settings.Item(), nil}
	h.State.Holders = slices.Clone(m.Holders)
	var limits []ledger.LimitSnapshot
	for _, l := range m.limits {
		limits = append(limits, l.Snapshot(frozen))
	}
	return func() []byte {
		var data bytes.Buffer
		writeBuffer.Reset(&data)
		out, h := codec.NewWriter(writeBuffer), h
		for _, s := range limits {
			_, item := s.Item()
			h.Limits = append(h.Limits, item)
		}
		must(out.Encode(h))
		for _, s := range limits {
			must(s.WriteAccounts(out))
		}
		must(settings.Write(out))
		must(snap.Write(out))
		must(out.Flush())
		return data.Bytes()
	}
}

func restore(snapshot []byte) *machine {
	var h header
	in := codec.NewReader(bytes.NewReader(snapshot))
	must(in.Decode(&h))
	m := &machine{state: h.State}
	m.start()
	must(m.calendar.Restore(h.Calendar))
	limits, err := m.ReadLimits(in, m.Budget, h.Limits, m.settings)
	must(err)
	m.limits = limits
	must(m.store.Restore(m.settings, in, h.Keys, m.isLive))
	must(m.ReadSnapshot(in, h.Counts))
	m.RestoreCounters(m.leases)
	return m
}

// require panics unless ok. The test reports its own panics and the ledger's with the steps so far.
func require(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

func must(err error) { require(err == nil, "%v", err) }
