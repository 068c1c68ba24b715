package data

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
)

// TestCreditsAtVersion9: until the upgrade, a credit reaches every limit, and a refund skips the
// fixed window that the cluster cannot cap.
func TestCreditsAtVersion9(t *testing.T) {
	ctx, c := t.Context(), startNode(t, t.TempDir(), time.Now(), true)
	_, err := c.Admin().PutBudget(ctx, budget.Budget{Name: "api",
		Rules: budget.Rules{Mode: budget.ModeStrict}, Limits: []budget.Limit{
			{Metric: "m", Amount: 5, Per: time.Hour, Kind: budget.KindSliding},
			{Metric: "m", Amount: 5, Per: budget.MaxPer},
		}})
	if err != nil {
		t.Fatal(err)
	}
	s, err := admission.New(admission.DefaultConfig(c))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the test is over
	request := admission.Request{Budget: "api"}
	s.Check(ctx, request)
	if got, d := s.Refund(ctx, request, admission.NewDenialCounter(), false); !got.Refunded ||
		d.Outcome != admission.Allowed {
		t.Errorf("got %+v and %+v, want a refund", got, d)
	}
	got, err := c.Admin().CreditAccount(ctx, "api", admin.CreditTarget{}, 1)
	if err != nil || len(got.Limits) != 2 || got.Limits[0].Before != 5 || got.Limits[1].Before != 4 {
		t.Errorf("got %+v and %v, want a credit of both limits, which had 5 and 4 left", got, err)
	}
	_, err = c.Admin().CreditAccount(ctx, "api", admin.CreditTarget{Zone: budget.NoZone}, 1)
	if !errors.Is(err, admin.ErrUnsupported) {
		t.Errorf("with a zone: got %v, want ErrUnsupported", err)
	}
}
