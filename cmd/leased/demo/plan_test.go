package demo

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		seconds, limiters int
		kill              bool
		want              string // phase, limiters x windows
	}{
		{20, 200, true, "l5x3 b5x1 b13x1 b32x1 b80x1 b200x1 f200x2"},
		{20, 200, false, "l5x3 b5x1 b13x1 b32x1 b80x2 b200x2"},
		{7, 200, true, "l5x1 b5x1 b200x1 f200x1"},
		{4, 200, true, "l5x1 b200x1 f200x1"},
		{4, 2, false, "l2x1 b2x1"},
	} {
		cfg := DefaultConfig()
		cfg.Duration, cfg.Limiters, cfg.Kill = time.Duration(c.seconds)*time.Second, c.limiters, c.kill
		var steps []string
		for _, s := range cfg.plan() {
			steps = append(steps, fmt.Sprintf("%.1s%dx%d", s.phase, s.limiters, s.windows))
		}
		if got := strings.Join(steps, " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
