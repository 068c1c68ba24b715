package budgetcmd

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// A denial's "m per 1m" used to select a token bucket as well as the window that denied, and
// "m per month" the windows of all zones.
func TestPrintedNameSelectsExactlyItsLimit(t *testing.T) {
	all := budget.Budget{Limits: []budget.Limit{
		{Metric: "m", Per: 24 * time.Hour}, {Metric: "m", Align: budget.AlignDay},
		{Metric: "m", Align: budget.AlignDay, Zone: "Asia/Tokyo"},
		{Metric: "m", Align: budget.AlignDay, Zone: "Europe/Berlin"},
		{Metric: "m", Per: 24 * time.Hour, Kind: budget.KindBucket},
		{Metric: "m", Per: 24 * time.Hour, Kind: budget.KindSliding},
	}}.Canonical().Limits
	for subset := range 1 << len(all) {
		var limits []budget.Limit
		for i, l := range all {
			if subset>>i&1 == 1 {
				limits = append(limits, l)
			}
		}
		for i, l := range limits {
			prose := "m per " + l.ID().ProsePeriod()
			s, _ := budgetfile.ParseSelector(prose)
			if got, err := s.Select(limits); !slices.Equal(got, []int{i}) {
				t.Errorf("%s among %v: got %v, %v, want only %d", prose, limits, got, err, i)
			}
			s, _ = budgetfile.ParseSelector(l.Title(limits))
			if got, err := s.Find(limits); got != i {
				t.Errorf("%s among %v: got %d, %v, want %d", s, limits, got, err, i)
			}
		}
	}
}
