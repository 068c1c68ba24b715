package client

import (
	"strconv"
	"testing"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/core/budget"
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
