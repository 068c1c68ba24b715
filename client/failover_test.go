package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/internal/fake"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestLossOfAnyEndpoint(t *testing.T) {
	for _, lost := range []string{"a:1", "b:1", "c:1"} {
		for name, lose := range map[string]func(*fake.Node){
			"killed":     (*fake.Node).Kill,
			"blackholed": func(n *fake.Node) { n.Blackhole(true) },
		} {
			t.Run(name+" "+lost, func(t *testing.T) {
				bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
					f.Put("llm", perMinute("requests", 1000))
					l := open(t, c, "llm")
					lose(f.Node(lost))
					if lost == "a:1" {
						f.Lead("b:1")
					}
					start := time.Now()
					for range 20 {
						if err := l.Wait(within(t, time.Minute), 20); err != nil {
							t.Fatal(err)
						}
					}
					if took := time.Since(start); took > 2*DefaultCallTimeout {
						t.Errorf("took %s, want less than two call timeouts", took)
					}
				})
			})
		}
	}
}

func TestOpeningWithEndpointsLost(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		f.Node("b:1").Blackhole(true)
		f.Node("c:1").Kill()
		l := open(t, c, "llm")
		want(t, l.Allow(), Allowed)
		if took := time.Since(f.Born); took > 2*DefaultCallTimeout {
			t.Errorf("took %s, want less than two call timeouts", took)
		}
	})
}

func TestOpeningWithNobodyThere(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Blackhole(true)
		start := time.Now()
		_, err := c.Limiter(within(t, 5*time.Second), "llm")
		wantErr(t, err, context.DeadlineExceeded, ErrUnavailable)
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("took %s, want 5s", took)
		}
		start = time.Now()
		_, err = c.Admin().Status(context.Background(), "a:1")
		wantErr(t, err, ErrUnavailable)
		if took := time.Since(start); took > DefaultCallTimeout {
			t.Errorf("took %s, want the call timeout", took)
		}
	})
}

func TestTheLeaderIsFollowed(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100_000))
		f.Grant = func(need, _ budget.Credits) budget.Credits { return max(need, 20) }
		l := open(t, c, "llm")
		for _, leader := range []string{"a:1", "b:1", "c:1", "a:1"} {
			f.Lead(leader)
			for i := 0; i < 100 && l.Status().Endpoint != leader; i++ {
				admit(t, l, 20) // some of it may be held already
			}
			before := len(f.Acquires())
			for range 5 {
				admit(t, l, 20)
			}
			for _, call := range f.Acquires()[before:] {
				if call.Node != leader {
					t.Errorf("asked %s, want the leader %s", call.Node, leader)
				}
			}
			if got := l.Status().Endpoint; got != leader {
				t.Errorf("status names %s, want %s", got, leader)
			}
		}
	})
}

func TestALeaderThatIsNoEndpointIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 4)
		f.Put("llm", perMinute("requests", 1000))
		f.Lead("c:1")
		c, err := New([]string{"a:1", "b:1"}, WithDialOptions(grpc.WithContextDialer(f.Dial)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close(within(t, time.Second)) }) //nolint:errcheck // all are gone
		l := open(t, c, "llm")
		admit(t, l, 20)
		if got := l.Status().Endpoint; got != "c:1" {
			t.Errorf("calls go to %s, want c:1", got)
		}
		f.Lead("d:1")
		for l.Status().Endpoint != "d:1" {
			admit(t, l, 20)
		}
		admit(t, l, 100)
		f.Node("d:1").Kill()
		f.Lead("a:1")
		if err := l.Wait(within(t, time.Second), 50); err != nil {
			t.Errorf("after the leader was lost: %v", err)
		}
		f.Lead("elsewhere:1") // whom nobody can reach
		if err := l.Wait(within(t, time.Second), 100); err != nil {
			t.Errorf("with a leader out of reach: %v", err)
		}
	})
}

// unknownOutcomes are ways in which the answer to a decided request is lost.
var unknownOutcomes = map[string]func(any, error) (any, error){
	"leader lost": func(any, error) (any, error) {
		return nil, fake.Lost()
	},
	"connection broken": func(any, error) (any, error) {
		return nil, errors.New("transport is closing")
	},
	"too late": func(resp any, err error) (any, error) {
		pass(DefaultCallTimeout + time.Second)
		return resp, err
	},
}

