package spend

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// history is what callers, providers and the operator have observed. The oracle reads it after all
// of them have stopped.
type history struct {
	// Only the test's goroutine changes these.
	processes  []*process
	leaderless outages

	mu      sync.Mutex
	calls   []*call
	bill    []charge
	samples []sample
	cache   map[cacheKey][]*call // the cached turns
	results
}

// results are the statistics of one or more seeds.
type results struct {
	counts map[string]int // by ingredient
	// ratios are the reservations for input of reported size, divided by its uncached price, by kind.
	ratios map[string][]float64
}

func newResults() results { return results{map[string]int{}, map[string][]float64{}} }

func (r results) add(o results) {
	for ingredient, n := range o.counts {
		r.counts[ingredient] += n
	}
	for kind, ratios := range o.ratios {
		r.ratios[kind] = append(r.ratios[kind], ratios...)
	}
}

// call is a request to one gateway, and its response.
type call struct {
	request
	interval
	index      int // in the history
	process    *process
	attempts   int  // that reached the provider
	status     int  // 0 without a response
	rejected   bool // by the gateway
	retryAfter time.Duration
	lastLine   string
	id         string  // of the response or job, as the caller got it
	reads      []*call // that have retrieved the job after its end

	// The provider sets these.
	total   atomic.Int64 // the input and output tokens
	jobEnds atomic.Pointer[time.Time]
}

// charge is an item of the provider's bill.
type charge struct {
	*call
	interval        // at the provider
	host     string // of the deployment
	cost     int64  // in microdollars
	reported bool   // the provider sent the final usage
	aborted  bool   // the gateway disconnected

	sentCap                   int64         // that the provider received; 0 if there was none
	inputTokens, outputTokens int64         // of all models, or of one request of a job
	generation                time.Duration // of the whole response
	outputCost                int64         // of the whole response
}

// account is the budget of a team, or of its parent, in one month.
type account struct {
	team  string
	month time.Month
}

func accountAt(t *team, at time.Time) account { return account{t.payer().name, at.UTC().Month()} }

// usage is recorded spend in microdollars, and the part of it that is marked as estimated.
type usage struct{ used, estimated int64 }

// sample is one reading of the usage history.
type sample struct {
	interval
	usage map[account]usage
}

type interval struct{ from, to time.Time }

func (i interval) overlaps(o interval) bool { return !i.from.After(o.to) && !o.from.After(i.to) }

// String returns the times relative to the month boundary.
func (i interval) String() string {
	return fmt.Sprintf("%.3fs..%.3fs", i.from.Sub(february).Seconds(), i.to.Sub(february).Seconds())
}

// outages are the times without a reachable cluster.
type outages []interval

// deadline returns when something that happened at a time must be recorded: after the first
// reportDelay without an outage.
func (o outages) deadline(at time.Time) time.Time {
	for {
		i := slices.IndexFunc(o, interval{at.Add(1), at.Add(reportDelay)}.overlaps)
		if i < 0 {
			return at.Add(reportDelay)
		}
		at = o[i].to
	}
}

// affect reports whether an interval overlaps an outage, or the reportDelay after one.
func (o outages) affect(i interval) bool {
	return slices.ContainsFunc(o, interval{i.from.Add(-reportDelay), i.to}.overlaps)
}

func (h *history) addCall(c *call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.index, h.calls = len(h.calls), append(h.calls, c)
}

func (h *history) callAt(index int) *call {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.calls[index]
}

// billedTo returns what the provider has billed to an account so far.
func (h *history) billedTo(a account) (sum int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.bill {
		if accountAt(c.team, c.from) == a {
			sum += c.cost
		}
	}
	return sum
}

func (h *history) nextAttempt(index int) (c *call, attempt int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c = h.calls[index]
	c.attempts++
	return c, c.attempts
}

func (h *history) addCharge(c charge) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bill = append(h.bill, c)
}

func (h *history) addSample(s sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples, s)
}

func (h *history) count(ingredient string) { h.countIf(true, ingredient) }

func (h *history) countIf(occurred bool, ingredient string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if occurred {
		h.counts[ingredient]++
	}
}
