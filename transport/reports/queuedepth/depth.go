// Package queuedepth counts the calls that wait for each account across the fleet.
//
// Each client's Tracker reports its waiting calls to the leader's Table. This is soft state: it
// affects no decision, is not in the Raft log, expires after TTL, and is rebuilt at a new leader by
// the periodic reports.
//
// The Go API of this package may change in any release.
package queuedepth

import (
	"hash/fnv"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// TTL is how long the leader keeps a queue that is not reported again.
	TTL = 15 * time.Second
	// MaxBatch bounds the accounts of an RPC. With the longest labels, they fit into one message.
	MaxBatch = 64
	// MaxGroups bounds the groups of a queue. A longer queue has approximate arrival times.
	MaxGroups = 64
	// MaxCalls bounds every count, so that it fits into 32 bits.
	MaxCalls = 1_000_000_000
)

// Account selects an account. Its labels are sorted.
type Account struct {
	Budget string
	Labels budget.Labels
}

// AccountOf returns the account that a plain key, or else labels, select.
func AccountOf(name, key string, labels budget.Labels) Account {
	if key != "" {
		labels = budget.Labels{{Name: "key", Value: key}}
	}
	return Account{name, labels}
}

// id returns a hash of a valid account.
func (a Account) id() uint64 {
	parts := append(make([]string, 0, 1+2*budget.MaxLabels), a.Budget)
	for _, l := range a.Labels {
		parts = append(parts, l.Name, l.Value)
	}
	return hash(parts...)
}

func (a Account) encode() *leasedv1.QueueAccount {
	out := &leasedv1.QueueAccount{Budget: a.Budget, Labels: make(map[string]string, len(a.Labels))}
	for _, l := range a.Labels {
		out.Labels[l.Name] = l.Value
	}
	return out
}

// hash has the same result in every process.
func hash(parts ...string) uint64 {
	h := fnv.New64a()
	for _, part := range parts {
		_, _ = h.Write(append([]byte(part), 0)) // it never fails
	}
	return h.Sum64()
}

// group is a number of calls that arrived at about the same time.
type group struct {
	arrived time.Time
	calls   int64
}

// groups is a queue, oldest first. Messages carry ages instead of times, because clocks differ.
type groups []group

func decodeGroups(now time.Time, in []*leasedv1.QueueGroup) groups {
	out := make(groups, len(in))
	for i, g := range in {
		out[i] = group{now.Add(-time.Duration(max(0, g.GetWaitedNanos()))), int64(g.GetCalls())}
	}
	return out
}

func (q groups) encode(now time.Time) (out []*leasedv1.QueueGroup) {
	for _, g := range q.compact(MaxGroups) {
		out = append(out, &leasedv1.QueueGroup{WaitedNanos: int64(now.Sub(g.arrived)),
			Calls: uint32(min(g.calls, MaxCalls))})
	}
	return out
}

// compact merges neighbors into at most n groups of similar size, and preserves the total.
func (q groups) compact(n int) groups {
	if len(q) <= n {
		return q
	}
	var total int64
	for _, g := range q {
		total += g.calls
	}
	out := make(groups, 0, n)
	for _, g := range q {
		if last := len(out) - 1; last >= 0 && out[last].calls <= total/int64(n) {
			out[last].calls += g.calls
		} else {
			out = append(out, g)
		}
	}
	return out
}

// arrivedBy returns the number of calls that arrived no later than t.
func (q groups) arrivedBy(t time.Time) int {
	var n int64
	for _, g := range q {
		if !g.arrived.After(t) {
			n += g.calls
		}
	}
	return int(min(n, MaxCalls))
}
