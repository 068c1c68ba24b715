package twin

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Proved says of which theorems of spec/proof-details.md a valid run is an instance, and
// which steps of the proved models it took.
type Proved struct {
	// Theorems has one for each kind of limit that was granted from.
	Theorems []Theorem `json:"theorems"`
	// Beyond is what happened in the run that System.v does not have. If there is nothing, each
	// account's part of the run is a run of its theorem's model.
	Beyond []Beyond `json:"beyond"`
}

// Theorem is a theorem and the part of the run that it is about.
type Theorem struct {
	Number int    `json:"theorem"`
	Kind   string `json:"kind"`  // of limits, as spec/proof-details.md names it
	Model  string `json:"model"` // a file of spec/rocq
	// Steps of the model's Next, in its order. Admit counts credits: to the proof each is a step.
	Steps []Count `json:"steps"`
}

// Beyond is how often something happened that System.v does not have.
type Beyond struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
	// Theorem covers it, in Charges.v or a model that extends it. 0: no proof does.
	Theorem int `json:"theorem,omitempty"`
}

// provedStep is a step of a proved model, and what it is here.
type provedStep struct {
	name string
	is   []step
}

// What the servers do is the same for all accounts.
var ofServers = []provedStep{
	{"Elect", []step{elects}}, {"Ready", []step{opensEpoch}}, {"Read", []step{proposes}},
	{"Skip", []step{commitsStale}}, {"Do", []step{commits}},
	{"Send", []step{sends, retries, sendsBatch}},
}

var (
	ofWindows = []provedStep{
		{"Charge", []step{grants, grantsLast, grantsCompanion}}, {"Again", []step{replays}},
		{"PutBack", []step{returns}},
		{"Nothing", []step{replaysOver, denies, deniesEmpty, returnsRefused}},
		{"Accept", []step{accepts, acceptsRetry, acceptsCompanion}},
		{"Admit", []step{admits, admitsLast}}, {"Return", []step{givesUp}},
		{"Crash", []step{acceptsOver, expires, expiresSpent}},
	}
	ofCharges = []provedStep{
		{"Grant", []step{grants, grantsLast, grantsPast, grantsCompanion}},
		{"Admit", []step{admits, admitsLast}}, {"Report", []step{givesUp}}, {"Take", []step{returns}},
		{"Told", []step{tolds}},
	}
	ofSlots = []provedStep{
		{"TakeBeat", []step{grants, grantsLast, grantsCompanion}},
		{"Answer", []step{accepts, acceptsRetry, acceptsCompanion}},
		{"Stop", []step{givesUp, expires, expiresSpent}}, {"TakeRelease", []step{returns}},
	}
)

// withChanges is the model in which limits are changed and clusters restored.
const withChanges = "Charges.v"

// theorems are those about kinds of limits. System.v has servers, their logs and their clocks. The
// other models have leases, and of servers no more than what System.v proves of them.
var theorems = [...]struct {
	number      int
	kind, model string
	steps       []provedStep
}{
	{1, KindWindow, "System.v", ofWindows},
	{2, KindSliding, withChanges, ofCharges},
	{3, KindBucket, withChanges, ofCharges},
	{4, KindSlots, "SlotLease.v", ofSlots},
	{5, "align", "System.v", ofWindows},
}

// theorem returns which of the theorems is about a limit.
func (l *limit) theorem() int {
	name := l.name
	if name == KindFirstHit { // it has timed charges, and is listed as a feature without a proof
		name = KindSliding
	}
	for i := range theorems {
		if theorems[i].kind == name && l.align == "" {
			return i
		}
	}
	return len(theorems) - 1
}

// of counts a step with a lease of l, which is n steps of its theorem's model.
func (c *counts) of(l *limit, s step, n int64) {
	c.step(s)
	if l != nil {
		c.proved[l.theorem()][s] += n
	}
}

// direct counts a step of a direct charge of l. In its theorem's model, that is n steps of a lease.
func (c *counts) direct(l *limit, s, ofLease step, n int64) {
	c.step(s)
	c.proved[l.theorem()][ofLease] += n
}

// proved sums up what the run was of the proofs.
func (c *checker) proved() *Proved {
	p := &Proved{Theorems: []Theorem{}, Beyond: []Beyond{}}
	for i, t := range theorems {
		of := &c.counts.proved[i]
		if of[grants]+of[grantsLast]+of[grantsPast]+of[grantsCompanion] == 0 {
			continue
		}
		found := Theorem{Number: t.number, Kind: t.kind, Model: t.model}
		if t.model == "System.v" {
			found.Steps = summed(nil, ofServers, &c.counts.steps)
		}
		found.Steps = summed(found.Steps, t.steps, of)
		p.Theorems = append(p.Theorems, found)
	}
	for _, f := range features {
		if f.count == nil {
			continue
		}
		if n := f.count(c); n > 0 {
			p.Beyond = append(p.Beyond, Beyond{f.name, n, f.theorem})
		}
	}
	return p
}

// summed appends the steps that were taken.
func summed(list []Count, steps []provedStep, of *[numSteps]int64) []Count {
	for _, s := range steps {
		n := int64(0)
		for _, is := range s.is {
			n += of[is]
		}
		if n > 0 {
			list = append(list, Count{s.name, n})
		}
	}
	return list
}

// describe names the theorems that apply to the run, and the features that none covers.
func (p *Proved) describe() string {
	var numbers []int
	var unproved []string
	for _, t := range p.Theorems {
		numbers = append(numbers, t.Number)
	}
	for _, b := range p.Beyond {
		if b.Theorem > 0 {
			numbers = append(numbers, b.Theorem)
		} else {
			unproved = append(unproved, b.Name)
		}
	}
	slices.Sort(numbers)
	var names []string
	for _, n := range slices.Compact(numbers) {
		names = append(names, strconv.Itoa(n))
	}
	text := "Theorem " + names[0] + " covers this run"
	if len(names) > 1 {
		text = "Theorems " + enumerate(names) + " cover this run"
	}
	if len(unproved) > 0 {
		text += " in part. Not proved: " + strings.Join(unproved, ", ")
	}
	return text
}

func (p *Proved) write(b *bytes.Buffer) {
	for _, t := range p.Theorems {
		what := "a run of the proved leases"
		if t.Model == "System.v" {
			what = "a run of the proved system"
		}
		if slices.ContainsFunc(p.Beyond, func(x Beyond) bool {
			return x.Theorem == 0 || t.Model != withChanges
		}) {
			what = "in part " + what
		}
		var steps []string
		for _, s := range t.Steps {
			steps = append(steps, fmt.Sprintf("%s %d", s.Name, s.Count))
		}
		fmt.Fprintf(b, "  %s: Theorem %d (%s): %s\n", what, t.Number, t.Kind, strings.Join(steps, ", "))
	}
	if len(p.Theorems) == 0 || len(p.Beyond) == 0 {
		return
	}
	var beyond []string
	for _, x := range p.Beyond {
		by := "in no proof"
		if x.Theorem > 0 {
			by = fmt.Sprintf("Theorem %d", x.Theorem)
		}
		beyond = append(beyond, fmt.Sprintf("%s %d (%s)", x.Name, x.Count, by))
	}
	fmt.Fprintf(b, "  beyond that system: %s\n", strings.Join(beyond, ", "))
}