// waitThrough opens a limiter, admits 1, loses the first answer to the request that follows, and
// waits for 30 more. It returns when the limiter is at rest, with the Acquires since the loss.
func waitThrough(
	t *testing.T, f *fake.Cluster, c *Client, lose func(any, error) (any, error),
) (*Limiter, []fake.Call) {
	t.Helper()
	f.Put("llm", perMinute("requests", 100))
	// As little as a need allows. What runs low is then refreshed credit by credit, in requests
	// of their own that follow the answer at once.
	f.Grant = func(need, _ budget.Credits) budget.Credits { return need }
	l := open(t, c, "llm")
	want(t, l.Allow(), Allowed)
	pass(10 * time.Millisecond)
	sent := len(f.Acquires())
	var lost atomic.Bool
	f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
		resp, err := decide()
		_, acquire := req.(*leasedv1.AcquireRequest)
		if !acquire || lost.Swap(true) {
			return resp, err
		}
		return lose(resp, err)
	})
	if err := waitByLease(within(t, 10*time.Second), l.handle, 30); err != nil {
		t.Fatal(err)
	}
	pass(10 * time.Millisecond)
	synctest.Wait()
	return l, f.Acquires()[sent:]
}

// chargedOnce holds what was charged against what came of it, while the limiter is at rest:
// nothing is charged twice (R8) if its credits are spent or held.
func chargedOnce(f *fake.Cluster, l *Limiter, spent budget.Credits) error {
	held := l.Status().Limits[0].Live
	if used := f.Used("llm", "", 0); used != spent+held {
		return fmt.Errorf("charged %d, want the %d spent and the %d held", used, spent, held)
	}
	return nil
}

// TestARequestWithUnknownOutcomeIsChargedOnce holds that a request whose answer is lost is sent
// again under the same number, and charged once (R8). What was charged is compared with what was
// spent and is held, once the limiter is at rest. Compared with what was asked for, it looks like a
// second charge whenever the limiter has fetched credits ahead, which it does in requests of their
// own.
func TestARequestWithUnknownOutcomeIsChargedOnce(t *testing.T) {
	for name, lose := range unknownOutcomes {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				l, tries := waitThrough(t, f, c, lose)
				if tries[0].Acquire.GetSeq() != tries[1].Acquire.GetSeq() {
					t.Errorf("tried again as %d, want the same seq %d",
						tries[1].Acquire.GetSeq(), tries[0].Acquire.GetSeq())
				}
				if len(tries) < 4 {
					t.Errorf("%d tries, want two and what refreshes: they are charged too", len(tries))
				}
				if err := chargedOnce(f, l, 31); err != nil {
					t.Error(err)
				}
				if got := l.Status().Counters; got.Retries != 1 || got.Unknown != 1 {
					t.Errorf("counted %+v, want one retry of one unknown outcome", got)
				}
				if err := l.Status().LastError; err != nil {
					t.Errorf("last error %v, want none after an answer", err)
				}
			})
		})
	}
}

// TestAChargeOfTwiceShows checks the check of the test above: with rule R8 broken, it must fail.
func TestAChargeOfTwiceShows(t *testing.T) {
	for name, lose := range unknownOutcomes {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.NoDeduplication = true
				l, _ := waitThrough(t, f, c, lose)
				if err := chargedOnce(f, l, 31); err == nil {
					t.Error("a coordinator that charges retries again looks sound")
				}
			})
		})
	}
}

func TestALifeIsCountedFromTheAttemptThatIsAnswered(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100))
		l := open(t, c, "llm")
		want(t, l.Allow(), Allowed)
		var n atomic.Int32
		f.Node("a:1").Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if n.Add(1) == 1 { // decided now, heard of 9 s later by a retry
				pass(9 * time.Second)
			}
			return resp, err
		})
		if err := l.Wait(within(t, 20*time.Second), 30); err != nil {
			t.Fatal(err)
		}
		limit := l.Status().Limits[0]
		if end := time.Since(f.Born) + limit.Left; end > time.Minute {
			t.Errorf("the lease may be spent until %s, after its window", end)
		}
	})
}

