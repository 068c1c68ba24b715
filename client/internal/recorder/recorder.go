// Package recorder is the client side of shadow reports. A [Recorder] adds up requests by account,
// and sends them to the cluster about once a second.
//
// It has one report in flight, and retries that with the same sequence number, so no request counts
// twice. Its memory is bounded: it counts the requests that do not fit, and reports that number. It
// runs a goroutine only while it has something to send.
//
// The limiters of package client call Add. Other packages use internalapi.Limiter.
package recorder

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/shadow"
)

const (
	// maxQueued bounds the total shadow.Entry.Size of the queue.
	maxQueued = 16 << 20
	// maxEntrySpan bounds how long an entry collects requests in an outage, since it has one hour.
	maxEntrySpan = time.Minute
	// maxAge bounds how far a request is dated back, so that the cluster can still put it in order.
	maxAge = 10 * time.Second
)

// Verdict says what enforcement would have done to a request.
type Verdict uint8

// The verdicts. Those after Admitted are rejections.
const (
	Admitted Verdict = iota + 1
	Denied
	Blocked
	Undecided // the cluster's response was missing
)

// Outcome is the decision on a request.
type Outcome struct {
	Verdict Verdict
	Limit   int8 // with Denied, the index of the limit in the layout, or -1
	// Unmetered says that nothing else adds the cost to the usage history.
	Unmetered bool
	// RequestCounted and DenialCounted say that another call counts the request, or its rejection.
	RequestCounted, DenialCounted bool
}

// Recorder collects the shadow traffic of one client. It is safe for concurrent use.
type Recorder struct {
	send    Send
	id      uint64
	origin  time.Time
	closing chan struct{}
	sender  sync.WaitGroup
	seq     uint64 // only the sender uses it

	mu      sync.Mutex
	queue   []*entry            // the oldest first
	open    map[entryKey]*entry // the entries of queue that take more requests
	size    int                 // of queue
	dropped map[string]int64    // requests by budget
	cancel  context.CancelFunc  // of the sender; nil if none runs
	closed  bool
}

type entryKey struct {
	layout  *cost.Layout // implies the budget
	account string
}

type entry struct {
	shadow.Entry
	key entryKey
}

// New returns a recorder. It starts nothing.
func New(send Send) *Recorder {
	return &Recorder{send: send, id: rand.Uint64(), origin: time.Now().Add(-maxAge),
		closing: make(chan struct{}), open: map[entryKey]*entry{}, dropped: map[string]int64{}}
}

func (r *Recorder) now() shadow.Millis { return shadow.Millis(time.Since(r.origin).Milliseconds()) }

// Add records a request that arrived age ago. ID identifies its account among those that use the
// layout, and credits has its cost for each limit. Add does not block, and retains neither.
func (r *Recorder) Add(
	layout *cost.Layout, id string, account func() shadow.Account,
	credits []budget.Credits, o Outcome, age time.Duration,
) {
	at := r.now() - shadow.Millis(min(max(0, age), maxAge).Milliseconds())
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	if r.size >= maxQueued {
		if !o.RequestCounted {
			r.dropped[account().Budget]++
		}
		return
	}
	e := r.open[entryKey{layout, id}]
	if e == nil || !e.takes(at) {
		e = &entry{key: entryKey{layout, strings.Clone(id)}, Entry: shadow.Entry{
			Account: account(), At: at, Draws: make([]shadow.Draw, len(layout.Limits()))}}
		r.queue, r.open[e.key] = append(r.queue, e), e
		r.startLocked()
	} else {
		r.size -= e.Size()
	}
	e.count(o)
	for i, n := range credits {
		if l := &layout.Limits()[i]; n > 0 && !l.Concurrent() {
			addCost(&e.Draws[i], shadow.Resolution(l), at, n, o.Unmetered)
		}
	}
	r.size += e.Size()
}

// takes reports whether the entry has room for a request.
func (e *entry) takes(at shadow.Millis) bool {
	return (at-e.At).Duration() < maxEntrySpan && !slices.ContainsFunc(e.Draws,
		func(d shadow.Draw) bool { return len(d.Samples) == shadow.MaxSamples })
}

func (e *entry) count(o Outcome) {
	if !o.RequestCounted {
		e.Requests++
	}
	if o.Verdict == Denied && o.Limit >= 0 {
		e.Draws[o.Limit].Denied++
	}
	if o.Verdict <= Admitted || o.DenialCounted {
		return
	}
	switch e.Denied++; o.Verdict {
	case Blocked:
		e.Blocked++
	case Undecided:
		e.Undecided++
	}
}

func addCost(
	d *shadow.Draw, resolution time.Duration, at shadow.Millis, n budget.Credits, unmetered bool,
) {
	if unmetered {
		d.Unmetered = min(d.Unmetered+n, budget.MaxAmount)
	}
	i, found := slices.BinarySearchFunc(d.Samples, at, func(s shadow.Sample, at shadow.Millis) int {
		return cmp.Compare(s.First.Duration()/resolution, at.Duration()/resolution)
	})
	if !found {
		d.Samples = slices.Insert(d.Samples, i, shadow.Sample{First: at})
	}
	s := &d.Samples[i]
	s.First, s.Last, s.Cost = min(s.First, at), max(s.Last, at), min(s.Cost+n, budget.MaxAmount)
}
