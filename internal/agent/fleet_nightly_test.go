//go:build nightly

package agent

import (
	"testing"
	"time"
)

func TestDroppedBudgetWithABlockIsRemovedAfterAnHour(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.launch(f.path(), budgetsOf("api=1", "blocks=1")).stop()
		f.block("blocks", "spam")
		f.launch(f.path(), budgetsOf("api=1"))
		sleep(time.Hour)
		f.wantBudgets("api=1 blocks=1")
		sleep(settleTime)
		f.wantBudgets("api=1")
	})
}
