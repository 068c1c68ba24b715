package fsm

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestOwnerSurvivesEdits(t *testing.T) {
	owner := budget.Owner{Source: "/b.yaml", Fleet: "f", Digest: "1", Created: true}
	edited, owned := owner, put("b", hourly(10))
	edited.Digest, owned.PutBudget.Budget.Owner = "", owner
	r := openReplicas(t)
	r.at(t, 0, upgradeTo(LatestVersion))
	for i, tt := range []struct {
		command Command
		want    budget.Owner
		changed bool
	}{
		{owned, owner, true},
		{put("b", hourly(10)), owner, false},
		{put("b", hourly(20)), edited, true},
		{owned, owner, true},
		{Command{DeleteBudget: &DeleteBudget{Name: "b"}}, budget.Owner{}, true},
		{put("b", hourly(10)), budget.Owner{}, true},
	} {
		before := r.a.BudgetsVersion()
		r.at(t, 0, tt.command)
		for _, s := range []*State{r.a, r.b} {
			st, _ := s.BudgetAt("b", "", s.T())
			if now := s.BudgetsVersion(); st.Budget.Owner != tt.want || now > before != tt.changed {
				t.Errorf("step %d: got %+v and version %d after %d, want %+v, changed: %t", i,
					st.Budget.Owner, now, before, tt.want, tt.changed)
			}
		}
	}
}
