package client

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// Every key that was used during an outage kept a Limiter, which took an agent beyond its memory.
func TestAnOutageKeepsFewKeysInMemory(t *testing.T) {
	const keys = 1500
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(2))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
		k := keyedOn(t, c)
		goDown(t, f, c)
		for _, want := range []Verdict{FailedOpen, Unavailable} { // an evicted key gets no second share
			for i := range keys {
				decides(t, k.For(strconv.Itoa(i)), 1, want)
			}
		}
		s := k.Status()
		if n := s.Keys + int(k.leaving.Load()); n > 256 || s.Counters.FailedOpen != keys {
			t.Errorf("%d keys are in memory and %d requests failed open, want at most 256 and %d", n,
				s.Counters.FailedOpen, keys)
		}
	})
}

func TestAnOutageEvictsTheKeysOfRejectedJointRequests(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(2))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
		k, one := keyedOn(t, c), Request{N: 1}
		goDown(t, f, c)
		decides(t, k.For("spent"), 1, FailedOpen)
		for i := range 600 {
			results, _ := AdmitAll(t.Context(), Part{Key: k.For("spent"), Request: one},
				Part{Key: k.For(strconv.Itoa(i)), Request: one})
			if v := results[0].Verdict; v != Unavailable {
				t.Fatalf("request %d: got %v, want %v", i, v, Unavailable)
			}
		}
		if n := k.Status().Keys; n > 256 {
			t.Errorf("%d keys are in memory, want at most 256", n)
		}
	})
}

// An edit of the budget made a client forget the amounts of its idle keys.
func TestAKeysOwnAmountHoldsInAnOutageAfterEdits(t *testing.T) {
	for _, ask := range []func(*testing.T, Key, Verdict){
		func(t *testing.T, key Key, v Verdict) { decides(t, key, 1, v) },
		func(t *testing.T, key Key, v Verdict) { reserves(t, key, v) },
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.EnableWatch()
			edit := func(amount budget.Credits) {
				f.PutKeyed("llm", perHour(amount))
				f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
			}
			edit(6)
			k := keyedOn(t, c, forgetAfter(time.Second))
			for key, amount := range map[string]budget.Credits{"large": 20, "small": 2, "changed": 20} {
				override(t, c, key, amount)
				ask(t, k.For(key), Allowed)
			}
			ask(t, k.For("plain"), Allowed)
			for _, amount := range []budget.Credits{7, 8} {
				edit(amount)
				pass(time.Minute)
				ask(t, k.For("recent"), Allowed)
			}
			override(t, c, "changed", 12)
			pass(time.Minute)
			goDown(t, f, c)
			for key, share := range map[string]int{"large": 10, "small": 1, "changed": 6, "plain": 4} {
				for range share {
					ask(t, k.For(key), FailedOpen)
				}
				ask(t, k.For(key), Unavailable)
			}
		})
	}
}

// An edit of many keys made a client forget the amounts of all but maxRechecks of them.
func TestABulkEditKeepsTheKnownAmounts(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(2))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
		k := keyedOn(t, c, forgetAfter(time.Second))
		var edited []budget.Labels
		for i := range maxRechecks + 1 {
			key := strconv.Itoa(i)
			override(t, c, key, 20)
			decides(t, k.For(key), 1, Allowed)
			edited = append(edited, budget.LabelsOf(map[string]string{"key": key}))
		}
		pass(time.Minute)
		k.forgetKeys(edited)
		pass(time.Minute)
		goDown(t, f, c)
		last := k.For(strconv.Itoa(maxRechecks))
		for range 10 {
			decides(t, last, 1, FailedOpen)
		}
		decides(t, last, 1, Unavailable)
	})
}

func TestAnOutageKeepsAKeyWithItsOwnLimits(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(1000))
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 4})
		override(t, c, "small", 4)
		k := keyedOn(t, c)
		reserves(t, k.For("small"), Allowed)
		pass(5 * keySessionIdle)
		goDown(t, f, c)
		for i := range 1000 {
			decides(t, k.For(strconv.Itoa(i)), 1, FailedOpen)
		}
		reserves(t, k.For("small"), FailedOpen)
		reserves(t, k.For("small"), Unavailable)
	})
}
