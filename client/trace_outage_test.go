package client

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/trace"
)

// A fail-open event states the policy that admitted it, and how long the outage had lasted.
func TestTraceRecordsTheOutagePolicy(t *testing.T) {
	const after, outage = 2 * time.Second, 7 * time.Second
	for name, test := range map[string]struct {
		rules     budget.Rules
		opts      []LimiterOption
		downFirst bool // the cluster is down before the limiter is opened
		policy    string
		starting  bool
	}{
		"open": {rules: budget.Rules{Degraded: budget.DegradedOpen}, policy: trace.PolicyOpen},
		"share": {rules: budget.Rules{Degraded: budget.DegradedShare, Share: 1},
			policy: trace.PolicyShare},
		"FailOpen": {opts: []LimiterOption{FailOpen()}, policy: trace.PolicyCaller},
		"unknown budget": {opts: []LimiterOption{FailOpen()}, downFirst: true,
			policy: trace.PolicyCaller},
		"starting": {opts: []LimiterOption{FailOpen(), InBackground()}, downFirst: true,
			policy: trace.PolicyCaller, starting: true},
	} {
		t.Run(name, func(t *testing.T) {
			got := recordFailOpen(t, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 1000))
				f.SetRules("llm", test.rules)
				f.Blackhole(test.downFirst)
				start := time.Now()
				opts := append(test.opts, WithoutPrefetch(), UnavailableAfter(after))
				l := open(t, c, "llm", opts...)
				f.Blackhole(true)
				if !test.downFirst {
					want(t, l.AllowN(400), Pending) // its request is the first without a response
				}
				pass(outage - time.Since(start))
				want(t, l.AllowN(400), FailedOpen)
			})
			elapsed := outage
			if test.starting {
				elapsed = 0
			}
			if len(got) != 1 || got[0].Policy != test.policy || got[0].After != int64(after) ||
				got[0].Elapsed != int64(elapsed) || got[0].OK != test.starting {
				t.Errorf("got %+v, want policy %s after %v, an outage of %v, starting %v",
					got, test.policy, after, elapsed, test.starting)
			}
		})
	}
}

// recordFailOpen runs a traced client in a bubble, and returns its fail-open events.
func recordFailOpen(t *testing.T, run func(*testing.T, *fake.Cluster, *Client)) []trace.Event {
	path := filepath.Join(t.TempDir(), "fleet.jsonl")
	synctest.Test(t, func(t *testing.T) {
		w, err := trace.Create(path, fleetHeader,
			trace.Clock{Name: "virtual", Now: func() int64 { return time.Now().UnixNano() }})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		f := fake.New(t, 1)
		c := newClient(t, f, WithTrace(w))
		run(t, f, c)
		f.Blackhole(false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Fatal(err)
		}
	})
	return slices.DeleteFunc(events(t, path), func(e trace.Event) bool {
		return e.Kind != trace.KindFailOpen
	})
}
