package sim

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/compaction"
)

// The runs are too short to fill an account. With these bounds, a few charges are packed and
// rounded.
func init() {
	compaction.Default = compaction.Bounds{
		Listed: 3, PackedSize: 29, GridSteps: budget.MaxGridSteps,
	}
}
