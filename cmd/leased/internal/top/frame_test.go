package top

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/overview"
)

// busy returns the overview of a node with n budgets, whose names contain an escape sequence.
func busy(n int) *overview.Document {
	d := &overview.Document{Node: "n1", Leader: "n1", State: "leader",
		Members: []overview.Member{{ID: "n1", Role: "leader", Alive: true}},
		Total:   overview.Total{Budgets: n, Sessions: n, Limits: n, Holders: n, Denials: 1}}
	d.Judge()
	for i := range min(n, overview.MaxLimits) {
		name := overview.LimitName{Budget: fmt.Sprint("budget-\x1b[2J世蓮", i), Metric: "requests",
			Kind: "window", Per: "1m", Text: "requests per minute"}
		d.Limits = append(d.Limits, overview.Limit{LimitName: name, Amount: 300_000,
			Used: 300_000 - int64(i), Left: int64(i),
			Window: &overview.Window{EndsInMS: 21_000}})
		d.Holders = append(d.Holders, overview.Holder{Session: uint64(i), Budget: name.Budget,
			Holdings: []overview.Holding{{LimitName: name, Amount: 1000, Of: 300_000}}})
	}
	d.Denials = []overview.Denial{{LimitName: d.Limits[0].LimitName, Reason: "used_up", Count: 12}}
	return d
}

// TestFrameFits: a frame fits any terminal size, names the fullest budget and its limit, and
// escapes names. Narrow terminals once showed several rows of a budget without their limits.
func TestFrameFits(t *testing.T) {
	for _, n := range []int{1, 1000} {
		for _, size := range [][2]int{{80, 24}, {200, 60}, {56, 14}, {45, 12}, {30, 6}, {1, 1}} {
			width, height := size[0], size[1]
			lines := frame(busy(n), width, height)
			if len(lines) > max(height, 6) {
				t.Errorf("%d budgets, %v: %d lines", n, size, len(lines))
			}
			for _, l := range lines {
				text := display.Truncate(l.text, width)
				if display.Width(text) > width || strings.Contains(text, "\x1b") {
					t.Errorf("%v: %q", size, text)
				}
			}
			row := lines[3].text
			named := strings.Contains(row, "budget") && strings.Contains(row, "requests")
			if width >= 30 && (!named || display.Width(row) > width) {
				t.Errorf("%v: got %q", size, row)
			}
		}
	}
	text := strings.Join(Lines(busy(1000)), "\n")
	for _, want := range []string{"n1 is the only node", "BUDGET (900 more)", "300k/300k    21s",
		"12 x budget-", "HOLDER (1000 total)"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%.600s", want, text)
		}
	}
}

// TestNoMatches: a filter without matches printed an empty table.
func TestNoMatches(t *testing.T) {
	d := &overview.Document{Node: "n1", Find: "llmm"}
	lines := strings.Join(Lines(d), "\n")
	if !strings.Contains(lines, `"llmm"`) || strings.Contains(lines, "BUDGET") {
		t.Errorf("got\n%s", lines)
	}
}
