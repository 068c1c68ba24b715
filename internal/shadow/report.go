// Package shadow defines what clients report about requests in shadow mode, and the series under
// which the usage history stores it (ADR 0049). It is pure and has no state.
//
// Package recorder builds and sends the reports, fsm/shadow.go applies them, and package summary
// turns the series into an impact report.
package shadow

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// MaxSize bounds the Size of a report, so that it fits one request.
	MaxSize = 192 << 10
	// MaxSamples bounds the samples of one Draw, so that any entry fits a report.
	MaxSamples = 256
	// RetryPeriod is how long a client may retry a report. The cluster remembers it twice as long.
	RetryPeriod = 30 * time.Minute
	// maxMillis is 30 years, which keeps sums of times within 64 bits of nanoseconds.
	maxMillis = 30 * 365 * 24 * 3600 * 1000

	// Upper bounds of encoded sizes, without text.
	entryBytes, labelBytes, drawBytes, sampleBytes = 128, 16, 48, 32
)

// Millis is a time on a reporter's monotonic clock, in milliseconds.
type Millis int64

// Duration returns the time since the clock's zero.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// Report is one message of a client. A client has one report in flight at a time.
type Report struct {
	Reporter uint64 `cbor:"1,keyasint"` // random
	// Seq counts the reporter's reports from 1. A retry has the same Seq.
	Seq uint64 `cbor:"2,keyasint"`
	// Sent is the time of this attempt. No other time of the report is later.
	Sent    Millis  `cbor:"3,keyasint,omitempty"`
	Entries []Entry `cbor:"4,keyasint,omitempty"`
}

// Account names a budget, and a key or labels.
type Account struct {
	Budget string        `cbor:"1,keyasint"`
	Key    string        `cbor:"2,keyasint,omitempty"`
	Labels budget.Labels `cbor:"3,keyasint,omitempty"`
}

// Entry sums up requests of one account.
type Entry struct {
	Account Account `cbor:"1,keyasint"`
	// At is the time of the first request. It selects the hour of the counts.
	At       Millis `cbor:"2,keyasint,omitempty"`
	Requests int64  `cbor:"3,keyasint,omitempty"`
	// Denied counts the requests that enforcement would have rejected. Blocked and Undecided are parts
	// of it: those of a blocked key, and those without a response of the cluster.
	Denied    int64 `cbor:"4,keyasint,omitempty"`
	Blocked   int64 `cbor:"5,keyasint,omitempty"`
	Undecided int64 `cbor:"6,keyasint,omitempty"`
	// Dropped counts requests of any key of the budget that the client could not report.
	Dropped int64  `cbor:"7,keyasint,omitempty"`
	Draws   []Draw `cbor:"8,keyasint,omitempty"`
}

// Draw is what the requests of an entry drew on one limit.
type Draw struct {
	Limit  LimitID `cbor:"1,keyasint"`
	Denied int64   `cbor:"2,keyasint,omitempty"`
	// Unmetered is the cost that neither a grant nor the spend ledger adds to the usage history.
	Unmetered budget.Credits `cbor:"3,keyasint,omitempty"`
	// Samples has the cost of all requests, denied or not.
	Samples []Sample `cbor:"4,keyasint,omitempty"`
}

// Sample is the cost of the requests from First to Last, which are within a Resolution.
type Sample struct {
	First Millis         `cbor:"1,keyasint,omitempty"`
	Last  Millis         `cbor:"2,keyasint,omitempty"`
	Cost  budget.Credits `cbor:"3,keyasint"`
}

// Resolution returns the interval within which requests are added up: 1 % of the limit's period, or
// of the time in which its bucket fills, within 1ms..1s.
func Resolution(l *budget.Limit) time.Duration {
	period := l.Per
	if l.Refills() {
		period = l.Memory()
	}
	return min(max(period/100, time.Millisecond), time.Second)
}

// Size returns an upper bound of the entry's encoded size.
func (e *Entry) Size() int {
	n := entryBytes + len(e.Account.Budget) + len(e.Account.Key)
	for _, l := range e.Account.Labels {
		n += labelBytes + len(l.Name) + len(l.Value)
	}
	for _, d := range e.Draws {
		n += drawBytes + len(d.Samples)*sampleBytes
	}
	return n
}

// Size returns the sum of the entries' sizes.
func (r *Report) Size() (n int) {
	for i := range r.Entries {
		n += r.Entries[i].Size()
	}
	return n
}

// Validate returns the first field that is out of range. The cluster checks the accounts when it
// applies the report, and skips invalid ones.
func (r *Report) Validate() error {
	err := cmp.Or(inRange("seq", r.Seq, 1, 1<<63), inRange("sent", r.Sent, 0, maxMillis),
		inRange("size of entries", r.Size(), 0, MaxSize))
	for i := 0; err == nil && i < len(r.Entries); i++ {
		if err = r.Entries[i].validate(r.Sent); err != nil {
			return fmt.Errorf("entries[%d].%w", i, err)
		}
	}
	return err
}

func (e *Entry) validate(sent Millis) error {
	const most = int64(budget.MaxAmount)
	err := cmp.Or(inRange("at", e.At, 0, sent), inRange("requests", e.Requests, 0, most),
		inRange("denied", e.Denied, 0, most), inRange("blocked", e.Blocked, 0, e.Denied),
		inRange("undecided", e.Undecided, 0, e.Denied), inRange("dropped", e.Dropped, 0, most),
		inRange("draws.length", len(e.Draws), 0, budget.MaxLimits))
	for _, d := range e.Draws {
		err = cmp.Or(err, inRange("draws.denied", d.Denied, 0, most),
			inRange("draws.unmetered", d.Unmetered, 0, budget.MaxAmount),
			inRange("draws.samples.length", len(d.Samples), 0, MaxSamples))
		for _, s := range d.Samples {
			err = cmp.Or(err, inRange("draws.samples.last", s.Last, 0, sent),
				inRange("draws.samples.first", s.First, max(0, s.Last-1000), s.Last),
				inRange("draws.samples.cost", s.Cost, 1, budget.MaxAmount))
		}
	}
	return err
}

func inRange[T cmp.Ordered](field string, n, least, most T) error {
	if n < least || n > most {
		return fmt.Errorf("%s: is %v, must be in %v..%v", field, n, least, most)
	}
	return nil
}
