// Package admissiontest is the conformance suite for front ends of the admission service. It runs
// three instances of a front end against one in-memory cluster, in virtual time.
//
// The Go API of this package may change in any release.
package admissiontest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// Budget is the name of the budget that the suite uses. Its key template is {org}/{team}, and its
// only metric is Metric.
const (
	Budget = "api"
	Metric = "requests"
)

// Request is a request as a remote caller sends it.
type Request struct {
	Token        string // empty for an anonymous caller
	Budget       string
	Labels       map[string]string
	Cost         client.Cost // one credit of Metric, unless the front end has Reserve
	MaxWait, TTL time.Duration
	ID           string // of a reservation
	Local        bool
}

// Frontend sends requests through one instance of a front end, and decodes the responses. The suite
// reads Outcome, Limit, Remaining, Reset, RetryAfter and Handle of a decision. Check is required.
// The cases of any other operation run only if it is set.
type Frontend struct {
	Check, Peek, Wait, Reserve, Acquire func(context.Context, Request) admission.Decision
	// CheckAll also returns the outcome of each request.
	CheckAll func(context.Context, []Request) (admission.Decision, []admission.Decision)
	// Settle and Release are required with Reserve; Renew and Release are required with Acquire.
	Settle  func(ctx context.Context, h admission.Handle, used client.Cost) admission.Decision
	Renew   func(ctx context.Context, token string, h admission.Handle) admission.Decision
	Release func(ctx context.Context, h admission.Handle) admission.Decision
}

// Suite describes a front end.
type Suite struct {
	// Start starts an instance, and registers its shutdown with t.Cleanup. c configures its service,
	// with a client that has the operate permission. Start runs in a synctest bubble, so it must not
	// use sockets.
	Start func(t *testing.T, c admission.Config) Frontend
	// Authorizes says that the front end passes its callers' tokens to the service.
	Authorizes bool
	// SelectsBudget says that a request chooses its budget, labels and cost, and so can be invalid.
	SelectsBudget bool
	// Leases says that a check is a reservation, which takes a lease, and not a direct decision.
	Leases bool
}

// Run runs every case that applies to the front end.
func (s Suite) Run(t *testing.T) {
	var has Frontend
	synctest.Test(t, func(t *testing.T) { has = s.newFleet(t, perMinute(1)).frontends[0] })
	for _, c := range []struct {
		name    string
		applies bool
		run     func(*testing.T, Suite)
	}{
		{"exact fixed window", true, exactLimit(perMinute(limit))},
		{"exact sliding window", true, exactLimit(slidingPerMinute(limit))},
		{"exact token bucket", true, exactLimit(bucketPerHour(limit))},
		{"quota", true, quota},
		{"direct decisions", !s.Leases, directDecisions},
		{"labels", true, labels},
		{"outage", true, outage},
		{"invalid requests", s.SelectsBudget, invalidRequests},
		{"peek", has.Peek != nil, peek},
		{"all or nothing", has.CheckAll != nil, allOrNothing(true)},
		{"all or nothing, without keys", has.CheckAll != nil, allOrNothing(false)},
		{"all in one command", has.CheckAll != nil, allInOneCommand},
		{"all are authorized", s.Authorizes && has.CheckAll != nil, allAreAuthorized},
		{"wait", has.Wait != nil, wait},
		{"reservations", has.Reserve != nil, withLocal(reservations, false)},
		{"local reservations", has.Reserve != nil, withLocal(reservations, true)},
		{"reservation expiry", has.Reserve != nil, withLocal(reservationExpiry, false)},
		{"local reservation expiry", has.Reserve != nil, withLocal(reservationExpiry, true)},
		{"idempotent reservations", has.Reserve != nil, durableReservations},
		{"slots", has.Acquire != nil, slots},
		{"slot expiry", has.Acquire != nil, slotExpiry},
		{"permissions", s.Authorizes, permissions},
		{"revocation", s.Authorizes, revocation},
		{"revocation while waiting", s.Authorizes && has.Wait != nil, revocationWhileWaiting},
		{"revocation of a slot", s.Authorizes && has.Acquire != nil, revocationOfSlot},
		{"authorization in an outage", s.Authorizes, authorizationInOutage},
	} {
		if c.applies {
			t.Run(c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { c.run(t, s) })
			})
		}
	}
}

func withLocal(run func(*testing.T, Suite, bool), local bool) func(*testing.T, Suite) {
	return func(t *testing.T, s Suite) { run(t, s, local) }
}
