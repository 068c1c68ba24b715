package model

import (
	"testing"

	"github.com/leased-io/leased/internal/cluster/compaction"
)

// Scripts are too short to fill an account. With these bounds, the nodes pack and round a few
// charges. The grid is the coarsest that they use for amounts up to 10^12.
func init() { compaction.Default = compaction.Bounds{Listed: 2, PackedSize: 26, GridSteps: 4} }

func TestScriptsRoundCharges(t *testing.T) {
	r := playTraced(t, must(parse("put kind=sliding amount=20\ntraffic time=11s")))
	if r.Property != "" || r.Rounded == 0 {
		t.Errorf("charges were rounded %d times: %s", r.Rounded, r.Message)
	}
}
