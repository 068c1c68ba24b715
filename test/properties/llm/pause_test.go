// Package llm has fleets of processes call a fake LLM provider.
package llm

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

// TestTheFleetPauses: one process is told to wait, and another one, which was not, waits too.
func TestTheFleetPauses(t *testing.T) { synctest.Test(t, pauseFleet) }

func pauseFleet(t *testing.T) {
	const pause = 3 * time.Second
	var refused atomic.Bool
	base := provider.Pipe(t, provider.New(provider.Config{
		Answer: func(provider.Request) provider.Answer {
			if !refused.Swap(true) {
				return provider.Answer{Status: 429, Header: http.Header{"Retry-After": {"3"}}, Body: "{}"}
			}
			return provider.Answer{}
		}}))
	cluster := testcluster.New(t, testcluster.Config{})
	cluster.Put(budget.Budget{Name: "llm", Limits: []budget.Limit{
		{Metric: "requests", Kind: budget.KindWindow, Amount: 1000, Per: time.Hour},
		{Metric: "tokens", Kind: budget.KindWindow, Amount: 100_000, Per: time.Hour},
	}})
	process := func() *http.Client {
		c := cluster.Client()
		l, err := c.Limiter(t.Context(), "llm")
		if err != nil {
			t.Fatal(err)
		}
		return &http.Client{Transport: &llm.Transport{Limiter: l, Admin: c.Admin(), Base: base}}
	}
	call := func(sdk *http.Client) (status int, took time.Duration) {
		began := time.Now()
		resp, err := sdk.Post("http://provider/v1/chat/completions", "application/json",
			strings.NewReader(`{"model":"m","max_tokens":50}`))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode, time.Since(began)
	}
	first, other := process(), process()
	if status, _ := call(first); status != http.StatusTooManyRequests {
		t.Fatalf("the first call got %d", status)
	}
	synctest.Wait() // until the other process has heard of the pause
	if status, took := call(other); status != http.StatusOK || (took-pause).Abs() > pause/6 {
		t.Errorf("the other process got %d after %s, want 200 after a pause of %s", status, took, pause)
	}
	s, err := cluster.Admin().GetBudget(t.Context(), "llm", "")
	if err != nil || len(s.Overrides) > 0 || s.Limits[0].Limit.Amount != 1000 {
		t.Errorf("behind the pause the budget is %+v, %v", s, err)
	}
}
