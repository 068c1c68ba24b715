package twin

import (
	"slices"
	"strconv"
	"strings"
)

// Proved says which theorems of spec/proof-details.md apply to a valid run.
type Proved struct {
	// Theorems has one for each kind of limit that granted something.
	Theorems []Theorem `json:"theorems"`
	// Beyond has the other features that the run used.
	Beyond []Beyond `json:"beyond"`
}

// Theorem is the theorem about a kind of limit.
type Theorem struct {
	Number int    `json:"theorem"`
	Kind   string `json:"kind"`
}

// Beyond is a feature, how often the run used it, and the theorem that covers it, or 0.
type Beyond struct {
	Name    string `json:"name"`
	Count   int64  `json:"count"`
	Theorem int    `json:"theorem,omitempty"`
}

// The features that a trace can show. The first ones are the kinds of limits.
const (
	fixedWindows = iota
	slidingWindows
	tokenBuckets
	slotLimits
	calendarWindows
	changedLimits
	replacedLimits
	restoredClusters
	credits
	directDecisions
	regionalShares
	durableReservations
	overruns
	withoutLease
	parentBudgets
	pacedBuckets
	firstHitWindows
	creditedBuckets
	keyRates
	resizedBuckets
	roundedCharges
	restoredSnapshots
	resumedLimits
	numFeatures
)

// features names each feature and its theorem. docs/internals/verification.md lists those without.
var features = [numFeatures]Beyond{
	fixedWindows:        {Name: KindWindow, Theorem: 1},
	slidingWindows:      {Name: KindSliding, Theorem: 2},
	tokenBuckets:        {Name: KindBucket, Theorem: 3},
	slotLimits:          {Name: KindSlots, Theorem: 4},
	calendarWindows:     {Name: "align", Theorem: 5},
	changedLimits:       {Name: "changed limits", Theorem: 6},
	replacedLimits:      {Name: "replaced limits", Theorem: 6},
	restoredClusters:    {Name: "restored clusters", Theorem: 7},
	credits:             {Name: "credits", Theorem: 8},
	directDecisions:     {Name: "direct decisions", Theorem: 9},
	regionalShares:      {Name: "messages of regional budgets"},
	durableReservations: {Name: "durable reservations"},
	overruns:            {Name: "use beyond what was reserved"},
	withoutLease:        {Name: "admissions without a lease"},
	parentBudgets:       {Name: "parent budgets"},
	pacedBuckets:        {Name: "paced token buckets"},
	firstHitWindows:     {Name: "first-hit windows"},
	creditedBuckets:     {Name: "credited token buckets"},
	keyRates:            {Name: "token buckets with per-key rates"},
	resizedBuckets:      {Name: "resized token buckets"},
	roundedCharges:      {Name: "rounded charges"},
	restoredSnapshots:   {Name: "restored snapshots"},
	resumedLimits:       {Name: "limits resumed from a backup"},
}

// partsTheorem covers regional shares, though not the messages that carry them.
const partsTheorem = 10

// noteFeaturesOf is called at a limit's first grant.
func (l *logReader) noteFeaturesOf(lim *limit) {
	switch {
	case lim.Align != "":
		l.features[calendarWindows]++
	case lim.Kind == KindWindow:
		l.features[fixedWindows]++
	case lim.Kind == KindSlots:
		l.features[slotLimits]++
	case lim.Kind == KindBucket:
		l.features[tokenBuckets]++
		// A smaller burst than this is recorded as this one.
		smallest, _ := mulDiv(lim.amount, minFill-1, lim.Per+lim.Per/(million/maxPacePPM))
		if lim.burst > 1 && lim.burst == smallest+1 {
			l.features[pacedBuckets]++
		}
	case lim.Kind == KindFirstHit:
		l.features[firstHitWindows]++
		fallthrough
	default:
		l.features[slidingWindows]++
	}
}

func (c *checker) proved() *Proved {
	p := &Proved{Theorems: []Theorem{}, Beyond: []Beyond{}}
	c.features[directDecisions] = c.report.DirectGrants
	if n := c.report.PartsGranted; n > 0 {
		p.Beyond = append(p.Beyond, Beyond{"parts", n, partsTheorem})
	}
	for i, f := range features {
		f.Count = c.features[i]
		switch {
		case f.Count == 0:
		case i <= calendarWindows:
			p.Theorems = append(p.Theorems, Theorem{f.Theorem, f.Name})
		default:
			p.Beyond = append(p.Beyond, f)
		}
	}
	return p
}

// describe returns a sentence such as "Theorems 1 and 6 cover this run".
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
	text := "Theorems " + enumerate(names) + " cover this run"
	if len(names) == 1 {
		text = "Theorem " + names[0] + " covers this run"
	}
	if len(unproved) > 0 {
		text += " in part. Not proved: " + strings.Join(unproved, ", ")
	}
	return text
}
