package admission_test

import (
	"context"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/admission/authz"
)

func TestConformance(t *testing.T) {
	admissiontest.Suite{Start: direct, Authorizes: true, SelectsBudget: true}.Run(t)
}

// direct is the front end that calls the service without a protocol.
func direct(t *testing.T, c admission.Config) admissiontest.Frontend {
	s := newService(t, c)
	convert := func(r admissiontest.Request) admission.Request {
		return admission.Request{Caller: authz.TokenCaller(r.Token), Budget: r.Budget,
			Labels: r.Labels, Cost: r.Cost, MaxWait: r.MaxWait, TTL: r.TTL, ID: r.ID, Local: r.Local}
	}
	adapt := func(
		op func(context.Context, admission.Request) admission.Decision,
	) func(context.Context, admissiontest.Request) admission.Decision {
		return func(ctx context.Context, r admissiontest.Request) admission.Decision {
			return op(ctx, convert(r))
		}
	}
	return admissiontest.Frontend{
		Check: adapt(s.Check), Peek: adapt(s.Peek), Wait: adapt(s.Wait), Reserve: adapt(s.Reserve),
		Acquire: adapt(s.Acquire),
		CheckAll: func(
			ctx context.Context, all []admissiontest.Request,
		) (admission.Decision, []admission.Decision) {
			var requests []admission.Request
			for _, r := range all {
				requests = append(requests, convert(r))
			}
			return s.CheckAll(ctx, requests)
		},
		Settle: func(ctx context.Context, h admission.Handle, used client.Cost) admission.Decision {
			return s.Settle(ctx, authz.Caller{}, h, used)
		},
		Renew: func(ctx context.Context, token string, h admission.Handle) admission.Decision {
			return s.Renew(ctx, authz.TokenCaller(token), h)
		},
		Release: func(ctx context.Context, h admission.Handle) admission.Decision {
			return s.Release(ctx, authz.Caller{}, h)
		},
	}
}
