// Package claims tells agents which parts of a configuration other agents still use. A claim is an
// opaque hash. Each agent reports its set of claims to the leader every Interval, and the leader's
// gRPC server keeps them in a Table, which is not replicated. ADR 0044 explains the design.
//
// Invariant: while an answer is Complete, Held has every queried claim of every agent that has
// reported at least once per TTL to this node, or has tried to.
//
// The Go API of this package may change in any release.
package claims

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/transport/wire"
)

const (
	// Interval is the pause between two reports of an agent.
	Interval = 2 * time.Second
	// TTL is how long a report counts.
	TTL = 4 * Interval
	// MaxClaims bounds a set and a query together: two claims for each budget of a cluster. They fit
	// in a request.
	MaxClaims = 20_000

	// maxGap is the longest time without any report after which the table is still complete. A longer
	// one means that this node may have been paused, cut off or a follower.
	maxGap = 2*Interval + Interval/2
	// expireEvery bounds how often a call scans the table.
	expireEvery = Interval / 20
	// maxAgents, maxSets and maxTotalClaims bound the memory of a table to about 25 MB.
	maxAgents      = 1 << 16
	maxSets        = 1 << 12
	maxTotalClaims = 1 << 19
)

// Of returns the claim for a text.
func Of(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

// OfBudget returns the claim of the agents that have a budget in their files.
func OfBudget(name string) uint64 { return Of("budget " + name) }

// Report is what an agent sends.
type Report struct {
	// Agent is a random number that identifies the sender. With 0, the report is only a query.
	Agent uint64
	// Set is the wire.ClaimSetID of the agent's claims. Claims may be empty unless the table has
	// asked for them.
	Set    uint64
	Claims []uint64
	Query  []uint64
}

// Answer is the result of a Report.
type Answer struct {
	// UnknownSet asks the agent to repeat the report with its claims.
	UnknownSet bool
	// Held has the queried claims that some agent holds.
	Held []uint64
	// Complete says that all agents have had the time to report.
	Complete bool
}

// Table has the claims of the running agents. The zero Table is empty. It is safe for concurrent
// use.
type Table struct {
	mu     sync.Mutex
	agents map[uint64]agent
	sets   map[uint64][]uint64 // sorted, by wire.ClaimSetID
	held   map[uint64]int32    // the number of sets that have a claim
	total  int                 // the claims of all sets
	// Since collectingSince, no report was missed or dropped.
	collectingSince, reportedAt, expiredAt time.Time
}

type agent struct {
	set        uint64
	reportedAt time.Time
}

// Report records an agent's claims, and answers its query. It retains and sorts r.Claims.
func (t *Table) Report(now time.Time, r Report) (a Answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.reportedAt) > maxGap {
		t.collectingSince = now
	}
	if r.Agent != 0 {
		t.reportedAt = now
		a.UnknownSet = !t.recordLocked(now, r)
	}
	if now.Sub(t.expiredAt) >= expireEvery {
		t.expireLocked(now)
	}
	for _, claim := range r.Query {
		if t.held[claim] > 0 {
			a.Held = append(a.Held, claim)
		}
	}
	a.Complete = now.Sub(t.collectingSince) >= TTL
	return a
}

// recordLocked returns false if it needs the claims of the report.
func (t *Table) recordLocked(now time.Time, r Report) bool {
	if t.agents == nil {
		t.agents, t.sets, t.held = map[uint64]agent{}, map[uint64][]uint64{}, map[uint64]int32{}
	}
	_, knownSet := t.sets[r.Set]
	_, knownAgent := t.agents[r.Agent]
	if !knownSet {
		slices.Sort(r.Claims)
		if wire.ClaimSetID(r.Claims) != r.Set {
			return false
		}
	}
	if !knownAgent && len(t.agents) >= maxAgents ||
		!knownSet && (len(t.sets) >= maxSets || t.total+len(r.Claims) > maxTotalClaims) {
		t.collectingSince = now
		return true
	}
	if !knownSet {
		t.sets[r.Set], t.total = r.Claims, t.total+len(r.Claims)
		for _, claim := range r.Claims {
			t.held[claim]++
		}
	}
	t.agents[r.Agent] = agent{set: r.Set, reportedAt: now}
	return true
}

// expireLocked drops the agents that have stopped reporting, and the sets that no agent has.
func (t *Table) expireLocked(now time.Time) {
	t.expiredAt = now
	inUse := make(map[uint64]bool, len(t.sets))
	maps.DeleteFunc(t.agents, func(_ uint64, a agent) bool {
		expired := now.Sub(a.reportedAt) > TTL
		inUse[a.set] = inUse[a.set] || !expired
		return expired
	})
	for id, set := range t.sets {
		if inUse[id] {
			continue
		}
		t.total -= len(set)
		delete(t.sets, id)
		for _, claim := range set {
			if t.held[claim]--; t.held[claim] == 0 {
				delete(t.held, claim)
			}
		}
	}
}
