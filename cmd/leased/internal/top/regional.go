package top

import (
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// timesWidth is the width of the columns AUTONOMY and HEARD, and of the padding before them.
	timesWidth = 21
	// partsWidth is reserved for the column SHARE, if the names still get namesWidth.
	partsWidth = 16
)

// regionalLines returns a header and n regional limiters.
func regionalLines(d *overview.Document, width, n int) []line {
	if n == 0 {
		return nil
	}
	rows := [][5]string{
		{fmt.Sprintf("REGIONAL (%d total)", d.Total.Regional), "CLIENT", "AUTONOMY", "HEARD", "SHARE"}}
	styles := []style{styleDim}
	for _, r := range d.Regional[:n] {
		autonomy := timetext.Format(time.Duration(r.AutonomyMS/1000) * time.Second)
		if r.UpperBound {
			autonomy = "<=" + autonomy
		}
		rows = append(rows, [5]string{fmt.Sprintf("#%d %s", r.Session, r.Budget),
			processName(r.Client, r.Program, r.Host), autonomy,
			formatMillis(r.HeardAgoMS) + " ago", formatParts(r.Parts)})
		styles = append(styles, regionalStyle(r))
	}
	name, client := 0, 0
	for _, row := range rows {
		name, client = max(name, display.Width(row[0])), max(client, display.Width(row[1]))
	}
	room := max(2, width-timesWidth-partsWidth, min(namesWidth, width-timesWidth))
	name = min(name, max(room/2, room-client))
	client = min(client, room-name)
	lines := make([]line, len(rows))
	for i, row := range rows {
		lines[i] = line{style: styles[i], text: fmt.Sprintf("%s  %s  %8s  %7s  %s",
			display.Pad(row[0], name), display.Pad(row[1], client), row[2], row[3], row[4])}
	}
	return lines
}

func regionalStyle(r overview.Regional) style {
	switch {
	case r.Stale:
		return styleRed
	case r.LacksAutonomy():
		return styleYellow
	}
	return styleNone
}

func formatParts(parts []overview.Parts) string {
	if len(parts) == 0 {
		return "-"
	}
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = p.WithAmount(formatAmount(p.Amount, p.Metric) + "/" + formatAmount(p.Of, p.Metric))
	}
	return strings.Join(texts, ", ")
}
