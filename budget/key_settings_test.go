package budget

import (
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
)

// tiered has a minute's limit of calls, an hour's limit of tokens, and a plan that raises both.
func tiered() Budget {
	return Budget{Name: "b", Keyed: true,
		Limits: []Limit{{Metric: "calls", Amount: 10, Per: time.Minute},
			{Metric: "tokens", Amount: 100, Per: time.Hour}},
		Plans: []Plan{{Name: "pro",
			Limits: []LimitAmount{{Metric: "tokens", Amount: 500}, {Metric: "calls", Amount: 50}}}},
	}.Canonical()
}

func overrideOf(metric string, amount Credits, lasts time.Duration) KeyOverride {
	return KeyOverride{LimitAmount{Metric: metric, Amount: amount}, lasts}
}

func TestKeySettingsNameTheInvalidField(t *testing.T) {
	many, unkeyed, planless := tiered(), tiered(), tiered()
	for i := range 11 {
		many.Plans = append(many.Plans, Plan{Name: "p" + strconv.Itoa(i)})
	}
	unkeyed.Keyed, planless.Plans = false, nil
	for _, c := range []struct {
		of   Budget
		key  KeySettings
		want string
	}{
		{tiered(), KeySettings{Key: "k", Plan: "pro", Blocked: true, BlockedFor: time.Hour}, ""},
		{tiered(), KeySettings{}, "key"},
		{unkeyed, KeySettings{Key: "k"}, "key"},
		{tiered(), KeySettings{Key: "k", Plan: "gold"}, "the budget's plans: pro"},
		{many, KeySettings{Key: "k", Plan: "gold"}, "or 2 more"},
		{planless, KeySettings{Key: "k", Plan: "gold"}, "has no plans"},
		{tiered(), KeySettings{Key: "k", BlockedFor: time.Hour}, "blocked_for"},
		{tiered(), KeySettings{Key: "k", Overrides: []KeyOverride{overrideOf("calls", 1, -1)}}, ".for"},
		{tiered(), KeySettings{Key: "k", Overrides: []KeyOverride{overrideOf("rows", 1, 0)}}, "rows"},
	} {
		err := c.key.Validate(c.of)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.key, err, c.want)
		}
	}
}

func TestKeySettingsMergeOnlyMaskedFields(t *testing.T) {
	all := KeySettings{Key: "k", Plan: "pro", Blocked: true, BlockedFor: time.Hour,
		Overrides: []KeyOverride{overrideOf("calls", 1, 0)}}
	none := KeySettings{Key: "k"}
	for fields, want := range map[KeyFields]KeySettings{
		KeyPlan:      {Key: "k", Plan: "pro"},
		KeyBlock:     {Key: "k", Blocked: true, BlockedFor: time.Hour},
		KeyOverrides: {Key: "k", Overrides: all.Overrides},
		KeyAll:       all,
	} {
		if got := none.Merge(all, fields); !got.Equal(want) || got.Empty() {
			t.Errorf("fields %b: got %+v, want %+v", fields, got, want)
		}
	}
	if got := all.Merge(none, KeyAll); !got.Empty() {
		t.Errorf("got %+v, want no settings", got)
	}
}

func TestCanonicalKeySettingsIgnoreOrder(t *testing.T) {
	calls, tokens := overrideOf("calls", 1, 0), overrideOf("tokens", 2, time.Hour)
	a := KeySettings{Key: "k", Overrides: []KeyOverride{calls, tokens}}.Canonical(tiered())
	b := KeySettings{Key: "k", Overrides: []KeyOverride{tokens, calls}}.Canonical(tiered())
	if !a.Equal(b) || a.Overrides[0].Per != time.Minute {
		t.Errorf("got %+v and %+v, want equal settings that name their limits in full", a, b)
	}
}

func TestPlansFollowTheirLimits(t *testing.T) {
	next := Budget{Name: "b", Keyed: true,
		Limits: []Limit{{Metric: "calls", Amount: 10, Per: 2 * time.Minute}}}.Canonical()
	want := []Plan{{Name: "pro", Limits: []LimitAmount{
		{Metric: "calls", Per: 2 * time.Minute, Kind: KindWindow, Amount: 100}}}}
	if got := CarryPlans(tiered(), next); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if next.Keyed = false; CarryPlans(tiered(), next) != nil {
		t.Error("a budget without keys has plans")
	}
}

func TestCommonOverrideSurvivesEdits(t *testing.T) {
	old := tiered().Limits[0]
	larger, bucket := old, old
	larger.Amount, bucket.Kind = 20, KindBucket
	for _, c := range []struct {
		next   Limit
		amount Credits
		want   bool
	}{{old, 5, true}, {larger, 5, false}, {larger, 0, true}, {bucket.canonical(), 1000, false}} {
		if got := KeepsCommonOverride(old, c.next, c.amount); got != c.want {
			t.Errorf("%d on %+v: got %t, want %t", c.amount, c.next, got, c.want)
		}
	}
}

func TestRetentionHasADefault(t *testing.T) {
	b := tiered()
	if got := b.Retention(); got.Hours != DefaultHistoryHours || got.Keys != DefaultHistoryKeys {
		t.Errorf("got %+v, want the default", got)
	}
	if b.History = new(History); b.Retention() != (History{}) {
		t.Errorf("got %+v, want no history", b.Retention())
	}
}