func TestAnElection(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100))
		l := open(t, c, "llm")
		want(t, l.Allow(), Allowed)
		f.Lead("")
		l.AllowN(50)
		pass(DefaultUnavailableAfter / 2)
		want(t, l.AllowN(50), Pending)
		pass(DefaultUnavailableAfter)
		want(t, l.AllowN(50), Unavailable)
		wantErr(t, l.Wait(within(t, time.Second), 50), context.DeadlineExceeded, ErrUnavailable)
		sent := len(f.Acquires())
		pass(time.Minute)
		if got := len(f.Acquires()) - sent; got > 240 {
			t.Errorf("knocked %d times in a minute, want at most four a second", got)
		}
		f.Lead("c:1")
		if err := l.Wait(within(t, time.Second), 50); err != nil {
			t.Errorf("after the election: %v", err)
		}
	})
}

func TestALostSessionIsReopened(t *testing.T) {
	for name, lose := range map[string]func(*fake.Cluster){
		"expired":               (*fake.Cluster).ExpireSessions,
		"spoken for by a clone": (*fake.Cluster).CloneSessions,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				before := l.Status().Session
				lose(f)
				if err := waitByLease(within(t, time.Second), l.handle, 40); err != nil {
					t.Fatal(err)
				}
				if got := l.Status().Session; got == before {
					t.Errorf("still session %d", got)
				}
			})
		})
	}
}

func TestALeaderThatOthersCannotReachIsNotFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 2)
		f.Put("llm", perMinute("requests", 100))
		var followed atomic.Bool
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == "gone:1" {
				followed.Store(true)
			}
			return f.Dial(ctx, addr)
		}
		l := open(t, newClient(t, f, WithDialOptions(grpc.WithContextDialer(dial))), "llm")
		f.Lead("gone:1")
		f.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
			return nil, fake.Refuse(codes.Unavailable, "OUTCOME_UNKNOWN", "no answer from gone:1")
		})
		l.AllowN(40)
		pass(10 * time.Second)
		if followed.Load() {
			t.Error("followed")
		}
		f.Intercept(nil)
		pass(10 * time.Second)
		l.AllowN(50) // the next request goes to the leader that the response named
		pass(10 * time.Second)
		if !followed.Load() {
			t.Error("not followed when an answer named it")
		}
	})
}

func TestADeletedBudgetThatComesBack(t *testing.T) {
	for _, sessions := range []string{"kept", "forgotten"} {
		t.Run("sessions "+sessions, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				f.Delete("llm")
				if sessions == "forgotten" {
					f.ExpireSessions()
				}
				wantErr(t, l.Wait(within(t, time.Minute), 40), ErrUnknownBudget)
				pass(time.Minute)
				sent := len(f.Calls())
				pass(time.Minute)
				if got := len(f.Calls()) - sent; got > 70 {
					t.Errorf("asked %d times in a minute, want at most one a second", got)
				}
				f.Put("llm", perMinute("requests", 50))
				l.Allow() // by what was last heard, but it makes the limiter ask again
				pass(time.Second)
				if err := l.Wait(within(t, time.Second), 40); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestUnknownBudget(t *testing.T) {
	bubble(t, 3, func(t *testing.T, _ *fake.Cluster, c *Client) {
		start := time.Now()
		_, err := c.Limiter(within(t, time.Minute), "nope")
		wantErr(t, err, ErrUnknownBudget)
		if took := time.Since(start); took > time.Second {
			t.Errorf("took %s, want the first answer", took)
		}
	})
}

func TestNoFaultSpins(t *testing.T) {
	for name, faulty := range map[string]*leasedv1.AcquireResponse{
		"denied for no time": {
			Outcome: leasedv1.Outcome_OUTCOME_DENIED, Denial: &leasedv1.Denial{},
		},
		"granted for no time": {
			Outcome: leasedv1.Outcome_OUTCOME_GRANTED,
			Grants:  []*leasedv1.Grant{{Lease: 9, Amount: 50}},
		},
		"changed for ever": {
			Outcome: leasedv1.Outcome_OUTCOME_CHANGED, Revision: 9,
			Limits: []*leasedv1.Limit{{Metric: "requests", Amount: 100, PerNanos: 6e10}},
		},
		"session lost for ever": {Outcome: leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION},
		"stale for ever":        {Outcome: leasedv1.Outcome_OUTCOME_STALE},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
					if _, ok := req.(*leasedv1.AcquireRequest); ok {
						return faulty, nil
					}
					return decide()
				})
				sent := len(f.Calls())
				wantErr(t, waitByLease(within(t, time.Minute), l.handle, 40), context.DeadlineExceeded)
				if got := len(f.Calls()) - sent; got > 200 {
					t.Errorf("%d calls in a minute, want a few a second", got)
				}
				f.Intercept(nil)
				if err := waitByLease(within(t, time.Minute+2*faultMax), l.handle, 40); err != nil {
					t.Errorf("after the fault: %v", err)
				}
			})
		})
	}
}

