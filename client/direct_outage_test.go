package client

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// The notice of a reset names the labels of the account, which may be only some of a key's.
func TestAResetEndsTheDenialsOfItsKeysInALaterOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		f.PutBudget(budget.Budget{Name: "org", Keyed: true, Template: "{org}",
			Limits: []budget.Limit{perHour(1)}})
		f.PutBudget(budget.Budget{Name: "llm", Keyed: true, Template: "{org}/{team}", Parent: "org",
			Limits: []budget.Limit{perHour(10)}})
		k := keyedOn(t, c, FailOpen())
		synctest.Wait()
		reset := k.ForLabels(map[string]string{"org": "acme", "team": "web"})
		other := k.ForLabels(map[string]string{"org": "other", "team": "web"})
		for _, key := range []Key{reset, other} {
			decides(t, key, 1, Allowed)
			decides(t, key, 1, Denied)
		}
		f.Reset("org", "acme")
		pass(500 * time.Millisecond)
		f.Blackhole(true)
		decides(t, reset, 1, FailedOpen)
		decides(t, other, 1, Denied)
	})
}

func TestADenialThatAResetOvertakesDoesNotApplyInAnOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		key := openKeyed(t, f, c, 1, FailOpen()).For("ann")
		decides(t, key, 1, Allowed)
		stallOnce(f, 0, 900*time.Millisecond)
		denied := make(chan Decision, 1)
		go func() {
			d, _ := key.Decide(t.Context(), 1)
			denied <- d
		}()
		synctest.Wait()
		f.Reset("llm", "ann")
		want(t, <-denied, Denied)
		f.Blackhole(true)
		decides(t, key, 1, FailedOpen)
	})
}

// The outage begins after the notice, and before the limiter has the new terms. The edit may be of
// anything, so it must not open all exhausted keys.
func TestANewRevisionKeepsDenialsInALaterOutage(t *testing.T) {
	for _, strict := range []bool{false, true} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.PutKeyed("llm", perHour(1))
			f.SetRules("llm", budget.Rules{Mode: budget.ModeStrict})
			var l admitter = keyedOn(t, c, FailOpen()).For("ann")
			if strict {
				l = open(t, c, "llm", WithKey("ann"), FailOpen())
			}
			wantVerdict := func(v Verdict) {
				t.Helper()
				res, _ := l.Admit(t.Context(), Request{N: 1})
				want(t, res.Decision, v)
			}
			wantVerdict(Allowed)
			wantVerdict(Denied)
			revision := f.PutBudget(budget.Budget{Name: "llm", Keyed: true,
				Limits: []budget.Limit{perHour(2)}})
			f.Blackhole(true)
			c.budgetChanged("llm", revision)
			wantVerdict(Denied)
		})
	}
}

// The client cannot know that the request was granted. The status tells such a denial from the
// cluster's, and the credit is not lost.
func TestAnOutageRepeatsADenialAlthoughTheLostResponseWasAGrant(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1)
		decides(t, k.For("ann"), 1, Allowed)
		decides(t, k.For("ann"), 1, Denied)
		pass(3 * time.Second)
		f.Reset("llm", "ann") // no notice arrives
		// All responses are held back: one to the refund would clear LastError.
		respond := make(chan struct{})
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			defer func() { <-respond }()
			return decide()
		})
		decides(t, k.For("ann"), 1, Denied)
		if k.Status().LastError == nil {
			t.Error("the status does not say that the cluster has not responded")
		}
		close(respond)
		pass(time.Second)
		decides(t, k.For("ann"), 1, Allowed)
	})
}

// A key without session took its share from the budget's amount, and so could exceed its own limit.
func TestTheShareOfAnOutageFollowsAKnownOverride(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(100))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
		override(t, c, "small", 4)
		override(t, c, "large", 400)
		k, shares := keyedOn(t, c), map[string]int64{"small": 2, "usual": 50, "large": 200}
		for key, want := range shares {
			decides(t, k.For(key), 1, Allowed)
			p := k.For(key).OutagePolicy()
			got, ofAll := *cmp.Or(p.shares[0].KeyAmount, new(budget.Credits(100))), p.Share[0].Amount
			if int64(got) != 2*want || ofAll != 50 {
				t.Errorf("%s: got an amount of %d, and a share of %d for all keys; want %d and 50",
					key, got, ofAll, 2*want)
			}
		}
		goDown(t, f, c)
		for key, share := range shares {
			decides(t, k.For(key), share, FailedOpen)
			pass(2 * defaultForgetAfter)
			decides(t, k.For(key), 1, Unavailable)
		}
	})
}
