package admission_test

import (
	"context"
	"errors"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

func durableRequest(name string, requests int64) admission.Request {
	return admission.Request{Caller: authz.Self(), Budget: name, TTL: time.Minute,
		Cost: client.Cost{"requests": requests}}
}

func TestShadowConcurrencyLimitKeepsDurableVerdicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trial, child, jobs := perMinute("trial", 1), perMinute("child", 1), perMinute("jobs", 1)
		concurrency := slots("", 5).Limits[0]
		concurrency.Metric = "connections"
		trial.Mode, trial.Limits = budget.ModeShadow, append(trial.Limits, concurrency)
		jobs.Limits = append(jobs.Limits, concurrency)
		child.Parent = "trial"
		s := newService(t, admission.DefaultConfig(newCluster(t, trial, child, jobs).Client()))

		want(t, s.Reserve(t.Context(), durableRequest("trial", 1)), admission.Allowed)
		d := want(t, s.Reserve(t.Context(), durableRequest("trial", 1)), admission.Allowed)
		if !d.Shadowed {
			t.Error("the admission is not marked as shadowed")
		}
		want(t, s.Reserve(t.Context(), durableRequest("child", 1)), admission.Allowed)
		want(t, s.Reserve(t.Context(), durableRequest("child", 1)), admission.Denied)
		d = want(t, s.Reserve(t.Context(), durableRequest("jobs", 1)), admission.Invalid)
		if !strings.Contains(d.Err.Error(), "must be local") {
			t.Errorf("got %v for an enforced concurrency limit", d.Err)
		}
	})
}

// A durable reservation takes no slots, so it ignored a block in a budget that has only slots.
func TestBlockInAShadowConcurrencyBudgetDeniesDurableReservations(t *testing.T) {
	for _, childMode := range []budget.Mode{budget.ModeLeased, budget.ModeShadow} {
		synctest.Test(t, func(t *testing.T) {
			trial, child := slots("trial", 5), perMinute("child", 5)
			trial.Keyed, trial.Mode, trial.Limits[0].Metric = true, budget.ModeShadow, "connections"
			child.Keyed, child.Mode, child.Parent = true, childMode, "trial"
			cluster := newCluster(t, trial, child)
			c := cluster.Client()
			blocked := []budget.KeySettings{{Key: "ann", Blocked: true}}
			_, err := c.Admin().SetKeys(t.Context(), "trial", blocked, admin.SetKeysOptions{})
			if err != nil {
				t.Fatal(err)
			}
			s := newService(t, admission.DefaultConfig(c))
			reserve := func(key string, outcome admission.Outcome) admission.Decision {
				r := durableRequest("child", 1)
				r.Labels = map[string]string{admission.KeyLabel: key}
				return want(t, s.Reserve(t.Context(), r), outcome)
			}
			if d := reserve("ann", admission.Denied); !errors.Is(d.Err, client.ErrBlocked) {
				t.Errorf("child mode %q: got %v, want a block", childMode, d.Err)
			}
			reserve("bob", admission.Allowed)
			_, err = c.Reservations().TryReserve(t.Context(), client.NewReservationID(), "child",
				client.Cost{"requests": 0}, client.WithKey("ann"))
			if !errors.Is(err, client.ErrBlocked) {
				t.Errorf("child mode %q: got %v for a cost of 0, want a block", childMode, err)
			}

			trial.Mode = budget.ModeLeased // an enforced concurrency limit needs a local reservation
			cluster.Put(trial)
			reserve("ann", admission.Invalid)
		})
	}
}

// The child enters shadow mode between the cluster's denial and the service's read of the modes.
// Admitting the reservation would not charge the parent.
func TestADenialStandsIfTheChildEntersShadowMode(t *testing.T) {
	for _, cost := range []int64{1, 2} { // 2 is too large
		synctest.Test(t, func(t *testing.T) {
			child := perMinute("child", 1)
			child.Parent = "parent"
			cluster := newCluster(t, perMinute("parent", 5), child)
			intercept := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string,
				in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption,
			) error {
				err := invoke(ctx, method, in, out, cc, o...)
				if path.Base(method) == "Reserve" {
					child.Mode = budget.ModeShadow
					cluster.Put(child)
				}
				return err
			})
			cluster.Exhaust("child")
			s := newService(t, admission.DefaultConfig(cluster.Client(client.WithDialOptions(intercept))))
			want(t, s.Reserve(t.Context(), durableRequest("child", cost)), admission.Denied)
		})
	}
}
