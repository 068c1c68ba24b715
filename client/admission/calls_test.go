package admission_test

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

// retryRig has a budget that fails open, and a call that charges 2 tokens to each of its keys.
type retryRig struct {
	cluster *clienttest.Coordinator
	keys    []string
	call    func(*admission.Service, admission.Request) admission.Decision
}

func (rig retryRig) newService(t *testing.T) *admission.Service {
	return newService(t, admission.DefaultConfig(rig.cluster.Client()))
}

// attempt makes an attempt of the call with an ID.
func (rig retryRig) attempt(s *admission.Service, id string, isRetry bool) admission.Decision {
	r := apiRequest(true, 2)
	r.CallID, r.IsRetry = id, isRetry
	return rig.call(s, r)
}

// wantCharged closes a service, which may hold leases, and checks how many calls were charged.
func (rig retryRig) wantCharged(t *testing.T, s *admission.Service, calls budget.Credits) {
	t.Helper()
	closeService(t, s)
	for _, key := range rig.keys {
		status, err := rig.cluster.Client().Admin().GetBudget(t.Context(), "api", key)
		if err != nil || status.Limits[0].Used != 2*calls {
			t.Errorf("%s: got %+v, %v; want %d tokens used", key, status.Limits, err, 2*calls)
		}
	}
}

func forEachRetriedOperation(t *testing.T, test func(*testing.T, retryRig)) {
	for _, op := range []string{"check", "wait", "check-all"} {
		t.Run(op, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rig := retryRig{keys: []string{"ann"}, cluster: newCluster(t, budget.Budget{Name: "api",
					Keyed: true, Rules: failsOpen,
					Limits: []budget.Limit{{Metric: "tokens", Amount: 1_000_000, Per: time.Hour}}})}
				if op == "check-all" {
					rig.keys = append(rig.keys, "bob")
				}
				rig.call = func(s *admission.Service, r admission.Request) admission.Decision {
					switch op {
					case "check":
						return s.Check(t.Context(), r)
					case "wait":
						r.MaxWait = time.Minute
						return s.Wait(t.Context(), r)
					}
					other := r
					other.Labels = map[string]string{admission.KeyLabel: "bob"}
					d, _ := s.CheckAll(t.Context(), []admission.Request{r, other})
					return d
				}
				test(t, rig)
			})
		})
	}
}

func TestRetryOfACachedAdmissionIsChargedOnce(t *testing.T) {
	forEachRetriedOperation(t, func(t *testing.T, rig retryRig) {
		const calls = 200
		s := rig.newService(t)
		for i := range calls {
			want(t, rig.attempt(s, strconv.Itoa(i), false), admission.Allowed)
			sleep(time.Millisecond)
		}
		commands := rig.cluster.Commands()
		if commands >= calls {
			t.Fatalf("got %d commands for %d calls, want the cache to admit most", commands, calls)
		}
		for i := range calls {
			if d := want(t, rig.attempt(s, strconv.Itoa(i), true), admission.Allowed); !d.Known() {
				t.Fatalf("got %+v, want a quota", d)
			}
		}
		rig.wantCharged(t, s, calls)
	})
}

func TestRetryOfACallThatFailedOpenIsChargedOnce(t *testing.T) {
	forEachRetriedOperation(t, func(t *testing.T, rig retryRig) {
		s := rig.newService(t)
		want(t, rig.attempt(s, "before", false), admission.Allowed)
		rig.cluster.Stop()
		var attempts sync.WaitGroup
		for i := range 3 { // they overlap, because the first waits for the cluster
			attempts.Go(func() {
				if d := rig.attempt(s, "call", i > 0); !d.FailedOpen {
					t.Errorf("attempt %d: got %+v, want it to fail open", i, d)
				}
			})
			synctest.Wait()
		}
		attempts.Wait()
		rig.cluster.Start()
		sleep(10 * time.Second)
		want(t, rig.attempt(s, "call", true), admission.Allowed)
		rig.wantCharged(t, s, 2)
	})
}

func TestRetryAfterARestartHasAQuota(t *testing.T) {
	forEachRetriedOperation(t, func(t *testing.T, rig retryRig) {
		first, next := rig.newService(t), rig.newService(t)
		want(t, rig.attempt(first, "call", false), admission.Allowed)
		closeService(t, first)
		d := want(t, rig.attempt(next, "call", true), admission.Allowed)
		if d.Limit != 1_000_000 || d.Remaining != 999_998 {
			t.Errorf("got %d of %d, want 999998 of 1000000", d.Remaining, d.Limit)
		}
		rig.wantCharged(t, next, 1)
	})
}

func TestRetryWithAnotherCostIsInvalid(t *testing.T) {
	forEachRetriedOperation(t, func(t *testing.T, rig retryRig) {
		first, r := rig.newService(t), apiRequest(true, 3)
		want(t, rig.attempt(first, "call", false), admission.Allowed)
		r.CallID, r.IsRetry = "call", true
		services := []*admission.Service{first}
		if len(rig.keys) == 1 { // the cluster does not say which of several parts is invalid
			services = append(services, rig.newService(t))
		}
		for _, s := range services {
			d := want(t, rig.call(s, r), admission.Invalid)
			if !strings.Contains(d.Err.Error(), "a request with other arguments") {
				t.Errorf("got %v, want it to name the earlier request", d.Err)
			}
		}
	})
}
