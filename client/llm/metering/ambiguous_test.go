package metering

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

func TestRejectionByAmbiguousLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{
			{Metric: "m", Amount: 10, Per: 24 * time.Hour},
			{Metric: "m", Amount: 20, Align: budget.AlignDay},
		}})
		defer cluster.Close()
		c := cluster.Client()
		limiter, err := c.Limiter(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		for zone, want := range map[string]string{"": "10 m per 1d", "UTC": "20 m per day"} {
			denied := &client.DeniedError{Budget: "b", Metric: "m", Per: 24 * time.Hour, Zone: zone}
			if got := describeDenial(denied, limiter.Status()); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q in it", got, want)
			}
		}
	})
}

// A denial by a bucket used to get the amount and the reset time of a window of the same period.
func TestRejectionByLimitOfAnotherKind(t *testing.T) {
	status := client.Status{Limits: []client.LimitStatus{
		{Budget: "b", Metric: "m", Kind: budget.KindBucket, Per: time.Hour, Amount: 5},
		{Budget: "b", Metric: "m", Kind: budget.KindWindow, Per: time.Hour, Amount: 100,
			Reset: time.Hour},
	}}
	for _, l := range status.Limits {
		denied := &client.DeniedError{Budget: "b", LimitOf: "b", Metric: "m", Kind: l.Kind, Per: l.Per}
		want := fmt.Sprintf("limit of %d m", l.Amount)
		if got := describeDenial(denied, status); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", l.Kind, got, want)
		}
		if got := deniedFor(denied, &status); got != l.Reset {
			t.Errorf("%s: got a wait of %s, want %s", l.Kind, got, l.Reset)
		}
	}
}
