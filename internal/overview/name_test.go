package overview

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestShortNamesAreDistinct(t *testing.T) {
	var listed []Limit
	b := budget.Budget{Limits: []budget.Limit{
		{Metric: "a", Align: budget.AlignMonth},
		{Metric: "b", Per: time.Hour, Kind: budget.KindBucket}, {Metric: "b", Per: time.Hour},
		{Metric: "c", Per: time.Hour}, {Metric: "c", Align: budget.AlignHour},
	}}
	for _, l := range slices.Repeat(b.Canonical().Limits, 2) { // the rows of two keys
		listed = append(listed, Limit{LimitName: Name("api", l)})
	}
	for i, want := range []string{"a/month", "b/1h/bucket", "b/1h/window", "c/1h", "c/hour@UTC"} {
		if got := listed[i].Short(listed); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTextsAreDistinct(t *testing.T) {
	limits := budget.Budget{Limits: []budget.Limit{
		{Metric: "m", Per: 24 * time.Hour}, {Metric: "m", Align: budget.AlignDay, Zone: "Asia/Tokyo"},
		{Metric: "m", Align: budget.AlignDay}, {Metric: "n", Align: budget.AlignDay},
	}}.Canonical().Limits
	texts := []string{"m per 1d", "m per day (Asia/Tokyo)", "m per day", "n per day"}
	for i, want := range texts {
		if got := Name("api", limits[i], limits...).Text; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
