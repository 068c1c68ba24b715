package budget

import (
	"strings"
	"testing"
	"time"
)

// similarLimits returns canonical limits, of which many differ in only one field.
func similarLimits() []Limit {
	return Budget{Limits: []Limit{
		{Metric: "a", Per: day},
		{Metric: "a", Align: AlignDay, Zone: "Europe/Berlin"},
		{Metric: "a", Align: AlignDay},
		{Metric: "b", Per: time.Minute},
		{Metric: "b", Per: 30 * day, Kind: KindBucket},
		{Metric: "b", Align: AlignMonth},
		{Metric: "microdollars", Align: AlignWeek},
	}}.Canonical().Limits
}

func TestLimitNames(t *testing.T) {
	limits, ids := similarLimits(), map[LimitID]bool{}
	for i, want := range [][3]string{
		{"a/1d/window", "a/1d", "1d"},
		{"a/day@Europe/Berlin/window", "a/day@Europe/Berlin", "day"},
		{"a/day@UTC/window", "a/day@UTC", "day"},
		{"b/1m/window", "b/1m", "1m"},
		{"b/30d/bucket", "b/30d/bucket", "30d"},
		{"b/month/window", "b/month/window", "month"},
		{"microdollars/week/window", "microdollars/week", "week"},
	} {
		l := limits[i]
		if got := [3]string{l.Name(limits), l.ShortName(limits), l.ID().Period()}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		ids[l.ID()] = true
	}
	if len(ids) != len(limits) {
		t.Errorf("got %d IDs, want %d", len(ids), len(limits))
	}
}

func TestSelectorFind(t *testing.T) {
	for s, want := range map[Selector]int{
		{Metric: "a"}:                                       -1,
		{Metric: "a", Per: day}:                             0,
		{Metric: "a", Per: day, Align: AlignDay}:            -1,
		{Metric: "a", Per: day, Zone: "europe/berlin"}:      1,
		{Metric: "a", Zone: "Asia/Tokyo"}:                   -1,
		{Metric: "b", Per: time.Minute, Align: AlignMinute}: 3,
		{Metric: "b", Per: 30 * day}:                        -1,
		{Metric: "b", Kind: KindBucket}:                     4,
		{Metric: "b", Per: 30 * day, Align: AlignMonth}:     5,
		{Metric: "b", Per: 30 * day, Kind: KindWindow}:      5,
		{Metric: "dollars"}:                                 6,
		{Metric: "c"}:                                       -1,
	} {
		got, err := s.Find(similarLimits())
		if got != want || want < 0 && !strings.Contains(err.Error(), "b/30d/bucket, b/month/window") {
			t.Errorf("%s: got %d, %v, want %d", s, got, err, want)
		}
	}
	both := []Limit{{Metric: "dollars"}, {Metric: "microdollars"}}
	if got, err := (Selector{Metric: "dollars"}).Find(both); got != 0 {
		t.Errorf("got %d, %v, want the limit whose metric is dollars", got, err)
	}
}
