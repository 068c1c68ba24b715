package admission

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// The error used to lack the kind, period and zone, so its LimitID matched no limit.
func TestExcessIdentifiesTheLimit(t *testing.T) {
	l := client.LimitStatus{Budget: "org", Metric: "m", Kind: budget.KindWindow, Per: 24 * time.Hour,
		Zone: "Asia/Tokyo", Amount: 5}
	c := Capacity{Status: client.Status{Limits: []client.LimitStatus{l}}}
	got := c.Excess(client.Cost{"m": 6})
	if got == nil || got.LimitID() != l.LimitID() || got.LimitOf != l.Budget {
		t.Errorf("got %#v, want the limit %+v", got, l)
	}
}
