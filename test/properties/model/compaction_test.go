package model

import (
	"testing"

	"github.com/leased-io/leased/internal/compaction"
	"github.com/leased-io/leased/trace"
)

// Scripts are too short to fill an account. With these bounds, the nodes pack and round a few
// charges. The grid is the coarsest that they use for amounts up to 10^12. No other file of the
// model depends on how accounts are stored.
func init() { compaction.Default = compaction.Bounds{Listed: 2, PackedSize: 26, GridSteps: 4} }

func TestScriptsRoundCharges(t *testing.T) {
	rounded := 0
	count := func(files []string) { rounded += countEvents(files, trace.KindRound) }
	s := must(parse("put kind=sliding amount=20\ntraffic time=11s"))
	if r := playWith(t, s, traceOptions{inspect: count}); r.Property != "" || rounded == 0 {
		t.Errorf("charges were rounded %d times: %s", rounded, r.Message)
	}
}
