package client

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// The charge expired before the client could give the grant up. The request was then sent again,
// and denied for a minute.
func TestAStallOfSecondsCostsASlowBucketNoCredit(t *testing.T) {
	for _, stall := range []time.Duration{3 * time.Second, 9 * time.Second} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.PutKeyed("llm", budget.Limit{Metric: "requests", Kind: budget.KindBucket, Amount: 1,
				Per: time.Minute, Burst: 1})
			patient, hasty := keyedOn(t, c, UnavailableAfter(time.Minute)), keyedOn(t, c)
			stallAll := func() { // the next batch is decided at once, and all others after the stall
				over, first := time.Now().Add(stall), make(chan struct{}, 1)
				first <- struct{}{}
				onDecide(f, func(decide func() (any, error)) (any, error) {
					select {
					case <-first:
						defer pass(time.Until(over))
					default:
						pass(time.Until(over))
					}
					return decide()
				})
			}
			stallAll()
			decides(t, patient.For("ann"), 1, Allowed)
			decides(t, patient.For("ann"), 1, Denied)

			pass(time.Second)
			stallAll()
			decides(t, hasty.For("bob"), 1, Unavailable)
			pass(stall)
			decides(t, patient.For("bob"), 1, Allowed)
		})
	}
}
