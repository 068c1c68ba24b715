package admissiontest

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

const (
	acmeToken = "acme-token"
	// policyDelay is the longest that a change of the policy may take, with some margin.
	policyDelay = authz.PolicyInterval + time.Second
)

// acme may lease for its own organization only. revoked is the same client without a token.
var (
	acme = access.Client{Name: "acme", Tokens: []access.TokenHash{access.HashToken(acmeToken)},
		Lease: []access.Scope{{Budget: Budget, Labels: map[string]string{"org": "acme"}}}}
	revoked = access.Client{Name: acme.Name, Lease: acme.Lease}
)

// newRestrictedFleet returns a fleet in which only acme may lease, and a request of acme.
func (s Suite) newRestrictedFleet(t *testing.T, b budget.Budget) (*fleet, Request) {
	f, r := s.newFleet(t, b), request("acme", "red")
	f.setAccess(acme)
	time.Sleep(policyDelay)
	r.Token = acmeToken
	return f, r
}

// permissions checks that every operation has the caller's permissions, not the front end's.
func permissions(t *testing.T, s Suite) {
	f, allowed := s.newRestrictedFleet(t, perMinute(limit))
	one := f.frontends[0]
	for name, change := range map[string]func(*Request){
		"no token":             func(r *Request) { r.Token = "" },
		"unknown token":        func(r *Request) { r.Token = "other" },
		"another organization": func(r *Request) { r.Labels = request("umbrella", "red").Labels },
		"a nonexistent budget": func(r *Request) { r.Budget = "other" },
	} {
		r := allowed
		change(&r)
		for _, op := range []func(context.Context, Request) admission.Decision{
			one.Check, one.Peek, one.Wait, one.Reserve, one.Acquire,
		} {
			if op == nil {
				continue
			}
			if d := f.want(name, op(t.Context(), r), admission.Forbidden); d.Limit != 0 {
				t.Errorf("%s: the response reveals the limit %d", name, d.Limit)
			}
		}
	}
	f.exhaust(0, allowed)
}

// revocation checks that a revoked token stops working although the limiter holds credits.
func revocation(t *testing.T, s Suite) {
	f, r := s.newRestrictedFleet(t, perMinute(1_000_000))
	for i := range 30 {
		f.want("before the revocation", f.check(i, r), admission.Allowed)
	}
	f.setAccess(revoked)
	time.Sleep(policyDelay)
	for i := range f.frontends {
		f.want("after the revocation", f.check(i, r), admission.Forbidden)
	}
	f.setAccess(acme)
	time.Sleep(policyDelay)
	f.want("with a valid token again", f.check(0, r), admission.Allowed)
}

func revocationWhileWaiting(t *testing.T, s Suite) {
	f, r := s.newRestrictedFleet(t, perMinute(limit))
	f.exhaust(0, r)
	r.MaxWait = 2 * time.Minute
	waited := make(chan admission.Decision, 1) // size 1: the test may have failed
	go func() { waited <- f.frontends[0].Wait(t.Context(), r) }()
	time.Sleep(time.Second)
	f.setAccess(revoked)
	f.want("a waiter that was revoked", <-waited, admission.Forbidden)
}

// revocationOfSlot checks that a revoked caller cannot keep a slot, but can return it.
func revocationOfSlot(t *testing.T, s Suite) {
	f, r := s.newRestrictedFleet(t, oneSlot())
	one, ctx := f.frontends[0], t.Context()
	d := f.want("acquire", one.Acquire(ctx, r), admission.Allowed)
	f.want("renew", one.Renew(ctx, r.Token, d.Handle), admission.Allowed)
	f.setAccess(revoked)
	time.Sleep(policyDelay)
	f.want("renew after the revocation", one.Renew(ctx, r.Token, d.Handle), admission.Forbidden)
	f.want("release after the revocation", one.Release(ctx, d.Handle), admission.Allowed)
}

// authorizationInOutage checks that the last policy applies in an outage, for a bounded time, even
// to a budget that fails open.
func authorizationInOutage(t *testing.T, s Suite) {
	b := perMinute(limit)
	b.Degraded = budget.DegradedOpen
	f, r := s.newRestrictedFleet(t, b)
	f.want("before the outage", f.check(0, r), admission.Allowed)
	f.cluster.Stop()
	time.Sleep(maxPolicyAge - 10*time.Second)
	f.want("in the outage", f.check(0, r), admission.Allowed)
	f.want("without a token", f.check(0, request("acme", "red")), admission.Forbidden)
	time.Sleep(20 * time.Second)
	f.want("with an outdated policy", f.check(0, r), admission.Unavailable)
	f.cluster.Start()
	time.Sleep(10 * time.Second)
	f.want("after the outage", f.check(0, r), admission.Allowed)
}
