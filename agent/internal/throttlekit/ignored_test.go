package throttlekit

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission/overload"
)

func TestIgnoredSettingsAreNamed(t *testing.T) {
	const window, meter = "strategy: fixedWindow, limit: 1, period: 1m", "budget: 1, windowMs: 1000"
	field := regexp.MustCompile(`(?m)^f:\d+: (\S+) .*$`)
	for _, c := range [][2]string{
		{"a: {" + window + ", prefix: p}\nversion: 1\ndefaults: {prefix: q}", ""},
		{"a: {" + window + "}\ncapture: {}\nversion: 2\ndefaults: {x: 1}", "version capture defaults.x"},
		{"a: {" + window + ", burst: 2, windowMs: 5, limt: 3}", "burst limt windowMs"},
		{"a: &a {" + window + "}\n  b: {<<: *a, buckets: 2}", "buckets"},
		{"a: {" + window + ", twoTier: {mode: cached-deny, batch: 2}}", "twoTier.batch twoTier.mode"},
		{"a: {strategy: gcra, limit: 1, period: 1m, burst: 2}", ""},
		{"a: {strategy: gcra, limit: 1, period: 1m, burst: 2, federated: {}}", "burst"},
		{"a: {strategy: tokenBucket, capacity: 1, refillPerSec: 1, limit: 1}", "limit"},
		{"a: {strategy: quota, limit: 1, resetCadence: calendar-day, weekStartsOn: 1}", "weekStartsOn"},
		{"a: {strategy: quota, limit: 1, resetCadence: rolling, periodMs: 1000, buckets: 2}", ""},
		{"a: {tokenBudget: {" + meter + ", prefix: p}, limit: 1}", "tokenBudget.prefix limit"},
		{"a: {fleetBudget: {" + meter + ", prefix: p}, prefix: q}", "prefix"},
		{"a: {distributedConcurrency: {aggregate: min}}", "distributedConcurrency.aggregate"},
		{"a: {fairEscrow: {limit: 1, windowMs: 1000, maxKeys: 5}}", "fairEscrow.maxKeys"},
		{"a: {" + window + ", prefix: p}\n  b: {" + window + ", prefix: p}", "prefix"},
	} {
		config, err := parse("limiters:\n  " + c[0])
		if err != nil {
			t.Fatal(err)
		}
		got := field.ReplaceAllString(strings.Join(config.Warnings, "\n"), "$1")
		if strings.ReplaceAll(got, "\n", " ") != c[1] {
			t.Errorf("%s: got %q, want %q", c[0], config.Warnings, c[1])
		}
	}
}

// The prefix of a fleetBudget was once ignored, so that each policy had a budget of its own.
func TestPoliciesShareTheBudgetOfTheirPrefix(t *testing.T) {
	const shared = `limiters:
  a: {fleetBudget: {budget: 100, windowMs: 86400000, prefix: org}}
  b: {fleetBudget: {budget: 100, windowMs: 86400000, prefix: org}}
  org: {fleetBudget: {budget: 100, windowMs: 86400000}}
  other: {fleetBudget: {budget: 100, windowMs: 86400000}}
`
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{})
		f.load(0, shared)
		for i, policy := range []string{"other", "a", "b", "org"} {
			r, err := f.agents[0].Debit(f.ctx, &pb.DebitRequest{Policy: policy, Key: "k", Tokens: 100})
			if err != nil || r.GetDecision().GetAllowed() != (i < 2) {
				t.Errorf("%s: got %v, %v", policy, r, err)
			}
		}
	})
	_, err := parse(strings.Replace(shared, "100", "99", 1))
	if err == nil || !strings.Contains(err.Error(), `f:3: policy "b": prefix: shares`) {
		t.Errorf("different amounts: got %v", err)
	}
}

// Clients fail open on the status UNAVAILABLE, and --fail open is only for outages.
func TestOverloadIsADenial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{Fail: FailOpen})
		ctx := overload.NonBlocking(f.ctx)
		r, err := f.agents[0].Check(ctx, &pb.CheckRequest{Policy: "api", Key: "k"})
		if d := r.GetDecision(); err != nil || d.GetAllowed() || d.GetRetryAfterMs() != 1000 {
			t.Errorf("Check: got %v, %v", r, err)
		}
		_, err = f.agents[0].Reserve(overload.NonBlocking(f.ctx), &pb.ReserveRequest{Policy: "crawl"})
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("Reserve: got %v", err)
		}
	})
}
