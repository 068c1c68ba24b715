package twin

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// This file writes the report's "Not checked" and "Outside the bound" sentences. Each sentence
// aggregates all cases of its kind, so their number does not grow with the trace.

// untraced counts the grants whose use no client file shows, beside Report.Untraced.
type untraced struct {
	reserved  int64 // the part of Report.Untraced that went to reservations and their debts
	slots     int64 // leases of slots
	regional  int64 // sessions with regional shares
	lateParts int64 // limits with admissions from regional shares that were recorded too late
}

// noteUntraced counts a lease that is being forgotten, and whose session is in no client file.
func (m *model) noteUntraced(g *lease, unknown int64) {
	switch s := g.session; {
	case g.slots != nil:
		m.untraced.slots++
	case s.until > 0 || s.owes.limit != 0:
		m.untraced.reserved += max(0, unknown)
	}
}

// noteSessionEnd counts a session that is being forgotten, or is open when the trace ends.
func (m *model) noteSessionEnd(s *session) {
	if s.process == nil && len(s.parts) > 0 {
		m.untraced.regional++
	}
}

// listUnchecked adds what the files hold or imply that the check could not cover.
func (c *checker) listUnchecked() {
	r := c.report
	for _, s := range c.sessions {
		c.noteSessionEnd(s)
	}
	var grants []string
	grants = appendCount(grants, r.Untraced-c.untraced.reserved, "credit")
	grants = appendCount(grants, c.untraced.slots, "concurrency lease")
	grants = appendCount(grants, c.untraced.regional, "regional share")
	if len(grants) > 0 {
		r.unchecked("%s went to processes without a trace%s", enumerate(grants), c.describeTruncated())
	}
	reservations := appendCount(nil, c.used.reservations, "durable reservation")
	if reservations = appendCount(reservations, c.used.holds, "dollar hold"); len(reservations) > 0 {
		r.unchecked("the use of %s, which no client records; their charges were checked",
			enumerate(reservations))
	}
	c.listUnfinished()
	if n := c.untraced.lateParts; n > 0 {
		r.unchecked("some admissions from regional shares of %s, which were recorded too late",
			count(n, "limit"))
	}
	if c.used.paced > 0 {
		r.unchecked("the burst that each process enforces on a paced token bucket; the capacity for " +
			"all processes together was checked")
	}
	if c.used.firstHit > 0 {
		r.unchecked("where first-hit windows start and end; the sliding windows that implement them " +
			"were checked")
	}
	if c.resumed > 0 {
		r.unchecked("the lost cluster's usage of %s that an operator resumed after a restore",
			count(c.resumed, "limit"))
	}
}

// describeTruncated names the clients whose files of the period were deleted, for a sentence's end.
func (c *checker) describeTruncated() string {
	var names []string
	for _, p := range c.processes {
		if h := &p.header; h.Segment > 1 && time.Unix(0, h.Wall).After(c.report.From) {
			names = append(names, h.Recorder)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; the earlier files of " + examples(names) + " are missing, or exceeded the disk budget"
}

// listUnfinished names the client files that were not closed, and may lack events of the period.
// Those with the most leased credits come first.
func (c *checker) listUnfinished() {
	var files []string
	byCredits := func(p, q *process) int { return cmp.Compare(q.unrecorded, p.unrecorded) }
	for _, p := range slices.SortedStableFunc(slices.Values(c.processes), byCredits) {
		wall := p.wallAt(p.latest)
		outside := c.period.isBefore(wall) || wall > c.period.end
		if p.eof && !p.ended && !p.skipped && (!outside || c.report.Unrecorded > 0) {
			files = append(files, filepath.Base(p.Name()))
		}
	}
	if len(files) == 0 {
		return
	}
	held := ""
	if n := c.report.Unrecorded; n > 0 {
		held = fmt.Sprintf("; the limits hold even with the %s still leased", count(n, "credit"))
	}
	c.report.unchecked("the last admissions of %s that crashed or had not stopped (%s)%s",
		count(int64(len(files)), "client"), examples(files), held)
}

func appendCount(list []string, n int64, noun string) []string {
	if n > 0 {
		return append(list, count(n, noun))
	}
	return list
}

// maxExemptLimits bounds exemptCounts. Admissions on further limits are counted without a budget.
const maxExemptLimits = 1024

// exemptCounts counts the admissions of one kind that had no lease, by limit.
type exemptCounts map[debtor]int64

func (x *exemptCounts) add(e *trace.Event) {
	if *x == nil {
		*x = exemptCounts{}
	}
	limit := debtor{e.Budget, e.Metric, e.Per}
	if _, known := (*x)[limit]; !known && len(*x) >= maxExemptLimits {
		limit = debtor{}
	}
	(*x)[limit] += max(1, e.Count)
}

// describe returns the admissions of each budget, the most first.
func (x exemptCounts) describe() string {
	byBudget := map[string]int64{}
	for limit, n := range x {
		if limit.metric != "" { // each of a budget's limits counts the same requests
			byBudget[limit.budget] = max(byBudget[limit.budget], n)
		}
	}
	for limit, n := range x {
		if limit.metric == "" { // the client did not know the budget's limits yet
			byBudget[limit.budget] += n
		}
	}
	names := slices.SortedFunc(maps.Keys(byBudget), func(a, b string) int {
		return cmp.Or(cmp.Compare(byBudget[b], byBudget[a]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = count(byBudget[name], "admission") + " on " + cmp.Or(name, "other budgets")
	}
	return examples(names)
}

// listOutside adds the usage that no limit bounds.
func (c *checker) listOutside() {
	r := c.report
	if len(c.failedOpen) > 0 {
		r.Outside = append(r.Outside, c.failedOpen.describe()+" failed open, without a lease")
	}
	if len(c.shadowed) > 0 {
		r.Outside = append(r.Outside, c.shadowed.describe()+
			" in shadow mode, which enforcement would have denied")
	}
	if c.counts.steps[owes] > 0 {
		r.Outside = append(r.Outside,
			"some requests used more than they had reserved; the excess became a debt or was capped")
	}
}
