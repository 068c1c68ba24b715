package budget

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPlanAndKeyValidation(t *testing.T) {
	base := Budget{Name: "b", Keyed: true, Limits: []Limit{
		{Metric: "calls", Amount: 10, Per: time.Second}, {Metric: "calls", Amount: 99, Per: time.Hour},
		{Metric: "tokens", Kind: KindBucket, Amount: 6000, Burst: 100, Per: time.Minute},
		{Metric: "jobs", Kind: KindSlots, Amount: 4, Per: time.Minute}}}
	for _, c := range []struct {
		amount LimitAmount
		want   string // the beginning of the error, after "limits[0]."
	}{
		{LimitAmount{Metric: "calls", Per: time.Hour}, ""},
		{LimitAmount{Metric: "tokens", Amount: 6000, Burst: 1600}, ""},
		{LimitAmount{Metric: "tokens", Amount: 4}, ""},
		{LimitAmount{Metric: "calls", Amount: 1}, `metric: "calls" is not allowed: the name of exactly`},
		{LimitAmount{Metric: "jobs", Amount: -1}, "amount: -1"},
		{LimitAmount{Metric: "jobs", Amount: MaxSlotHolders + 1}, "amount: "},
		{LimitAmount{Metric: "jobs", Amount: 1, Burst: 1}, "burst: 1"},
		{LimitAmount{Metric: "tokens", Burst: 1}, "burst: 1"},
		{LimitAmount{Metric: "tokens", Amount: 6000, Burst: 1}, ""},
		{LimitAmount{Metric: "tokens", Amount: 6000, Burst: 1601}, "burst: 1601 is not allowed: at most"},
		{LimitAmount{Metric: "tokens", Amount: 3}, "amount: 3 is not allowed: at least 4"},
	} {
		b := base
		b.Plans = []Plan{{Name: "pro", Limits: []LimitAmount{c.amount}}}
		k := KeySettings{Key: "k", Overrides: []KeyOverride{{LimitAmount: c.amount}}}
		for _, err := range []error{b.Validate(), b.Canonical().Validate(), k.Validate(base),
			k.Canonical(base).Validate(base)} {
			if (err == nil) != (c.want == "") ||
				err != nil && !strings.Contains(err.Error(), "limits[0]."+c.want) {
				t.Errorf("%+v: got %v, want %q", c.amount, err, c.want)
			}
		}
	}
	base.Keyed, base.Plans, base.History = false, []Plan{{Name: "pro"}}, &History{Days: -1}
	if got := base.Problems(); len(got) != 2 {
		t.Errorf("got %v, want errors of plans and history.days", got)
	}
}

func TestCarryOver(t *testing.T) {
	limit := func(metric string, kind Kind, per time.Duration) Limit {
		return Limit{Metric: metric, Kind: kind, Amount: 10, Per: per}
	}
	second, minute := limit("m", "", time.Second), limit("m", "", time.Minute)
	hour, day := limit("m", "", time.Hour), limit("m", "", 24*time.Hour)
	for _, c := range []struct {
		old, next []Limit
		want      []int
	}{
		{[]Limit{second}, []Limit{limit("m", KindBucket, time.Hour)}, []int{0}},
		{[]Limit{second}, []Limit{limit("n", "", time.Second)}, []int{-1}},
		{[]Limit{second, minute}, []Limit{minute, hour}, []int{1, 0}},
		{[]Limit{second, minute}, []Limit{minute}, []int{-1, 0}},
		{[]Limit{second, minute}, []Limit{hour, day}, []int{-1, -1}},
		{[]Limit{minute}, []Limit{second, limit("m", KindSliding, time.Minute)}, []int{1}},
	} {
		got := CarryOver(Budget{Limits: c.old}.Canonical(), Budget{Limits: c.next}.Canonical())
		if !slices.Equal(got, c.want) {
			t.Errorf("%v to %v: got %v, want %v", c.old, c.next, got, c.want)
		}
	}
}
