package admission_test

import (
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// A cost by name skipped the concurrency limit of a budget that its caller had not declared.
func TestNamedCostHoldsASlot(t *testing.T) {
	for _, tt := range []struct {
		name          string
		cost          client.Cost
		reserve, hold bool
		second        admission.Outcome
	}{
		{"slot", client.Cost{"requests": 1}, false, false, admission.Denied},
		{"held reservation", client.Cost{"requests": 1}, true, true, admission.Denied},
		{"reservation", client.Cost{"requests": 1}, true, false, admission.Allowed},
		{"zero cost", client.Cost{"requests": 0}, true, true, admission.Allowed},
		{"no slot", client.Cost{"requests": 1, "cpu": 0}, true, true, admission.Allowed},
		{"one of the limits", client.Cost{"gpu": 1}, false, false, admission.Allowed},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, cpu, gpu := perMinute("api", 100), slots("", 1).Limits[0], slots("", 2).Limits[0]
			cpu.Metric, gpu.Metric = "cpu", "gpu"
			b.Limits = append(b.Limits, cpu, gpu)
			s, r := newService(t, admission.DefaultConfig(newCluster(t, b).Client())), own("api")
			r.Cost, r.Hold = tt.cost, tt.hold
			call := s.Acquire
			if tt.reserve {
				call = s.Reserve
			}
			first := want(t, call(t.Context(), r), admission.Allowed)
			if d := call(t.Context(), r); d.Outcome != tt.second {
				t.Errorf("%s: the second request got %s, want %s", tt.name, d.Outcome, tt.second)
			}
			if tt.reserve {
				used := client.Cost{admission.OnlyMetric: 1}
				want(t, s.Settle(t.Context(), r.Caller, first.Handle, used), admission.Allowed)
				want(t, call(t.Context(), r), admission.Allowed)
			}
		})
	}
}
