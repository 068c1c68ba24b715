package admissiontest

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// other is a second budget, which allows twice the suite's limit.
func other(keyed bool) budget.Budget {
	return budget.Budget{Name: "other", Keyed: keyed,
		Limits: []budget.Limit{{Metric: Metric, Amount: 2 * limit, Per: time.Hour}}}
}

// allOrNothing checks that a request which one limit denies is not charged to another.
func allOrNothing(keyed bool) func(*testing.T, Suite) {
	return func(t *testing.T, s Suite) {
		f := s.newFleet(t, other(keyed), perMinute(limit))
		second := Request{Budget: "other", Cost: client.Cost{Metric: 1}}
		if keyed {
			second.Labels = map[string]string{admission.KeyLabel: "ann"}
		}
		check := func(i int, team string) (admission.Decision, []admission.Decision) {
			time.Sleep(returnDelay / 2)
			return f.frontends[i%len(f.frontends)].CheckAll(t.Context(),
				[]Request{second, request("acme", team)})
		}
		for i := range limit {
			d, _ := check(0, "red")
			f.wantRemaining("the tighter limit", f.want("a lawful request", d, admission.Allowed), limit-1-i)
		}
		for i := range 2 * limit {
			d, each := check(i, "red")
			f.wantRemaining("the denying limit", f.want("a sixth request", d, admission.Denied), 0)
			f.want("the other limit alone", each[0], admission.Allowed)
			f.want("the exhausted limit alone", each[1], admission.Denied)
		}
		for range limit {
			d, _ := check(0, "blue")
			f.want("a request after the denied ones", d, admission.Allowed)
		}
		d, each := check(0, "red")
		if f.want("two exhausted limits", d, admission.Denied); d.RetryAfter <= time.Minute {
			t.Errorf("got a retry after %s, want that of the hourly limit", d.RetryAfter)
		}
		f.want("the limit with the shorter wait", each[1], admission.Denied)
	}
}

// allInOneCommand checks that new keys of two budgets cost one command together.
func allInOneCommand(t *testing.T, s Suite) {
	f := s.newFleet(t, other(true), perMinute(limit))
	WantDirect(t, f.cluster, func(key string) {
		d, _ := f.frontends[0].CheckAll(t.Context(), []Request{request("acme", key),
			{Budget: "other", Labels: map[string]string{admission.KeyLabel: key},
				Cost: client.Cost{Metric: 1}}})
		f.wantRemaining("new keys", f.want("new keys", d, admission.Allowed), limit-1)
	})
}

// allAreAuthorized checks that a forbidden part keeps the permitted ones from being charged.
func allAreAuthorized(t *testing.T, s Suite) {
	f, allowed := s.newRestrictedFleet(t, perMinute(limit))
	for i := range limit {
		forbidden := allowed
		forbidden.Labels = request("umbrella", strconv.Itoa(i)).Labels
		d, each := f.frontends[0].CheckAll(t.Context(), []Request{allowed, forbidden})
		f.want("a request with a forbidden part", d, admission.Forbidden)
		f.want("the permitted part", each[0], admission.Allowed)
	}
	f.exhaust(0, allowed)
}
