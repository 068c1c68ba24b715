package admin

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

// An earlier release would not wait for the parts of the lost cluster.
func TestEarlierReleasesRejectRegionalBackups(t *testing.T) {
	b := Backup{DriftPPM: 5000, Budgets: []budget.Budget{{Name: "b",
		Limits: []budget.Limit{{Metric: "m", Amount: 5, Per: time.Hour}},
		Rules:  budget.Rules{Regional: budget.Regional{Survive: time.Minute}}}}}
	if file := b.Encode(); !strings.Contains(string(file), `"version": 4,`) {
		t.Errorf("want version 4: %s", file)
	}
	synctest.Test(t, func(t *testing.T) {
		c := alteredCluster(t, func(response any) error {
			if r, is := response.(*leasedv1.StatusResponse); is {
				r.MaxRulesVersion = recoveryVersion
			}
			return nil
		})
		if _, err := c.RestoreWith(t.Context(), b, RestoreOptions{}); !errors.Is(err, ErrUnsupported) {
			t.Errorf("got %v, want ErrUnsupported", err)
		}
		if r, err := c.Recovery(t.Context()); err != nil || r.Backup != "" {
			t.Errorf("the restore has begun: %+v, %v", r, err)
		}
	})
}
