package client

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/lease"
)

// maxRecorded bounds the limits that are recorded of a budget, which may have had others before.
const maxRecorded = 4 * budget.MaxLimits

// record is what the limiters of one budget did, as far as they do not know it themselves: because
// they are closed, or because it is seldom of use. It is there for package client/metrics.
type record struct {
	waits [internalapi.WaitBuckets + 1]atomic.Uint64 // by duration; the last one has all longer ones
	took  atomic.Int64                               // by all, in nanoseconds

	counts decisionCounts

	warnedSlow atomic.Bool // the client has logged that the round trip is too long for a limit

	mu     sync.Mutex
	limits map[internalapi.Limit]*limitRecord
	// closedLimiters is the number of limiters that limits includes.
	closedLimiters uint64
}

type limitRecord struct {
	usedUp, blocked, tooLarge atomic.Uint64 // denials
	inUse                     atomic.Int64  // the slots of holds
	spentDirectly             atomic.Int64  // in direct decisions
	gone                      lease.Tally   // of limiters that are closed
}

// recordOf returns the record of a budget.
func (c *Client) recordOf(budget string) *record {
	r, known := c.records.Load(budget)
	if !known {
		r, _ = c.records.LoadOrStore(budget, &record{limits: map[internalapi.Limit]*limitRecord{}})
	}
	return r.(*record)
}

// limit returns the record of a limit, or nil if there are too many.
func (r *record) limit(l budget.Limit) *limitRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.limitLocked(l)
}

func (r *record) limitLocked(l budget.Limit) *limitRecord {
	name := nameOf(l)
	if r.limits[name] == nil && len(r.limits) < maxRecorded {
		r.limits[name] = &limitRecord{}
	}
	return r.limits[name]
}

func nameOf(l budget.Limit) internalapi.Limit {
	return internalapi.Limit{Metric: l.Metric, Kind: string(l.Kind), Per: budget.FormatPer(l.Per)}
}

// wait notes how long a caller has waited.
func (r *record) wait(took time.Duration) {
	i := 0
	for i < internalapi.WaitBuckets && took > internalapi.WaitBound(i) {
		i++
	}
	r.waits[i].Add(1)
	r.took.Add(int64(took))
}

// close notes what a limiter did, which is over. Its lock is held.
func (r *record) close(l *leaseCache) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.usage.closeSeq = r.closedLimiters
	r.closedLimiters++
	for i, limit := range l.layout.Limits() {
		tally, _, _ := l.holder.TallyOf(i)
		if to := r.limitLocked(limit); to != nil {
			to.gone.Add(tally)
		}
	}
}

// budgetTotal is what the limiters of one budget did.
type budgetTotal struct {
	internalapi.Total
	Counters Counters
}

// totals returns what the limiters of each budget did.
func (c *Client) totals() map[string]*budgetTotal {
	// The limiters are listed before the records are read, so that one that ends is not missed.
	limiters := c.caches((*KeyedLimiter).openAndLeavingKeys)
	all, closedLimiters := map[string]*budgetTotal{}, map[string]uint64{}
	for name, r := range c.records.Range {
		all[name.(string)], closedLimiters[name.(string)] = r.(*record).total()
	}
	for _, l := range limiters {
		t := all[l.budget]
		if t == nil {
			continue // it was opened just now
		}
		l.mu.Lock()
		if l.phase != over || l.usage.closeSeq >= closedLimiters[l.budget] { // else t includes it
			l.addToLocked(t)
		}
		l.mu.Unlock()
	}
	for _, s := range c.setups() {
		if t := all[s.budget]; t != nil {
			t.Waiting += s.waiters.count()
		}
	}
	for name, t := range all {
		t.Counters = c.recordOf(name).counts.load() // after addToLocked has flushed the pools' counts
		// Refusals of a local token pool are of the only limit there is.
		counted := uint64(0)
		for _, of := range t.Limits {
			counted += of.UsedUp + of.Blocked
		}
		for _, of := range t.Limits {
			if denied := t.Counters.Denied; len(t.Limits) == 1 && denied > counted {
				of.UsedUp += denied - counted
			}
		}
	}
	return all
}

// total returns the record's totals but for Counters, and how many closed limiters they include.
func (r *record) total() (t *budgetTotal, closedLimiters uint64) {
	t = &budgetTotal{}
	t.Limits = map[internalapi.Limit]*internalapi.LimitTotal{}
	t.Waited = time.Duration(r.took.Load())
	for i := range r.waits {
		t.Waits[i] = r.waits[i].Load()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, of := range r.limits {
		t.Limits[name] = &internalapi.LimitTotal{Tally: of.gone, UsedUp: of.usedUp.Load(),
			Blocked: of.blocked.Load(), TooLarge: of.tooLarge.Load(),
			InUse: budget.Credits(of.inUse.Load())}
		spent := budget.Credits(of.spentDirectly.Load())
		t.Limits[name].Add(lease.Tally{Accepted: spent, Spent: spent})
	}
	return t, r.closedLimiters
}

func (l *leaseCache) addToLocked(t *budgetTotal) {
	if evicted := l.keys != nil && l.closed; !evicted && l.phase != over {
		t.Limiters++
		if l.isDown(l.clock.now()) {
			t.Unavailable++
		}
		if slices.ContainsFunc(l.layout.Limits(), l.tooSlowLocked) {
			t.TooSlow++
		}
		if d, ok := l.reportedAutonomyLocked(); ok && (!t.Regional || d < t.Autonomy) {
			t.Autonomy, t.Regional = d, true
		}
	}
	l.flushCountsLocked()
	for i, limit := range l.layout.Limits() {
		of := t.Limits[nameOf(limit)]
		if of == nil {
			of = &internalapi.LimitTotal{}
			t.Limits[nameOf(limit)] = of
		}
		tally, owed, inUse := l.holder.TallyOf(i)
		of.Add(tally)
		of.Owed += owed
		of.InUse += inUse
	}
}
