package admin_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

func TestGetHierarchy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := []budget.Limit{{Metric: "requests", Amount: 10, Per: time.Hour}}
		coordinator := clienttest.NewCoordinator(
			budget.Budget{Name: "root", Limits: limits},
			budget.Budget{Name: "org", Parent: "root", Keyed: true, Template: "{org}", Limits: limits},
			budget.Budget{Name: "team", Parent: "org", Keyed: true, Template: "{org}/{team}",
				Limits: limits})
		defer coordinator.Close()
		ctx, c := t.Context(), coordinator.Client()
		red := map[string]string{"org": "acme", "team": "red"}
		for _, labels := range []map[string]string{
			red, {"org": "acme", "team": "blue"}, {"org": "other", "team": "red"},
		} {
			_, err := c.Reservations().Reserve(ctx, client.NewReservationID(), "team",
				client.Cost{"requests": 1}, client.WithLabels(labels))
			if err != nil {
				t.Fatal(err)
			}
		}
		for want, labels := range map[string]map[string]string{
			"team:9 org:8 root:7 ": red, "team:10 org:10 root:7 ": nil,
		} {
			team, err := c.Admin().GetLevel(ctx, "team", labels)
			if err != nil {
				t.Fatal(err)
			}
			levels, err := c.Admin().GetHierarchy(ctx, team, labels)
			got := ""
			for _, level := range levels {
				got += fmt.Sprintf("%s:%d ", level.Budget.Name, level.Limits[0].Left)
			}
			if err != nil || got != want {
				t.Errorf("labels %v: got %q, %v; want %q", labels, got, err, want)
			}
			team.Budget.Parent = "deleted"
			_, err = c.Admin().GetHierarchy(ctx, team, labels)
			if !errors.Is(err, client.ErrUnknownBudget) {
				t.Errorf("got %v, want ErrUnknownBudget", err)
			}
		}
	})
}
