package twin

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leased-io/leased/trace"
)

// The checker trusts the limits in the nodes' files, so the report lists them, and every change.

// Change is a limit, plan, override, block, credit or mode that took effect at a log entry.
type Change struct {
	Index  uint64    `json:"index"`
	At     int64     `json:"at"`            // cluster time
	Time   time.Time `json:"time,omitzero"` // by the nodes' wall clocks
	Budget string    `json:"budget"`
	Key    string    `json:"key,omitempty"` // empty if the change concerns every key
	Text   string    `json:"text"`
	// Initial says that this is no edit, but how a limit or a setting was first seen.
	Initial bool `json:"initial,omitempty"`
}

// maxChanges bounds Report.Changes: that many concern whole limits, and that many single keys.
const maxChanges = 100_000

func (l *logReader) noteChange(budget, key, format string, args ...any) *Change {
	r, n := l.report, &l.limitChanges
	if key != "" {
		n = &l.keyChanges
	}
	if *n == maxChanges {
		r.UnlistedChanges++
		return &Change{}
	}
	*n++
	index := l.index
	if l.loading {
		index = l.checkpoint.Index
	}
	r.Changes = append(r.Changes, Change{Index: index, At: l.now, Budget: budget, Key: key,
		Text:    Account{Budget: budget, Key: key}.Name() + ": " + fmt.Sprintf(format, args...),
		Initial: l.loading && !l.started})
	c := &r.Changes[len(r.Changes)-1]
	if l.lastDate != 0 {
		c.Time = time.Unix(0, l.lastDate).UTC()
	}
	return c
}

// describe returns a size of the limit, such as "100 requests per 1m (sliding)".
func (lim *limit) describe(s size) string {
	text := lim.Quantity(s.amount)
	if s.amount >= inlineCeiling {
		text = "each request's own amount of " + lim.Metric
	}
	switch lim.Kind {
	case KindSlots:
		return text + " at once"
	case KindBucket:
		return fmt.Sprintf("%s per %s (token bucket, burst %s)",
			text, lim.Period(), lim.Amount(s.burst))
	case KindSliding:
		return text + " per " + lim.Period() + " (sliding)"
	case KindFirstHit:
		return text + " per " + lim.Period() + " (from the first hit)"
	}
	return text + " per " + lim.Period()
}

// describeSetting is describe for an event, which may block, and may be temporary.
func (l *logReader) describeSetting(lim *limit, e *trace.Event) string {
	text := lim.describe(size{e.Amount, e.Burst})
	if e.Blocked {
		text = "no " + lim.Metric + " (blocked)"
	}
	return text + l.describeLapse(e)
}

func (l *logReader) describeLapse(e *trace.Event) string {
	if e.Lapse == 0 {
		return ""
	}
	return " for " + formatElapsed(time.Duration(e.Lapse-l.now))
}

func (l *logReader) noteLimit(lim *limit, e *trace.Event) {
	b := lim.budget
	if !b.listed {
		b.listed, b.createdBy = true, l.index
	}
	text := l.describeSetting(lim, e)
	if e.Zone != "" {
		text += " in " + e.Zone
	}
	if e.Keyed {
		text += ", for each key"
	}
	if l.loading || b.createdBy == l.index {
		l.noteChange(lim.Budget, "", "%s", text).Initial = true
	} else {
		l.noteChange(lim.Budget, "", "%s was added", text)
	}
}

func (l *logReader) noteParent(b *budget, parent string) {
	if parent != b.parent {
		c := l.noteChange(b.name, "", "its parent budget is %s", cmp.Or(parent, "removed"))
		c.Initial = c.Initial || !b.listed || b.createdBy == l.index
	}
}

func (l *logReader) noteResize(lim *limit, e *trace.Event) {
	l.features[changedLimits]++
	if lim.Kind == KindBucket && e.Burst > lim.burst {
		l.features[resizedBuckets]++
	}
	l.noteChange(lim.Budget, "", "%s became %s", lim.describe(lim.size), l.describeSetting(lim, e))
}

func (l *logReader) noteOverride(lim *limit, e *trace.Event) {
	l.noteKeyRate(lim)
	if e.Amount == 0 && !e.Blocked {
		l.noteChange(lim.Budget, e.Key, "its override ended, of the limit %s", lim.describe(lim.size))
	} else {
		l.noteChange(lim.Budget, e.Key, "an override allows %s", l.describeSetting(lim, e))
	}
}

func (l *logReader) notePlan(lim *limit, e *trace.Event) {
	l.noteKeyRate(lim)
	text := "allows " + l.describeSetting(lim, e)
	if e.Amount == 0 && !e.Blocked {
		text = "no longer changes " + lim.describe(lim.size)
	}
	c := l.noteChange(lim.Budget, "", "plan %q %s", e.Plan, text)
	c.Initial = c.Initial || lim.budget.createdBy == l.index
}

func (l *logReader) noteKeyRate(lim *limit) {
	l.features[changedLimits]++
	if lim.Kind == KindBucket {
		l.features[keyRates]++
	}
}

func (l *logReader) noteKey(b *budget, e *trace.Event) {
	text := "has no plan"
	if e.Plan != "" {
		text = fmt.Sprintf("is on plan %q", e.Plan)
	}
	switch {
	case e.Key == "":
		l.noteChange(b.name, "", "all keys lost their plans and blocks")
	case e.Blocked:
		l.noteChange(b.name, e.Key, "the key %s, and is blocked%s", text, l.describeLapse(e))
	default:
		l.noteChange(b.name, e.Key, "the key %s, and is not blocked", text)
	}
}

// noteCredit takes a credit for an account of a size.
func (l *logReader) noteCredit(a *account, e *trace.Event, own size) {
	lim, n := a.limit, e.Amount+e.N+e.Gift
	if lim.Kind == KindBucket {
		l.features[creditedBuckets]++
	} else if n > 0 {
		l.features[credits]++
	}
	// A limit that replaces another one may repeat its credits.
	if n > 0 && (lim.createdBy != l.index || lim.choices == 0) {
		l.report.Credited += n
		l.noteChange(lim.Budget, a.key, "a reset or credit added %s to %s",
			lim.Quantity(n), lim.describe(own))
	}
}
