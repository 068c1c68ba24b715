package efficiency

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// figures compare one run, or the mean of several, with the exact counter.
type figures struct {
	served             float64 // credits admitted, as a share of those that the counter admits
	requests, commands float64 // sent to the coordinator and written to its log, per decision
	pending            float64 // the share of decisions that were Pending
	p99, exactP99      time.Duration
	// total is served for all requests, and special for the large or joint ones alone; it is +Inf if
	// the cell has none. mean sets served to the lower of the two.
	special, total float64
}

// admitted returns the credits admitted, and the 99th percentile of the time until an admission.
// Callers of Wait count only until the run ends, and those that retry only within their deadline.
func (c cell) admitted(
	all []arrival, outcomes []outcome, counts func(arrival) bool,
) (credits int, p99 time.Duration) {
	var waits []time.Duration
	for i, o := range outcomes {
		late := c.method == "Wait" && o.At >= c.run || c.retry > 0 && o.At > all[i].at+c.retry
		if o.Admitted && !late && counts(all[i]) {
			if credits += all[i].cost; all[i].kind == jointRequest {
				credits += all[i].cost // of the second budget
			}
			waits = append(waits, o.At-all[i].at)
		}
	}
	if len(waits) == 0 {
		return 0, 0
	}
	slices.Sort(waits)
	return credits, waits[len(waits)*99/100]
}

// compare returns the figures of a run whose window had the given phase at time 0.
func (c cell) compare(
	all []arrival, got []outcome, phase time.Duration, requests, commands int64,
) figures {
	decisions := float64(max(1, len(all)))
	f := figures{requests: float64(requests) / decisions, commands: float64(commands) / decisions}
	want := c.exact(all, phase)
	served := func(counts func(arrival) bool) (share float64, p99, exactP99 time.Duration) {
		credits, p99 := c.admitted(all, got, counts)
		exact, exactP99 := c.admitted(all, want, counts)
		if exact == 0 {
			return 1, p99, 0
		}
		return float64(credits) / float64(exact), p99, exactP99
	}
	f.total, f.p99, f.exactP99 = served(anyRequest)
	if f.special = math.Inf(1); c.large > 0 || c.second > 0 {
		f.special, _, _ = served(arrival.isSpecial)
	}
	for _, o := range got {
		if o.Pending {
			f.pending += 1 / decisions
		}
	}
	return f
}

// mean returns the mean of runs, rounded as it is printed and judged.
func mean(runs []figures) (m figures) {
	for _, f := range runs {
		m.total, m.special, m.pending = m.total+f.total, m.special+f.special, m.pending+f.pending
		m.requests, m.commands = m.requests+f.requests, m.commands+f.commands
		m.p99, m.exactP99 = m.p99+f.p99, m.exactP99+f.exactP99
	}
	for _, sum := range []*float64{&m.total, &m.special, &m.pending, &m.requests, &m.commands} {
		*sum = math.Round(*sum/float64(len(runs))*1000) / 1000
	}
	m.served = min(m.total, m.special)
	for _, sum := range []*time.Duration{&m.p99, &m.exactP99} {
		*sum = (*sum / time.Duration(len(runs))).Round(time.Millisecond)
	}
	return m
}

// result is a cell with its figures.
type result struct {
	cell
	figures
}

// targetClass is a row of the targets in test/properties/efficiency/README.md.
type targetClass struct {
	name   string
	served float64
}

var (
	nearClass     = targetClass{"`Decide` and `Wait`, round trip up to 1 %", 0.99}
	middleClass   = targetClass{"`Decide` and `Wait`, round trip up to 3 %", 0.95}
	farClass      = targetClass{"`Decide` and `Wait`, round trip up to 20 %", 0.75}
	allowClass    = targetClass{"`Allow`, one account, 3 or more credits per process and period", 0.9}
	scenarioClass = targetClass{"large requests, bursts, two limits and restarts", 0.99}
	otherClass    = targetClass{"other workloads", 0}
)

// class returns the cell's row of the targets. The round trip counts as a share of the period, or
// for slots of the time that a slot is held: their period only bounds a heartbeat.
func (c cell) class() targetClass {
	span := c.per
	if c.kind == "slots" {
		span = c.hold
	}
	switch {
	case c.hasScenario():
		return scenarioClass
	case c.method == "Allow" && c.steady() &&
		float64(c.amount) >= 3*c.meanCost()*float64(c.processes):
		return allowClass
	case c.method == "Allow" || 100*c.rtt > 20*span:
		return otherClass
	case 100*c.rtt > 3*span:
		return farClass
	case 100*c.rtt > span:
		return middleClass
	}
	return nearClass
}

// ceiling returns the most that the bound lets the cell serve. A credit of a sliding window counts
// for the period, the drift margin of 0.5 %, and the round trip within which its admission is
// known. That costs throughput only while the window is saturated.
func (c cell) ceiling() float64 {
	overloaded := c.load > 1 || c.load == 1 && c.method == "Wait"
	if c.kind != "sliding" || !overloaded || c.shape == "visit" || c.shape == "zipf" ||
		c.hasScenario() {
		return 1
	}
	return 1 / (1.005 + float64(c.rtt)/float64(c.per))
}

// minServed returns the cell's target for served, rounded as the figures are.
func (c cell) minServed() float64 { return math.Round(c.class().served*c.ceiling()*1000) / 1000 }

