package twin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// maxListed is how many limits, and how many changes, the summary lists.
const maxListed = 10

// Summary returns the first lines of the text report. The first one is the verdict in a sentence.
// Each other line has a heading, such as "Period" or "Not checked", followed by a colon.
func (r *Report) Summary() []string {
	lines := []string{r.headline()}
	add := func(heading string, sentences ...string) {
		for _, s := range sentences {
			lines = append(lines, heading+": "+strings.TrimSuffix(s, ".")+".")
		}
	}
	if r.Violation != nil {
		add("Violation", r.Violation.Text)
	}
	add("Missing", r.Reasons...)
	add("Period", r.period())
	add("Limit", r.listChanges(true, maxListed)...)
	add("Changed", r.listChanges(false, maxListed)...)
	if r.Fullest != nil {
		add("Busiest", r.Fullest.describe())
	}
	if r.FullestInterval != nil {
		add("Busiest at any time", r.FullestInterval.describe())
	}
	if r.Credited > 0 {
		add("Credited", "resets and credits raised some limits, which the report lists")
	}
	add("Assumed", r.Assumed...)
	add("Not checked", r.Unchecked...)
	add("Outside the bound", r.Outside...)
	if r.Proved != nil && len(r.Proved.Theorems) > 0 {
		add("Proof", r.Proved.describe())
	}
	return lines
}

// headline is the verdict in a sentence, which is qualified unless the verdict covers everything.
func (r *Report) headline() string {
	scope := fmt.Sprintf("%s (%s, %s)", count(r.Requests, "recorded admission"),
		count(int64(len(r.Nodes)), "node"), count(int64(len(r.Fleet)), "client"))
	switch r.Verdict {
	case Invalid:
		return "INVALID: the check found a violation after " + scope + "."
	case Unknown:
		return "UNKNOWN: the check found no violation in " + scope + ", but evidence is missing."
	}
	var caveats []string
	if len(r.Unchecked) > 0 {
		caveats = append(caveats, "the check is partial")
	}
	if len(r.Assumed) > 0 {
		caveats = append(caveats, "the bound assumes correct wall clocks")
	}
	if len(r.Outside) > 0 {
		caveats = append(caveats, "other usage was outside the bound")
	}
	if len(caveats) > 0 {
		scope += ", but " + enumerate(caveats)
	}
	return "VALID: no limit was exceeded in " + scope + "."
}

func (r *Report) period() string {
	text := formatElapsed(time.Duration(r.ClusterTime)) +
		" of cluster time (the files have no dates)"
	if r.Entries == 0 {
		text = "none"
	}
	if !r.From.IsZero() {
		layout := time.DateTime
		if r.From.Format(time.DateOnly) == r.To.Format(time.DateOnly) {
			layout = time.TimeOnly
		}
		text = fmt.Sprintf("%s to %s UTC (%s)", r.From.Format(time.DateTime), r.To.Format(layout),
			formatElapsed(r.To.Sub(r.From)))
	}
	if r.Checkpoint > 0 {
		text += ", from a later entry"
	}
	return text
}

// listChanges returns the initial settings by budget, or the edits in log order. If there are too
// many, those of whole limits come first.
func (r *Report) listChanges(initial bool, most int) []string {
	changes := slices.DeleteFunc(slices.Clone(r.Changes), func(c Change) bool {
		return c.Initial != initial
	})
	if initial { // the budgets of one file are created concurrently
		slices.SortStableFunc(changes, func(a, b Change) int { return cmp.Compare(a.Budget, b.Budget) })
	}
	var all, ofLimits, ofKeys []string
	for _, c := range changes {
		text := c.Text
		if !initial {
			text += fmt.Sprintf(", at entry %d", c.Index)
		}
		if !initial && !c.Time.IsZero() {
			text += " (" + c.Time.Format(time.DateTime) + ")"
		}
		all = append(all, text)
		if c.Key == "" {
			ofLimits = append(ofLimits, text)
		} else {
			ofKeys = append(ofKeys, text)
		}
	}
	if len(all) <= most {
		return all
	}
	return append(append(ofLimits, ofKeys...)[:most],
		grouped(int64(len(all)-most))+" more, which --verbose lists")
}

