package client

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/trace"
)

// A program that starts before any coordinator has limiters at once. They answer by their own
// modes, which are recorded and logged once, and go by the budget as soon as it is known.
func TestInBackground(t *testing.T) {
	ten := perMinute("requests", 10)
	for name, test := range map[string]struct {
		opts []LimiterOption
		want []Verdict // of requests for 4 credits each
	}{
		"refuses":    {nil, []Verdict{Pending, Pending, Pending}},
		"fails open": {[]LimiterOption{FailOpen()}, []Verdict{FailedOpen, FailedOpen, FailedOpen}},
		"a share": {[]LimiterOption{FailOpenWithin(ten)},
			[]Verdict{FailedOpen, FailedOpen, Unavailable}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Client) {
				var log bytes.Buffer
				c := newClient(t, f, WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
				recorded := int64(0)
				c.sink = func(e trace.Event) {
					if e.Kind == trace.KindFailOpen {
						recorded += e.N
					}
				}
				f.Put("llm", perMinute("requests", 5))
				f.Blackhole(true)
				start := time.Now()
				opts := append([]LimiterOption{InBackground()}, test.opts...)
				l, err := c.Limiter(t.Context(), "llm", opts...)
				if err != nil || time.Since(start) != 0 {
					t.Fatalf("opened after %v: %v", time.Since(start), err)
				}
				admitted := int64(0)
				for _, v := range test.want {
					d := l.AllowN(4)
					want(t, d, v)
					if d.Allowed() {
						admitted += 4
					}
				}
				if s := l.Status(); !s.Opening || s.LastError == nil {
					t.Errorf("status %+v", s)
				}
				pass(10 * time.Second)
				f.Blackhole(false)
				pass(5 * time.Minute) // what has failed open is charged, and repaid
				if d, err := l.Decide(t.Context(), 5); err != nil || d.Verdict != Allowed {
					t.Errorf("once there is a coordinator: %v, %v", d.Err(), err)
				}
				want(t, l.AllowN(6), TooLarge)
				if s := l.Status(); s.Opening || s.LastError != nil || recorded != admitted {
					t.Errorf("%d of %d recorded, status %+v", recorded, admitted, s)
				}
				if n := strings.Count(log.String(), "unavailable"); n != 2 { // in the message and the error
					t.Errorf("the log has %d lines of it:\n%s", n, &log)
				}
			})
		})
	}
}

// A limiter that did not know its budget yet admitted every caller that had to wait, because the
// caller's cost drew on no limit.
func TestInBackgroundAdmitsNoWaiterWithoutCredits(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 5))
		f.Blackhole(true)
		d, _ := open(t, c, "llm", InBackground()).Decide(t.Context(), 1)
		want(t, d, Unavailable)

		l := open(t, c, "llm", InBackground(), FailOpenWithin(perMinute("requests", 2)))
		want(t, l.AllowN(2), FailedOpen)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		wantErr(t, l.Wait(ctx, 1), ErrUnavailable)
		f.Blackhole(false)
		if err := l.Wait(t.Context(), 1); err != nil {
			t.Errorf("after the outage: %v", err)
		}
	})
}

// A client that knows a budget from another limiter goes by what the budget says for an outage.
func TestInBackgroundByTheLastKnownBudget(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 100))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 10})
		open(t, c, "llm")
		f.Blackhole(true)
		l := open(t, c, "llm", InBackground())
		want(t, l.AllowN(10), FailedOpen)
		want(t, l.Allow(), Unavailable)
		want(t, l.AllowN(101), TooLarge)
	})
}

// A keyed limiter is there at once, too, and its keys fail open until they are opened.
func TestKeyedInBackground(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("users", perMinute("requests", 5))
		f.Blackhole(true)
		users, err := c.Keyed(t.Context(), "users", InBackground(),
			FailOpenWithin(perMinute("requests", 2)))
		if err != nil {
			t.Fatal(err)
		}
		want(t, users.For("a").AllowN(2), FailedOpen)
		want(t, users.For("a").Allow(), Unavailable)
		want(t, users.For("b").Allow(), FailedOpen)
		f.Blackhole(false)
		pass(10 * time.Second)
		decides(t, users.For("a"), 1, Allowed)
		decides(t, users.For("a"), 6, TooLarge)
	})
}

func TestFailOpenWithinRefusesNonsense(t *testing.T) {
	for name, limit := range map[string]budget.Limit{
		"no amount": {Metric: "requests", Per: time.Minute},
		"no period": {Metric: "requests", Amount: 1},
		"a bucket":  {Metric: "requests", Kind: budget.KindBucket, Amount: 100, Per: time.Minute},
	} {
		if _, err := optionsOfOne([]LimiterOption{FailOpenWithin(limit)}); err == nil {
			t.Errorf("%s: accepted", name)
		} else {
			wantErr(t, err, ErrInvalid)
		}
	}
}