// steady reports whether long-lived processes send continuous traffic to one account.
func (c cell) steady() bool { return c.keys <= 1 && c.life == "" && c.shape != "visit" }

// demand returns the mean number of requests that one process makes to one account in a period. For
// slots it is the mean number that the process wants to hold.
func (c cell) demand() float64 {
	load := c.load
	if keys := max(1, c.keys); c.shape == "zipf" {
		load = 0
		for key := range keys {
			load += c.load / float64((key+1)*keys)
		}
	}
	return load * float64(c.amount) / c.meanCost() / float64(c.processes)
}

// largeRate is the number of requests a second from which a limit is decided locally.
const largeRate = 100_000

// maxCommands returns the target for commands per decision.
func (c cell) maxCommands() float64 {
	switch {
	case c.method == "Wait" && c.load >= 1 || c.kind == "slots" || c.life != "" || c.hasScenario():
		return 3
	case float64(c.amount)/c.meanCost() >= largeRate*c.per.Seconds():
		return 0.01
	}
	most := math.Round(2*c.admittedShare()*1000) / 1000 // two commands per admission
	if c.method == "Allow" {                            // a rejected caller also triggers a prefetch
		return max(most, 1.2)
	}
	return most
}

// admittedShares caches admittedShare by the cell's line.
var admittedShares sync.Map

// admittedShare returns the share of the requests that the exact counter admits.
func (c cell) admittedShare() float64 {
	if share, found := admittedShares.Load(c.line); found {
		return share.(float64)
	}
	all, admitted := c.arrivals(), 0
	for _, o := range c.exact(all, 0) {
		if o.Admitted {
			admitted++
		}
	}
	share := float64(admitted) / float64(max(1, len(all)))
	admittedShares.Store(c.line, share)
	return share
}

func (r result) missesServed() bool {
	// Without a target, a non-blocking caller must still make progress if it keeps coming back.
	stuck := r.served == 0 && r.steady() && (r.kind == "slots" && r.demand() >= 0.1 || r.demand() >= 1)
	return stuck || r.served < r.minServed()
}

func (r result) missesCommands() bool { return r.commands > r.maxCommands() }

// misses describes the targets that the cell does not meet, or is empty.
func (r result) misses() string {
	var all []string
	if r.missesServed() {
		all = append(all, fmt.Sprintf("served < %g", max(0.001, r.minServed())))
	}
	if r.missesCommands() {
		all = append(all, fmt.Sprintf("commands > %g", r.maxCommands()))
	}
	return strings.Join(all, ", ")
}

func (r result) String() string {
	text := fmt.Sprintf("%-62s served=%.3f requests=%.3f commands=%.3f pending=%.1f%% p99=%s/%s",
		r.line, r.served, r.requests, r.commands, 100*r.pending, r.p99, r.exactP99)
	if r.large > 0 || r.second > 0 {
		text += fmt.Sprintf(" total=%.3f special=%.3f", r.total, r.special)
	}
	if r.requests > r.maxCommands() && !r.missesCommands() {
		text += fmt.Sprintf(" (requests > %g)", r.maxCommands())
	}
	if misses := r.misses(); misses != "" {
		text += " MISS: " + misses
	}
	return text
}

func TestTargets(t *testing.T) {
	for _, test := range []struct {
		line             string
		served, commands float64
		want             string
	}{
		{"window 10/1s 20 0.5 Decide shape=paced rtt=10ms", 0.99, 2, ""},
		{"window 10/1s 20 0.5 Decide shape=paced rtt=10ms", 0.989, 2.001, "served < 0.99, commands > 2"},
		{"window 10/1s 20 2 Decide shape=paced", 1, 1.1, "commands > 1"},
		{"window 10/1s 20 3 Wait rtt=30ms", 0.94, 3, "served < 0.95"},
		{"window 10/1s 20 0.9 Wait shape=paced rtt=200ms", 0.7, 3, "served < 0.75, commands > 2"},
		{"sliding 10/1s 3 2 Wait rtt=10ms", 0.975, 1, ""},
		{"sliding 10/1s 3 2 Wait rtt=10ms", 0.974, 1, "served < 0.975"},
		{"sliding 10/1s 3 1 Decide rtt=10ms", 0.985, 1, "served < 0.99"},
		{"sliding 5/1s 3 2 Decide keys=9 shape=visit", 0.985, 1, "served < 0.99"},
		{"slots 10/30s 200 1 Wait rtt=30ms", 0.74, 1, "served < 0.75"},
		{"slots 10/30s 200 1 Wait rtt=30ms hold=3s", 0.9, 1, "served < 0.99"},
		{"bucket 10/1s 3 0.5 Allow", 0.8, 1, "served < 0.9"},
		{"bucket 10/1s 20 3 Allow", 0.1, 1.201, "commands > 1.2"},
		{"slots 10/30s 20 0.5 Allow", 0, 3, "served < 0.001"},
		{"bucket 100000/1s 4 3 Decide", 1, 0.011, "commands > 0.01"},
		{"bucket 10/1s 3 0.5 Allow shape=visit pause=9s", 0.989, 3, "served < 0.99"},
		{"sliding 10/1s 3 2 Wait second=10 joint=50", 0.989, 3, "served < 0.99"},
	} {
		r := result{must(parseCell(test.line)), figures{served: test.served, commands: test.commands}}
		if got := r.misses(); got != test.want {
			t.Errorf("%s: got misses %q, want %q", r, got, test.want)
		}
	}
}
