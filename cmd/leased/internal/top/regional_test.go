package top

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

func TestRegionalLimiters(t *testing.T) {
	d := busy(50)
	if text := strings.Join(Lines(d), "\n"); strings.Contains(text, "REGIONAL") {
		t.Errorf("without regional limiters, got\n%s", text)
	}
	d.Regional, d.Total.Regional = slices.Repeat([]overview.Regional{{Session: 7, Budget: "api",
		Program: "leased", Host: "eu-\x1b[2J" + strings.Repeat("x", 50), AutonomyMS: 119_900,
		HeardAgoMS: 31_000, Stale: true,
		Parts: []overview.Parts{{LimitName: d.Limits[0].LimitName, Amount: 20, Of: 50}}}}, 30), 30
	d.Limits[0].Parts, d.Regional[1].UpperBound = 20, true
	d.Denials = slices.Repeat(d.Denials, 3)
	text := strings.Join(Lines(d), "\n")
	for _, want := range []string{"REGIONAL (30 total)", "(20 in shares)", "<=1m 59s",
		"1m 59s  31s ago  20/50 requests per minute"} {
		if !strings.Contains(text, want) || strings.Contains(text, "\x1b") {
			t.Errorf("want %q and no escape sequence in %q", want, text)
		}
	}
	for height := 6; height < 40; height++ {
		for _, width := range []int{1, 30, 45, 80, 200} {
			lines := frame(d, width, height)
			shown := slices.ContainsFunc(lines, func(l line) bool {
				return l.style == styleRed && strings.Contains(display.Truncate(l.text, width), "1m 59s")
			})
			if len(lines) > height || !shown && width >= 30 && height >= 10 {
				t.Errorf("%dx%d: got %q", width, height, lines)
			}
		}
	}
}
