package transport

import (
	"testing"
	"time"
)

func TestOnlyRepeatedRecentRejectionsAreReported(t *testing.T) {
	var r rejections
	now := time.Now()
	for i, step := range []struct {
		after       time.Duration
		add, report bool
	}{
		{0, true, false}, {time.Second, true, false}, {time.Second, true, true},
		{rejectionWindow, false, true}, {1, false, false}, {0, true, false},
	} {
		now = now.Add(step.after)
		if step.add {
			r.add(ErrNotAllowed, now)
		}
		if err := r.repeated(now); (err != nil) != step.report {
			t.Errorf("step %d: got %v, want a report: %t", i, err, step.report)
		}
	}
}
