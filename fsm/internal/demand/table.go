// Package demand merges the shadow reports of all clients into the peak demand on each account.
//
// A [Table] owns the short-lived state for that: each reporter's latest sequence number and clock
// offset, and each account's recent requests. The results go to the usage history. Requests are
// ordered by the history's wall clock, because cluster time stands still without a leader. State
// expires in cluster time.
//
// Stored values are immutable, so a snapshot copies only the maps. The estimated memory of the
// accounts is at most MaxBytes. Only package fsm calls the table, under the state's lock.
package demand

import (
	"maps"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

const (
	// MaxBytes bounds the estimated memory of all accounts: about 250,000 rarely used ones.
	MaxBytes = 64 << 20
	// MaxReporters bounds the clients that have reported within the last hour.
	MaxReporters = 1 << 16
	// sweepInterval is the least time between two scans for expired state.
	sweepInterval = time.Minute
	// maxTransit exceeds the time that a report takes to reach the log. A larger rise of a reporter's
	// offset is a step of a clock.
	maxTransit = 30 * time.Second
	// driftDivisor lets an offset rise by 0.1 % of the elapsed time, for clock drift.
	driftDivisor = 1000
)

// Table is the state of all reporters and accounts. The zero value is empty.
type Table struct {
	reporters map[uint64]reporter
	accounts  map[Key]*account
	bytes     int // the sum of account.size
	swept     budget.Instant
}

type reporter struct {
	ID  uint64 `cbor:"1,keyasint"`
	Seq uint64 `cbor:"2,keyasint"`
	// Origin is the wall time at the zero of the reporter's clock.
	Origin budget.Instant `cbor:"3,keyasint"`
	Seen   budget.Instant `cbor:"4,keyasint"`
}

// IsRetry reports whether a report was applied before.
func (t *Table) IsRetry(r *shadow.Report) bool {
	return r.Seq <= t.reporters[r.Reporter].Seq
}

// Accept registers a new report, and returns the wall time at the zero of its reporter's clock. The
// fastest recent report determines that, so a delayed one does not move its requests. Accept
// returns false if there is no room for another reporter.
func (t *Table) Accept(r *shadow.Report, now, wall budget.Instant) (budget.Instant, bool) {
	origin := wall.Add(-r.Sent.Duration())
	switch last, known := t.reporters[r.Reporter]; {
	case known && origin.Sub(last.Origin) < maxTransit:
		origin = min(origin, last.Origin+(now-last.Seen)/driftDivisor)
	case !known && len(t.reporters) >= MaxReporters:
		return 0, false
	}
	t.putReporter(reporter{r.Reporter, r.Seq, origin, now})
	return origin, true
}

func (t *Table) putReporter(r reporter) {
	if t.reporters == nil {
		t.reporters = map[uint64]reporter{}
	}
	t.reporters[r.ID] = r
}

// putAccount stores an account, and reports whether there was room.
func (t *Table) putAccount(a *account) bool {
	bytes := t.bytes + a.size() - t.accounts[a.Key].size()
	if bytes > MaxBytes {
		return false
	}
	if t.accounts == nil {
		t.accounts = map[Key]*account{}
	}
	t.accounts[a.Key], t.bytes = a, bytes
	return true
}

// Expire drops silent reporters, and the accounts whose requests no longer count or whose budget
// does not exist.
func (t *Table) Expire(now budget.Instant, exists func(budget string) bool) {
	if len(t.reporters)+len(t.accounts) == 0 || now.Sub(t.swept) < sweepInterval {
		return
	}
	t.swept = now
	maps.DeleteFunc(t.reporters,
		func(_ uint64, r reporter) bool { return now.Sub(r.Seen) >= 2*shadow.RetryPeriod })
	for key, a := range t.accounts { // in any order, since accounts are independent
		if a.Expires <= now || !exists(key.Budget) {
			t.bytes -= a.size()
			delete(t.accounts, key)
		}
	}
}
