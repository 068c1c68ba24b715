package gateway_test

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/gateway"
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
				fleet := clienttest.NewCoordinator(budget.Budget{Name: "team", Limits: aDay},
					budget.Budget{Name: "user", Parent: "team", Limits: aDay},
					budget.Budget{Name: "tokyo", Limits: []budget.Limit{{Metric: "tokens",
						Amount: tokensAnHour, Align: budget.AlignDay, Zone: "Asia/Tokyo"}}})
				defer fleet.Close()
				g := inBubble(t, fleet, tt.budget, 0, provider.Answer{Before: thinks})
				if tt.exhaust != "" {
					fleet.Exhaust(tt.exhaust)
				}
				resp, text := ask(t, g)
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
			"has 0 left, retry after 23h", false},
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
				fleet := clienttest.NewCoordinator(aDay)
				defer fleet.Close()
				g := inBubble(t, fleet, "llm", gateway.DefaultMaxWait, provider.Answer{})
				tt.begin(fleet)
				began := time.Now()
				resp, text := ask(t, g)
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

// inBubble returns a gateway before a provider that gives one answer to all calls.
func inBubble(t *testing.T, fleet *clienttest.Coordinator, budget string, wait time.Duration,
	a provider.Answer,
) http.Handler {
	t.Helper()
	config := gateway.DefaultConfig()
	config.Upstream, config.MaxWait = &url.URL{Scheme: "http", Host: "provider"}, wait
	config.Base = provider.Pipe(t, provider.New(always(a)))
	of("openai")(&config)
	var err error
	if config.Limiter, err = fleet.Client().Limiter(t.Context(), budget); err != nil {
		t.Fatal(err)
	}
	g, err := gateway.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// ask calls a gateway for a stream, and returns the whole answer.
func ask(t *testing.T, g http.Handler) (*http.Response, string) {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://gateway"+chat,
		strings.NewReader(stream))
	resp, err := provider.Pipe(t, g).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%v behind %s", err, text)
	}
	return resp, string(text)
}