// Fraction returns what was admitted and the bound, such as "80 of 100 tokens". It omits the bound
// of an account that has no amount of its own.
func (u *Usage) Fraction() string {
	if u.Bound >= inlineCeiling {
		return u.Quantity(u.Admitted)
	}
	return u.Amount(u.Admitted) + " of " + u.Quantity(u.Bound)
}

func (u *Usage) describe() string {
	text := u.Name() + ", " + u.Fraction()
	switch {
	case u.Kind == KindSliding:
		return text + " in a sliding window of " + u.Period()
	case u.Kind == KindBucket:
		return text + " of a token bucket's burst"
	case u.Kind == KindSlots:
		return text + " leased at once"
	case u.Align != "":
		return text + " in one " + u.Period()
	}
	return text + " in one window of " + u.Period()
}

// Definition returns the invariant that was violated.
func (v *Violation) Definition() Invariant {
	for _, i := range Invariants() {
		if i.Name == v.Invariant {
			return i
		}
	}
	return Invariant{Name: v.Invariant}
}

// WriteText writes the Summary, and for a violation the invariant and the trace lines that show it.
func (r *Report) WriteText(w io.Writer) error {
	var b bytes.Buffer
	b.WriteString(strings.Join(r.Summary(), "\n") + "\n")
	if v := r.Violation; v != nil {
		i := v.Definition()
		fmt.Fprintf(&b, "\n%s is violated:\n  %s (%s)\n", v.Invariant, i.Text, i.Rule)
		for _, e := range v.Events {
			line, err := json.Marshal(e.Event)
			if err != nil {
				return err
			}
			fmt.Fprintf(&b, "  %s:%d: %s\n", e.File, e.Line, line)
		}
		if len(v.Events) > 0 && !v.Events[0].Time.IsZero() {
			fmt.Fprintf(&b, "  The first of these events is of %s UTC.\n",
				v.Events[0].Time.Format(time.DateTime))
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

// WriteDetails writes what WriteText leaves out: the totals, and all limits and changes.
func (r *Report) WriteDetails(w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "\nDetails of run %s: %s, %s\n", r.Run, count(int64(r.Files), "file"),
		count(r.Events, "event"))
	line := func(show bool, label, format string, args ...any) {
		if show {
			fmt.Fprintf(&b, "  %-12s%s\n", label, fmt.Sprintf(format, args...))
		}
	}
	line(true, "log", "%d entries (%d stale), %s, %s, cluster time %s", r.Entries, r.Stale,
		count(r.Epochs, "epoch"), count(r.Restores, "restore"), time.Duration(r.ClusterTime))
	line(r.Checkpoint > 0, "checkpoint", "after entry %d", r.Checkpoint)
	line(true, "leases", "%d granted in %s, %d credits, %d returned; %s, %s", r.Grants,
		count(r.Sessions, "session"), r.Granted, r.Returned, count(r.Replays, "replay"),
		count(r.Denials, "denial"))
	line(r.DirectGrants+r.DirectDenials > 0, "direct", "%d granted, %d admitted, %d denied",
		r.DirectGrants, r.DirectAdmissions, r.DirectDenials)
	line(r.PartsGranted > 0, "parts", "%d granted, %s admitted from them", r.PartsGranted,
		count(r.PartsCredits, "credit"))
	line(true, "admissions", "%d of %d credits", r.Admissions, r.Credits)
	line(r.FailOpen > 0, "fail open", "%d credits, outside the bound", r.FailOpen)
	line(r.Shadow > 0, "shadow", "%d credits, outside the bound", r.Shadow)
	line(r.Gaps > 0, "gaps", "%s, %s lost", count(r.Gaps, "gap"), count(r.Lost, "event"))
	for _, text := range r.listChanges(true, len(r.Changes)) {
		line(true, "limit", "%s", text)
	}
	for _, text := range r.listChanges(false, len(r.Changes)) {
		line(true, "changed", "%s", text)
	}
	line(r.UnlistedChanges > 0, "changed", "%d more; select a shorter period", r.UnlistedChanges)
	_, err := w.Write(b.Bytes())
	return err
}
