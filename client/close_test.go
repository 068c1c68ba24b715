package client

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"

	"github.com/leased-io/leased/budget"
)

func TestCloseGivesEverythingBack(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100), perMinute("tokens", 1000))
		f.Grant = func(_, left budget.Credits) budget.Credits { return left / 2 }
		l := open(t, c, "llm", WithoutPrefetch())
		cost := Cost{"requests": 2, "tokens": 30}
		for range 10 {
			if err := waitCostByLease(t.Context(), l.handle, Request{Cost: cost}); err != nil {
				t.Fatal(err)
			}
		}
		if s := l.Status(); s.Limits[0].Live == 0 || s.Limits[1].Live == 0 {
			t.Fatalf("%+v, want credits to return", s.Limits)
		}
		if err := l.Close(within(t, time.Second)); err != nil {
			t.Fatal(err)
		}
		if got := f.Used("llm", "", 0); got != 20 {
			t.Errorf("%d requests stay charged, want the 20 that were spent", got)
		}
		if got := f.Used("llm", "", 1); got != 300 {
			t.Errorf("%d tokens stay charged, want the 300 that were spent", got)
		}
		calls := f.Calls()
		if last := calls[len(calls)-1].Return; last == nil || !last.GetClose() {
			t.Errorf("the last call was %+v, want a Return that closes", calls[len(calls)-1])
		}
	})
}

func TestCloseTwiceAndAtOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100))
		l := open(t, c, "llm")
		var closing sync.WaitGroup
		for range 3 {
			closing.Go(func() {
				if err := l.Close(within(t, time.Second)); err != nil {
					t.Errorf("close: %v", err)
				}
			})
			closing.Go(func() {
				if err := c.Close(within(t, time.Second)); err != nil {
					t.Errorf("close the client: %v", err)
				}
			})
		}
		closing.Wait()
		if err := l.Close(context.Background()); err != nil {
			t.Errorf("close again: %v", err)
		}
		_, err := c.Limiter(context.Background(), "llm")
		wantErr(t, err, ErrClosed)
		_, err = c.Admin().Budgets(context.Background())
		wantErr(t, err, ErrClosed)
		_, err = c.Admin().Status(context.Background(), "a:1")
		wantErr(t, err, ErrClosed)
	})
}

func TestCloseTakesWhatIsUnderWayAndGivesItBack(t *testing.T) {
	for name, respond := range map[string]func(resp any) (any, error){
		"slow": func(resp any) (any, error) { return resp, nil },
		"lost": func(any) (any, error) {
			return nil, fake.Lost()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				want(t, l.Allow(), Allowed)
				pass(10 * time.Millisecond)
				n := f.Node("a:1")
				n.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
					n.Intercept(nil)
					resp, err := decide()
					if err != nil {
						return nil, err
					}
					pass(time.Second)
					return respond(resp)
				})
				l.AllowN(50)
				pass(500 * time.Millisecond) // it is charged, and the answer is on its way
				if got := f.Used("llm", "", 0); got < 50 {
					t.Fatalf("%d charged, want the 50 that were asked for", got)
				}
				if err := l.Close(within(t, 5*time.Second)); err != nil {
					t.Fatal(err)
				}
				if got := f.Used("llm", "", 0); got != 1 {
					t.Errorf("%d stay charged, want the one that was spent", got)
				}
			})
		})
	}
}

func TestCloseIsBoundedWhenNobodyAnswers(t *testing.T) {
	for name, test := range map[string]struct {
		ctx  func() (context.Context, context.CancelFunc)
		most time.Duration
	}{
		"ended": {func() (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			return ctx, cancel
		}, closeGrace},
		"a second": {func() (context.Context, context.CancelFunc) {
			return context.WithTimeout(context.Background(), time.Second)
		}, time.Second},
		"no end": {func() (context.Context, context.CancelFunc) {
			return context.WithCancel(context.Background())
		}, closeTime},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 100))
				l := open(t, c, "llm")
				f.Blackhole(true)
				l.AllowN(50) // a call is under way, and a credit is held
				pass(100 * time.Millisecond)
				ctx, cancel := test.ctx()
				defer cancel()
				start := time.Now()
				err := c.Close(ctx)
				if took := time.Since(start); took > test.most {
					t.Errorf("took %s, want at most %s", took, test.most)
				}
				wantErr(t, err, ErrUnavailable)
				want(t, l.Allow(), Closed)
			})
		})
	}
}

func TestCloseWithNothingToGiveBackIsNoError(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 1))
		l := open(t, c, "llm")
		want(t, l.Allow(), Allowed)
		pass(time.Second)
		for _, addr := range f.Addrs() {
			f.Node(addr).Kill()
		}
		if err := l.Close(within(t, time.Minute)); err != nil {
			t.Error(err)
		}
	})
}

// A process that a signal stops gives back what it has, though the context that it closes with has
// ended, and though one node of three is dead. It used to leave everything charged.
func TestCloseGivesBackAfterItsContextHasEnded(t *testing.T) {
	for _, dead := range []string{"", "a:1", "b:1", "c:1"} {
		t.Run("without "+dead, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				users := openKeyed(t, f, c, 100)
				f.Put("jobs", perMinute("requests", 100))
				jobs := open(t, c, "jobs")
				for range 20 {
					err := errors.Join(jobs.Wait(t.Context(), 1), users.For("u").Wait(t.Context(), 1))
					if err != nil {
						t.Fatal(err)
					}
				}
				if dead != "" {
					f.Node(dead).Blackhole(true)
				}
				if dead == "a:1" {
					f.Lead("b:1")
				}
				ctx, cancel := context.WithCancel(t.Context())
				cancel()
				start := time.Now()
				if err := c.Close(ctx); err != nil {
					t.Errorf("close: %v", err)
				}
				if took := time.Since(start); took > closeGrace {
					t.Errorf("it took %v, want %v at most", took, closeGrace)
				}
				if a, b := f.Used("jobs", "", 0), f.Used("llm", "u", 0); a != 20 || b != 20 {
					t.Errorf("%d and %d stay charged, want the 20 that each has spent", a, b)
				}
			})
		})
	}
}

// The error of Client.Close used to have a line for each limiter.
func TestCloseErrorIsBounded(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100_000))
		for range maxCloseErrors + 20 {
			open(t, c, "llm")
		}
		f.Blackhole(true)
		err := c.Close(t.Context())
		wantErr(t, err, ErrUnavailable)
		lines := strings.Split(err.Error(), "\n")
		if len(lines) != maxCloseErrors+1 || lines[maxCloseErrors] != "and 20 more" {
			t.Errorf("got %q, want %d errors and the number of the others", lines, maxCloseErrors)
		}
	})
}
