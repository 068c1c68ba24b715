package shadow

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestAFairSharingLabelGetsNoPlaceholder(t *testing.T) {
	trial := &budget.Budget{Name: "trial", Keyed: true, Template: "{tenant}/{user}",
		Rules: budget.Rules{Mode: budget.ModeShadow}}
	shared := &budget.Budget{Name: "shared", Sharing: &budget.Sharing{By: "tenant"}}
	for _, chain := range [][]*budget.Budget{{trial, shared}, {trial, {Name: "team"}, shared}} {
		levels, _ := Hierarchy(chain)
		if got := CompleteLabels(levels, map[string]string{"user": "ann"}); got != nil {
			t.Errorf("%d levels, without the tenant: got %v, want nil", len(chain), got)
		}
		if got := CompleteLabels(levels, map[string]string{"tenant": "a"}); got["user"] != Placeholder {
			t.Errorf("%d levels, without the user: got %v, want a placeholder", len(chain), got)
		}
	}
}
