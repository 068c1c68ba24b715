package admissiontest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// exactLimit checks that a key that spreads its requests over the fleet gets exactly its limit.
func exactLimit(b budget.Budget) func(*testing.T, Suite) {
	return func(t *testing.T, s Suite) {
		f := s.newFleet(t, b)
		for i := range 3 * limit {
			want := admission.Allowed
			if i >= limit {
				want = admission.Denied
			}
			f.want("request "+strconv.Itoa(i), f.check(i, request("acme", "red")), want)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// quota checks limit, remaining, reset and retry-after through one front end.
func quota(t *testing.T, s Suite) {
	f, r := s.newFleet(t, perMinute(limit)), request("acme", "red")
	for i := range limit {
		d := f.want("a request within the limit", f.check(0, r), admission.Allowed)
		f.wantRemaining("request "+strconv.Itoa(i), d, limit-1-i)
		if d.Reset < 55*time.Second || d.Reset > 65*time.Second {
			t.Errorf("request %d: reset is %s, want about a minute", i, d.Reset)
		}
	}
	d := f.want("a request over the limit", f.check(0, r), admission.Denied)
	f.wantRemaining("a denial", d, 0)
	if d.RetryAfter < 55*time.Second || d.RetryAfter > 70*time.Second { // front ends may add jitter
		t.Errorf("retry-after is %s, want about a minute", d.RetryAfter)
	}
	time.Sleep(d.RetryAfter)
	f.want("a request after retry-after", f.check(0, r), admission.Allowed)
}

// labels checks that labels select an account at each level of a hierarchy.
func labels(t *testing.T, s Suite) {
	org, team := perMinute(limit+1), perMinute(limit)
	org.Name, org.Template, team.Parent = "org", "{org}", "org"
	f := s.newFleet(t, org, team)
	f.exhaust(0, request("acme", "red"))
	f.want("the same team", f.check(1, request("acme", "red")), admission.Denied)
	f.want("another team", f.check(1, request("acme", "blue")), admission.Allowed)
	d := f.want("a third team", f.check(2, request("acme", "green")), admission.Denied)
	if d.Limit != limit+1 || d.Remaining != 0 {
		t.Errorf("got %d of %d remaining, want the organization's limit", d.Remaining, d.Limit)
	}
	f.want("another organization", f.check(2, request("umbrella", "red")), admission.Allowed)
}

// outage checks that an outage is reported promptly and not as a denial, and that it ends.
func outage(t *testing.T, s Suite) {
	f := s.newFleet(t, perMinute(limit))
	f.want("before the outage", f.check(0, request("acme", "red")), admission.Allowed)
	f.cluster.Stop()
	for i := range f.frontends {
		began := time.Now()
		f.want("a new key", f.check(i, request("acme", "blue")), admission.Unavailable)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("front end %d responded after %s", i, took)
		}
	}
	f.cluster.Start()
	time.Sleep(10 * time.Second)
	for i := range f.frontends {
		f.want("after the outage", f.check(i, request("acme", "green")), admission.Allowed)
	}
}

// invalidRequests checks the outcome of each mistake, and that none is charged.
func invalidRequests(t *testing.T, s Suite) {
	f := s.newFleet(t, perMinute(limit))
	for _, c := range []struct {
		name   string
		change func(*Request)
		want   admission.Outcome
	}{
		{"unknown budget", func(r *Request) { r.Budget = "other" }, admission.UnknownBudget},
		{"no budget", func(r *Request) { r.Budget = "" }, admission.Invalid},
		{"malformed budget", func(r *Request) { r.Budget = "a b" }, admission.UnknownBudget},
		{"no labels", func(r *Request) { r.Labels = nil }, admission.Invalid},
		{"missing label", func(r *Request) { delete(r.Labels, "team") }, admission.Invalid},
		{"unknown label", func(r *Request) { r.Labels["user"] = "x" }, admission.Invalid},
		{"long label", func(r *Request) { r.Labels["org"] = strings.Repeat("x", 257) },
			admission.Invalid},
		{"unknown metric", func(r *Request) { r.Cost = client.Cost{"x": 1} }, admission.Invalid},
		{"negative cost", func(r *Request) { r.Cost[Metric] = -1 }, admission.Invalid},
		{"cost over the limit", func(r *Request) { r.Cost[Metric] = limit + 1 }, admission.Denied},
	} {
		r := request("acme", "red")
		c.change(&r)
		f.want(c.name, f.check(0, r), c.want)
		if peek := f.frontends[0].Peek; peek != nil {
			f.want("peek with "+c.name, peek(t.Context(), r), c.want)
		}
	}
	f.exhaust(0, request("acme", "red"))
}

// peek checks that Peek charges nothing, and sees what other front ends have charged.
func peek(t *testing.T, s Suite) {
	f, r := s.newFleet(t, perMinute(limit)), request("acme", "red")
	peekAll := func(what string, want admission.Outcome, remaining int) {
		t.Helper()
		for _, frontend := range f.frontends {
			f.wantRemaining(what, f.want(what, frontend.Peek(t.Context(), r), want), remaining)
		}
	}
	for used := range limit {
		peekAll("peek after "+strconv.Itoa(used)+" requests", admission.Allowed, limit-used)
		f.want("a request after a peek", f.check(0, r), admission.Allowed)
	}
	peekAll("peek at an exhausted key", admission.Denied, 0)
	time.Sleep(time.Minute)
	peekAll("peek in the next window", admission.Allowed, limit)
}

// wait checks that a request waits until there are credits, but no longer than it asks to.
func wait(t *testing.T, s Suite) {
	f, r := s.newFleet(t, perMinute(limit)), request("acme", "red")
	began := time.Now()
	f.exhaust(0, r)
	r.MaxWait = 2 * time.Second
	d := f.want("a short wait", f.frontends[1].Wait(t.Context(), r), admission.Denied)
	if took := time.Since(began); took > r.MaxWait+time.Second || d.RetryAfter < 50*time.Second {
		t.Errorf("a short wait took %s, and retry-after is %s", took, d.RetryAfter)
	}
	r.MaxWait = 2 * time.Minute
	d = f.want("a long wait", f.frontends[2].Wait(t.Context(), r), admission.Allowed)
	f.wantRemaining("a long wait", d, limit-1)
	if took := time.Since(began); took < time.Minute || took > 62*time.Second {
		t.Errorf("a long wait ended after %s, want the start of the next window", took)
	}
}
