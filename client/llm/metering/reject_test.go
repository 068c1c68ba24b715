package metering

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
)

// The rejection by a monthly budget used to name the nominal period, "per 30d".
func TestRejectionNamesCalendarUnit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		coordinator := clienttest.NewCoordinator(budget.Budget{Name: "spend", Limits: []budget.Limit{
			{Metric: dialect.Microdollars, Amount: 500, Align: budget.AlignMonth}}})
		defer coordinator.Close()
		limiter, err := coordinator.Client().Limiter(t.Context(), "spend")
		if err != nil {
			t.Fatal(err)
		}
		got := describeDenial(&client.DeniedError{Budget: "spend", Metric: dialect.Microdollars,
			Per: 30 * 24 * time.Hour, Zone: budget.UTCZone}, limiter.Status())
		if want := "$0.0005 per month"; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	})
}