func TestARefusedRequestDoesNotSpin(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100))
		l := open(t, c, "llm")
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if _, ok := req.(*leasedv1.AcquireRequest); ok {
				return nil, fake.Refuse(codes.InvalidArgument, "INVALID", "what a request")
			}
			return decide()
		})
		done := make(chan error, 1)
		go func() { done <- waitByLease(within(t, 5*time.Minute), l.handle, 40) }()
		pass(time.Minute)
		if got := len(f.Calls()); got > 200 {
			t.Errorf("%d calls in a minute, want a few a second", got)
		}
		wantErr(t, l.Status().LastError, ErrInvalid)
		f.Intercept(nil)
		wantErr(t, <-done, nil)
	})
}

func TestGarbageIsAnUnknownOutcome(t *testing.T) {
	grant := func(limit uint32, amount int64) *leasedv1.Grant {
		return &leasedv1.Grant{Lease: 9, Limit: limit, Amount: amount, TtlNanos: 1e9}
	}
	granted := func(grants ...*leasedv1.Grant) *leasedv1.AcquireResponse {
		return &leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_GRANTED, Grants: grants,
		}
	}
	denied := func(d *leasedv1.Denial) *leasedv1.AcquireResponse {
		return &leasedv1.AcquireResponse{Outcome: leasedv1.Outcome_OUTCOME_DENIED, Denial: d}
	}
	for name, garbage := range map[string]any{
		"empty":              &leasedv1.AcquireResponse{},
		"outcome":            &leasedv1.AcquireResponse{Outcome: 99},
		"no grants":          granted(),
		"two grants":         granted(grant(0, 1), grant(0, 1)),
		"grant out of range": granted(grant(7, 1)),
		"grant of nothing":   granted(grant(0, 0)),
		"grant of too much":  granted(grant(0, 1<<60)),
		"limit out of range": denied(&leasedv1.Denial{Limit: 1 << 31}),
		"negative left":      denied(&leasedv1.Denial{Left: -1}),
		"eternal":            denied(&leasedv1.Denial{RetryAfterNanos: 1 << 62}),
		"too large nowhere": &leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_TOO_LARGE, Limit: 5,
		},
		"changed to nothing": &leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_CHANGED,
		},
		"changed to a kind": &leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_CHANGED,
			Limits:  []*leasedv1.Limit{{Metric: "x", Kind: "cube", Amount: 1, PerNanos: 1e9}},
		},
		"drift": &leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_GRANTED, Grants: []*leasedv1.Grant{grant(0, 1)},
			DriftPpm: 1e6,
		},
		"another message": &leasedv1.StatusResponse{Node: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				want(t, l.Allow(), Allowed)
				f.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
					return garbage, nil
				})
				start := time.Now()
				wantErr(t, waitByLease(within(t, 5*time.Second), l.handle, 40),
					context.DeadlineExceeded, ErrUnavailable)
				if took := time.Since(start); took > 5*time.Second {
					t.Errorf("took %s, want 5s", took)
				}
				f.Intercept(nil)
				if err := waitByLease(within(t, time.Second), l.handle, 40); err != nil {
					t.Errorf("after the garbage: %v", err)
				}
			})
		})
	}
}
