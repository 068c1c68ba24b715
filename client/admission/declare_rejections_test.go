package admission

import (
	"strconv"
	"testing"
	"testing/synctest"
)

func TestRejectionsKeepTheLastBudgetsInBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r rejections
		for i := range 5 * maxRejectedBudgets {
			name, oldest := strconv.Itoa(i), strconv.Itoa(max(0, i+1-maxRejectedBudgets))
			if r.record(name, Allowed); r.isRecent(name) {
				t.Fatalf("budget %s has a recent rejection, want none", name)
			}
			if r.record(name, UnknownBudget); !r.isRecent(name) || !r.isRecent(oldest) {
				t.Fatalf("budget %s or %s has no recent rejection, want one for both", name, oldest)
			}
		}
		if got := len(r.current) + len(r.previous); got > 2*maxRejectedBudgets {
			t.Errorf("got %d entries, want at most %d", got, 2*maxRejectedBudgets)
		}
	})
}
