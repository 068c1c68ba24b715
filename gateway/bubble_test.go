package gateway_test

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/provider"
)

// TestWhatTakesLong plays in virtual time what users of gateways wait for, or should not.
func TestWhatTakesLong(t *testing.T) {
	thinks := func(ctx context.Context, event int) {
		if event < 1 {
			time.Sleep(6 * time.Minute) //nolint:forbidigo // in a bubble
		}
	}
	for _, tt := range []struct {
		name     string
		budget   string
		exhaust  string // a budget of which nothing is left
		status   int
		mentions string
		after    time.Duration // when to try again; 0: in a day
	}{
		{name: "a model thinks for twelve minutes", budget: "user", status: 200, mentions: "[DONE]"},
		{name: "the day's budget is used up", budget: "team", exhaust: "team", status: 429,
			mentions: "rate_limit_exceeded"},
		// It is 9 o'clock there when a bubble begins.
		{name: "the day ends in Tokyo", budget: "tokyo", exhaust: "tokyo", status: 429,
			mentions: "rate_limit_exceeded", after: 15 * time.Hour},
		{name: "the user has budget left, and the team has none", budget: "user", exhaust: "team",
			status: 429, mentions: `of budget \"team\"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				aDay := []budget.Limit{{Metric: "tokens", Amount: tokensAnHour, Per: 24 * time.Hour}}
				w := newPipedWorld(t, always(provider.Answer{Before: thinks}))
				w.fleet.Put(budget.Budget{Name: "team", Limits: aDay})
				w.fleet.Put(budget.Budget{Name: "user", Parent: "team", Limits: aDay})
				w.fleet.Put(budget.Budget{Name: "tokyo", Limits: []budget.Limit{{Metric: "tokens",
					Amount: tokensAnHour, Align: budget.AlignDay, Zone: "Asia/Tokyo"}}})
				w.budget = tt.budget
				d := w.door(maxWait(0))
				if tt.exhaust != "" {
					w.fleet.Exhaust(tt.exhaust)
				}
				resp, text := d.call(chat, stream)
				if resp.StatusCode != tt.status || !strings.Contains(text, tt.mentions) {
					t.Errorf("got %s %s", resp.Status, text)
				}
				seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
				after, want := time.Duration(seconds)*time.Second, cmp.Or(tt.after, 24*time.Hour)
				never := resp.Header.Get("X-Should-Retry") == "false"
				if tt.status == 429 && ((after-want).Abs() > time.Minute || !never) {
					t.Errorf("it may try again in %s, want %s, and not by itself", after, want)
				}
			})
		})
	}
}

// TestNobodyWaitsInVain: while nobody could grant anything each call hung until its time was over,
// and those of an outage were then told that they had called too often.
func TestNobodyWaitsInVain(t *testing.T) {
	aDay := budget.Budget{Name: "llm", Limits: []budget.Limit{
		{Metric: "tokens", Amount: tokensAnHour, Per: 24 * time.Hour}}}
	for name, tt := range map[string]struct {
		begin    func(fleet *clienttest.Coordinator)
		status   int
		mentions string
		retry    bool // the SDK, by itself
	}{
		"the day's budget is used up": {func(fleet *clienttest.Coordinator) { fleet.Exhaust("llm") }, 429,
			"has 0 left, retry after 1d", false},
		"the budget is blocked": {func(fleet *clienttest.Coordinator) {
			blocked := aDay
			blocked.Limits = []budget.Limit{{Metric: "tokens", Amount: 0, Per: 24 * time.Hour}}
			fleet.Put(blocked)
			fleet.Exhaust("llm")
		}, 429, "is blocked until it is cleared", false},
		"no coordinator answers": {func(fleet *clienttest.Coordinator) {
			fleet.Exhaust("llm")
			fleet.Stop()
			fleet.Advance(24 * time.Hour)
		}, 503, "cluster unavailable", true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newPipedWorld(t, provider.Config{}, func(b *budget.Budget) { *b = aDay })
				d := w.door()
				tt.begin(w.fleet)
				began := time.Now()
				resp, text := d.call(chat, stream)
				if resp.StatusCode != tt.status || !strings.Contains(text, tt.mentions) ||
					(resp.Header.Get("X-Should-Retry") == "") != tt.retry {
					t.Errorf("got %s %v %s", resp.Status, resp.Header, text)
				}
				if took := time.Since(began); took > 15*time.Second {
					t.Errorf("it has taken %s", took)
				}
			})
		})
	}
}
