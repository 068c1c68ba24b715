package admission

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// Peek allowed a request that the limiter's pacer denies, because the cluster had credits left.
func TestQuotaOfAPacedLimit(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: time.Second, Burst: 2}
	for want := range l.Burst + 1 {
		q, _ := quotaOf("b", admin.LimitUsage{Limit: l, Left: 10}, []client.LimitStatus{
			{Budget: "b", Metric: "m", Kind: l.Kind, Per: l.Per, Burst: l.Burst, Remaining: want}})
		if q.Remaining != want {
			t.Errorf("got %d remaining, want %d", q.Remaining, want)
		}
	}
}
