package admission_test

import (
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
)

func TestAFullHandleTableRejectsOnlyEnforcedBudgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trial := slots("trial", 5)
		trial.Mode = budget.ModeShadow
		config := admission.DefaultConfig(newCluster(t, trial, slots("jobs", 5)).Client())
		config.MaxHandles = 1
		s, err := admission.New(config)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Close(t.Context()) }() // the slot stays taken
		want(t, s.Acquire(t.Context(), own("jobs")), admission.Allowed)
		want(t, s.Acquire(t.Context(), own("jobs")), admission.Overloaded)
		d := want(t, s.Acquire(t.Context(), own("trial")), admission.Allowed)
		if !d.Shadowed {
			t.Error("the admission is not marked as shadowed")
		}
		want(t, s.Release(t.Context(), own("trial").Caller, d.Handle), admission.Allowed)
	})
}
