package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/keymatch"
)

// Name names a limit of a budget, also in words that distinguish it among the given limits.
func Name(of string, l budget.Limit, among ...budget.Limit) LimitName {
	unit, per := money.Unit(l.Metric), budget.FormatPer(l.Per)
	text := unit + " per " + inWords(per)
	switch {
	case l.Align != "" || l.Ambiguous(among): // "1d" stays, as "day" would mean the aligned limit
		text = unit + " per " + l.ID().ProsePeriod()
	case l.Concurrent():
		text = unit + " at a time"
	case l.Refills():
		text = unit + " in a burst " + refillText(l)
	case l.TrailingWindows() > 0:
		text = unit + " in any " + inWords(per)
	}
	return LimitName{Budget: of, Metric: l.Metric, Kind: string(l.Kind), Per: per, Zone: l.Zone,
		Text: text}
}

// Short returns the limit's name as commands accept it, distinct from those of the listed limits.
func (l LimitName) Short(listed []Limit) string {
	own := l.limit()
	limits := []budget.Limit{own}
	for _, other := range listed {
		if other.Budget == l.Budget && !slices.Contains(limits, other.limit()) {
			limits = append(limits, other.limit())
		}
	}
	if own.Kind == budget.KindWindow {
		return own.Title(limits)
	}
	return money.LimitTitle(own.Name(limits))
}

// limit returns a limit that has only the fields of its ID.
func (l LimitName) limit() budget.Limit {
	per, _ := budget.ParsePer(l.Per) // Name has formatted it
	return budget.Limit{Metric: l.Metric, Kind: budget.Kind(l.Kind), Per: per, Zone: l.Zone}
}

// ExhaustedText describes an empty token bucket. It returns "" for other kinds of limit.
func ExhaustedText(l budget.Limit) string {
	if !l.Refills() {
		return ""
	}
	burst := LimitName{Metric: l.Metric}.format(int64(l.Burst))
	if l.Metric != money.Metric {
		burst += " " + l.Metric
	}
	return "burst of " + burst + " exhausted " + refillText(l)
}

func refillText(l budget.Limit) string {
	return fmt.Sprintf("(refills at %s per %s)", LimitName{Metric: l.Metric}.format(int64(l.Amount)),
		inWords(budget.FormatPer(l.Per)))
}

// WithAmount returns the limit's text after a formatted amount: "100 tokens per minute", or
// "$5.00 per month".
func (l LimitName) WithAmount(amount string) string {
	text := l.Text
	if l.Metric == money.Metric {
		_, text, _ = strings.Cut(text, " ") // the amount has the unit
	}
	return amount + " " + text
}

// inWords returns a period as it is said: "minute" for "1m".
func inWords(per string) string {
	switch per {
	case "1s":
		return "second"
	case "1m":
		return "minute"
	case "1h":
		return "hour"
	case "1d":
		return "day"
	}
	return per
}

// Set fills in the use of a limit, whose window ends after a time.
func (l *Limit) Set(in budget.Limit, used, left budget.Credits, ends time.Duration) {
	l.Amount, l.Used, l.Left = int64(in.Capacity()), int64(used), int64(left)
	if in.Concurrent() || in.Refills() || in.TrailingWindows() > 0 || in.FirstHit && ends <= 0 {
		return
	}
	l.Window = &Window{EndsInMS: ends.Milliseconds(),
		Passed: int(max(0, min(100, 100*(in.Per-ends)/max(1, in.Per))))}
}

// LabelText returns labels as people write them: "org=acme team=web". A key alone needs no name.
func LabelText(labels budget.Labels) string {
	if key, only := labels.Key(); only {
		return keymatch.Display(key)
	}
	parts := make([]string, len(labels))
	for i, l := range labels {
		parts[i] = l.Name + "=" + keymatch.Display(l.Value)
	}
	return strings.Join(parts, " ")
}
