package top

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/overview"
)

// TestKeyReport: the report on a key comes first, fits any terminal, and escapes the key.
func TestKeyReport(t *testing.T) {
	d := busy(10)
	d.Holders[0].Client, d.Holders[0].Host = "nightly", "web-1"
	k := overview.Key{Budget: "tenants", Key: "acme\x1b[2J", Plan: "pro", Known: true,
		Limits: []overview.KeyLimit{{Amount: 500, Spent: 500, Reason: "used_up", ClearsInMS: 5000,
			LimitName: overview.LimitName{Budget: "tenants", Text: "calls per day"}}},
		Usage:   []overview.Series{{Metric: "calls", By: "hour", Used: []int64{0, 1, 250, 500}}},
		Changes: []overview.Change{{WallMS: 86_400_000, Client: "ops", Text: "key.set tenants"}}}
	k.Explain()
	d.Keys = []overview.Key{k, k, k}
	text := strings.Join(Lines(d), "\n")
	for _, want := range []string{`THROTTLED: acme\x1b[2J, key of tenants, plan pro`,
		"it clears in 5 s.", "    500      0      0\n", "calls, 4 hours      .▁▄█ max 500",
		"01-02 00:00 ops: key.set tenants", "nightly@web-1"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	for _, size := range [][2]int{{80, 24}, {200, 60}, {45, 12}, {30, 6}, {1, 1}} {
		lines := frame(d, size[0], size[1])
		if len(lines) > max(size[1], 6) || size[1] > 1 && !strings.Contains(lines[2].text, "acme") {
			t.Errorf("%v: got %q", size, lines)
		}
	}
}

func TestShadowModeIsNotShownAsEnforcement(t *testing.T) {
	for _, over := range []bool{false, true} {
		title := keyLines(overview.Key{Shadow: true, WouldThrottle: over}, 80, 0)[0].text
		if strings.Contains(title, "THROTTLED") || strings.Contains(title, "OVER LIMIT") != over {
			t.Errorf("over the limit: %t: got %q", over, title)
		}
	}
	d := &overview.Document{Denials: []overview.Denial{{Shadow: true}, {}}}
	if only, mixed := denialLines(d, 1), denialLines(d, 2); only[0].text != shadowDenialsTitle ||
		mixed[0].text != "DENIED" || !strings.Contains(mixed[1].text, "shadow") ||
		strings.Contains(mixed[2].text, "shadow") {
		t.Errorf("got %v and %v", only, mixed)
	}
	if d.Keys = []overview.Key{{}}; denialLines(d, 2)[0].text != "ALL KEYS: DENIED" {
		t.Errorf("below the report on a key: got %v", denialLines(d, 2))
	}
}

// A locked-out key was once shown as not throttled, because only its requests knew the limit.
func TestAnUnknownLimitGivesNoVerdict(t *testing.T) {
	k := overview.Key{Limits: []overview.KeyLimit{{Amount: 1 << 52, Spent: 3}}}
	if title := keyLines(k, 80, 0)[0].text; !strings.HasPrefix(title, "LIMIT UNKNOWN") {
		t.Errorf("got %q", title)
	}
}
