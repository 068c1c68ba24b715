package budget

import (
	"testing"
	"time"
)

var (
	sharedWindow  = Limit{Metric: "requests", Amount: 1000, Per: time.Minute}
	sharedSliding = Limit{Metric: "requests", Amount: 1000, Per: time.Minute,
		Kind: KindSliding}.canonical()
)

func TestHoldback(t *testing.T) {
	end := Instant(time.Minute)
	for name, test := range map[string]struct {
		limit      Limit
		sharing    Sharing
		own, other Credits // granted so far
		need       Credits
		now        Instant
		want       Credits
	}{
		"a new tenant leaves nothing":   {limit: sharedWindow, other: 900, need: 1},
		"a lone tenant leaves a tenth":  {limit: sharedWindow, own: 900, need: 1, want: 100},
		"each leaves for its own usage": {limit: sharedWindow, own: 90, other: 450, need: 1, want: 10},
		"a large request may use it":    {limit: sharedWindow, own: 900, need: 61, want: 40},
		"it is at most what is left":    {limit: sharedWindow, own: 990, need: 1, want: 10},
		"a window releases it at its end": {
			limit: sharedWindow, own: 900, need: 1, now: end - 1, want: 5},
		"a sliding window keeps it": {limit: sharedSliding, own: 900, need: 1, now: end - 1, want: 100},
		"a guarantee leaves nothing": {limit: sharedWindow, own: 590, need: 1, want: 10,
			sharing: Sharing{Guaranteed: []Portion{{"own", 50}}}},
		"equal usage for the weight leaves the same": {limit: sharedWindow, own: 90, other: 270, need: 1,
			want: 30, sharing: Sharing{Weights: []Portion{{"other", 3}}}},
	} {
		var tenants Tenants
		tenants.Row(&test.sharing, "other").Grant(test.other)
		own := tenants.Row(&test.sharing, "own")
		own.Grant(test.own)
		left := test.limit.Amount - test.own - test.other
		got := test.sharing.Holdback(test.limit, &tenants, own, test.need, left, test.now, end)
		if got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
	if got := WithoutHoldback(1000); got != 900 {
		t.Errorf("1000 credits without their holdback are %d, want 900", got)
	}
}

// A tenant that comes late in a window finds its credits late in the next one.
func TestLateDemandIsWithheld(t *testing.T) {
	sharing, tenants, end := &Sharing{By: "key"}, &Tenants{By: "key"}, Instant(time.Minute)
	late := tenants.Row(sharing, "late")
	late.Ask(sharedWindow, 20, false)
	late.TrackNeed(sharedWindow, 20, false, end-1, end)
	late.Grant(20)
	tenants = tenants.Next(sharedWindow)
	tenants.Row(sharing, "greedy").Denied(sharedWindow)
	d := sharing.Divide(sharedWindow, tenants, "greedy", PriorityNormal, 1000, 2*end)
	if got := d.May(2*end - 1); got != 980 {
		t.Errorf("the greedy tenant may take %d, want 980", got)
	}
}

// Freed credits accumulate for a denied request of a tenant that has had less than the others.
func TestUnmetRequestComesFirst(t *testing.T) {
	sharing, tenants, end := &Sharing{By: "key"}, &Tenants{By: "key"}, Instant(time.Minute)
	greedy := tenants.Row(sharing, "greedy")
	greedy.Denied(sharedSliding)
	greedy.Grant(900)
	other := tenants.Row(sharing, "other")
	other.Ask(sharedSliding, 250, false)
	other.TrackNeed(sharedSliding, 250, true, 0, end)
	tenants = tenants.Next(sharedSliding)
	d := sharing.Divide(sharedSliding, tenants, "greedy", PriorityNormal, 260, 2*end)
	if got := d.May(end); got > 10 {
		t.Errorf("the greedy tenant may take %d of 260, want at most 10", got)
	}
}
