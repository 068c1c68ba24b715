package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

var usageBenchKeys = []int{20_000, 100_000, 1_000_000}

// usedKeys returns a state in which n keys have an account and usage, and no session.
func usedKeys(b *testing.B, n int, kind budget.Kind, history *budget.History) *State {
	b.Helper()
	c := keyed(put("b", limitOfKind(kind, 1e12, 24*time.Hour)))
	c.PutBudget.Budget.History = history
	s := meteredState(c)
	for i := range n {
		id, r := leaseKey(s, "b", fmt.Sprint("tenant-", i), budget.Credits(1+i*7919%100_000))
		if r.Code != CodeDone {
			b.Fatalf("got %+v", r)
		}
		s.applyAt(0, Command{Return: &Return{Session: id, Close: true}})
	}
	return s
}

// BenchmarkTopKeys measures a top-100 query, and the longest time for which it holds the lock.
func BenchmarkTopKeys(b *testing.B) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, n := range usageBenchKeys {
			b.Run(fmt.Sprintf("%s/keys=%d", kind, n), func(b *testing.B) {
				s := usedKeys(b, n, kind, nil)
				var longest time.Duration
				view := func(read func(*State)) {
					before := b.Elapsed()
					read(s)
					longest = max(longest, b.Elapsed()-before)
				}
				for b.Loop() {
					rows, _, err := ScanAccounts(view, AccountQuery{Budget: "b", Top: true, N: 100}, 0)
					if err != nil || len(rows) != 100 {
						b.Fatalf("got %d rows, %v", len(rows), err)
					}
				}
				b.ReportMetric(float64(longest.Microseconds()), "max-lock-µs")
			})
		}
	}
}

// BenchmarkUsageGrants measures an entry of 64 renewals, spread over all keys, with the history
// off, with the default one, and with one that has room for every key.
func BenchmarkUsageGrants(b *testing.B) {
	histories := map[string]*budget.History{"off": {}, "default": nil,
		"all": {Hours: 48, Days: 62, Keys: budget.MaxHistoryKeys}}
	for _, n := range append([]int{64}, usageBenchKeys...) {
		for _, name := range []string{"off", "default", "all"} {
			b.Run(fmt.Sprintf("keys=%d/history=%s", n, name), func(b *testing.B) {
				benchmarkRenewals(b, n, histories[name])
			})
		}
	}
}

func benchmarkRenewals(b *testing.B, n int, history *budget.History) {
	s := meteredState(usageBudget(history, 24*time.Hour))
	requests := make([]lease.Request, n)
	for i := range requests {
		id, r := leaseKey(s, "b", fmt.Sprint("tenant-", i), 10)
		if r.Code != CodeDone {
			b.Fatalf("got %+v", r)
		}
		requests[i] = lease.Request{Session: id, Seq: 1, Revision: r.Revision,
			Asks:    []lease.Ask{{Need: 10, Want: 10}},
			Returns: []lease.Return{{Lease: r.Grants[0].Lease, Amount: 10}}}
	}
	e, next := Entry{Epoch: 1, Commands: make([]Command, 64)}, 0
	b.ReportAllocs()
	for b.Loop() {
		for i := range e.Commands {
			next = (next + 7919) % n
			e.Commands[i].Acquire = &requests[next]
			requests[next].Seq++
		}
		for i, r := range s.Apply(s.index+1, 1, e) {
			if r.Code != CodeDone {
				b.Fatalf("got %+v", r)
			}
			e.Commands[i].Acquire.Returns[0].Lease = r.Grants[0].Lease
		}
	}
	b.ReportMetric(float64(s.usage.Bytes())/float64(n), "history-B/key")
}
