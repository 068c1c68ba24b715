package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// keyLines renders the report on a key with at most changes audit records. The most important lines
// come first, because a small terminal drops the last ones.
func keyLines(k overview.Key, width, changes int) []line {
	status, style := "NOT THROTTLED", styleBold
	switch {
	case k.WouldThrottle:
		status = "SHADOW MODE, OVER LIMIT"
	case k.Shadow:
		status = "SHADOW MODE, WITHIN LIMIT"
	case k.Throttled:
		status, style = "THROTTLED", styleYellow
	case k.IsUndecided():
		status = "LIMIT UNKNOWN"
	}
	title := fmt.Sprintf("%s: %s, key of %s", status, k.Key, k.Budget)
	if k.Plan != "" {
		title += ", plan " + k.Plan
	}
	lines := append([]line{{title, style}}, wrap(k.Explanation, width)...)
	lines = append(lines, keyLimitLines(k, width)...)
	for _, s := range k.Usage {
		lines = append(lines, seriesLine(s, width))
	}
	for i, c := range k.Changes[:min(len(k.Changes), changes)] {
		if i == 0 {
			lines = append(lines, line{"CHANGED (UTC)", styleDim})
		}
		lines = append(lines, line{text: fmt.Sprintf("%s %s: %s",
			time.UnixMilli(c.WallMS).UTC().Format("01-02 15:04"), cmp.Or(c.Client, "-"), c.Text)})
	}
	return lines
}

// countsWidth is the width of the columns SPENT, LEASED and LEFT.
const countsWidth = 21

func keyLimitLines(k overview.Key, width int) []line {
	row := func(name, spent, leased, left string) string {
		return display.Pad(name, width-countsWidth) + fmt.Sprintf("%7s%7s%7s", spent, leased, left)
	}
	lines := []line{{row("LIMIT", "SPENT", "LEASED", "LEFT"), styleDim}}
	for _, l := range k.Limits {
		name, style := l.WithAmount(formatAmount(l.Amount, l.Metric)), styleNone
		left := formatAmount(l.Left, l.Metric)
		if overview.IsByRequest(l.Amount) {
			name, left = l.Text+", by request", "-"
		}
		if l.Budget != k.Budget {
			name = strings.TrimSpace(l.Budget+" "+l.Key) + ": " + name
		}
		if l.Setting != "" {
			name += " (" + l.Setting + ")"
		}
		if l.Reason != "" && !k.Shadow {
			style = styleYellow
		}
		lines = append(lines,
			line{row(name, formatAmount(l.Spent, l.Metric), formatAmount(l.Leased, l.Metric), left), style})
	}
	return lines
}

// seriesLine renders as many of the latest values of a series as fit, as a sparkline.
func seriesLine(s overview.Series, width int) line {
	const labelWidth, peakWidth = 20, 12
	used := s.Used[max(0, len(s.Used)-max(1, width-labelWidth-peakWidth)):]
	if len(used) == 0 {
		return line{}
	}
	peak, levels := slices.Max(used), []rune("▁▂▃▄▅▆▇█")
	var bars strings.Builder
	for _, n := range used {
		if n <= 0 {
			bars.WriteRune('.')
			continue
		}
		bars.WriteRune(levels[int(float64(n)/float64(peak)*float64(len(levels)-1))])
	}
	span := ", " + display.Count(len(used), s.By)
	label := display.Truncate(money.Unit(s.Metric), labelWidth-1-len(span)) + span
	text := display.Pad(label, labelWidth) + bars.String() + " max " + formatAmount(peak, s.Metric)
	if s.Incomplete {
		text += ", incomplete"
	}
	return line{text: text}
}

// wrap breaks text into lines at spaces.
func wrap(text string, width int) (lines []line) {
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last < 0 || display.Width(lines[last].text)+1+display.Width(word) > width {
			lines = append(lines, line{text: word})
		} else {
			lines[last].text += " " + word
		}
	}
	return lines
}
