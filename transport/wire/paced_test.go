package wire

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// Earlier releases took a response with a paced burst for an outage of the whole cluster.
func TestOlderClientsSeeAPacedLimitAtItsCapacity(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 6000, Per: time.Minute,
		Burst: 1}.Adopt(budget.Limit{})
	encoded := EncodeLimit(l)
	if got, err := DecodeLimit(encoded); got != l || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, l)
	}
	encoded.PacedBurst = 0
	if got, err := DecodeLimit(encoded); got.Burst != 16 || got.Paced() || err != nil {
		t.Errorf("without paced_burst: got %+v and %v, want a burst of 16", got, err)
	}
}
