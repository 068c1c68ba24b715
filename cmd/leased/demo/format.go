package demo

import (
	"fmt"
	"math"
	"strings"

	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

const (
	// barCellsPerLimit is the length of a bar at 100 %, and maxBarCells that of the longest.
	barCellsPerLimit = 8
	maxBarCells      = 30
)

// bar draws part of a limit. What exceeds the limit has a lighter shade.
func bar(part, limit int64) string {
	cells := min(int(math.Round(share(part, limit)*barCellsPerLimit)), maxBarCells)
	within := min(cells, barCellsPerLimit)
	return strings.Repeat("█", within) + strings.Repeat("░", cells-within)
}

// percent is part of whole with one decimal, rounded down: 100.0 % means all of it.
func percent(part, whole int64) string {
	return fmt.Sprintf("%.1f %%", math.Floor(share(part, whole)*1000)/10)
}

// share is part of whole, and 0 if both are 0.
func share(part, whole int64) float64 { return float64(part) / float64(max(1, whole)) }

// latency formats seconds in the largest unit that fits.
func latency(seconds float64) string {
	switch {
	case seconds < 1e-3:
		return fmt.Sprintf("%.1f µs", seconds*1e6)
	case seconds < 1:
		return fmt.Sprintf("%.1f ms", seconds*1e3)
	}
	return fmt.Sprintf("%.1f s", seconds)
}

// plural returns a count with its noun.
func plural[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Grouped(int64(n)) + " " + noun
}

// english writes numbers with a comma between thousands.
var english = message.NewPrinter(language.English)

// Grouped returns a number with a comma between thousands.
func Grouped(n int64) string { return english.Sprint(n) }
