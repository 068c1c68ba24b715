// Counting tokens takes two minutes under the race detector.
//go:build !race

package llm

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

const (
	tokensPerMinute = 400_000
	// measured is how many minutes count, behind a first one.
	measured = 2
	// longestPause cuts the pauses of the recorded traffic, so that twice the limit is wanted at all
	// times.
	longestPause = 5 * time.Second
)

// TestTenGatewaysUseOneLimit: ten gateways share the limit of a provider that counts in its own
// way. With the kind of budget that docs/llm/estimates-and-charges.md names for it, 95 % of the
// limit is used, and the provider refuses nothing. Of a bucket it was 91 %, when leases ended with
// what was left of them.
func TestTenGatewaysUseOneLimit(t *testing.T) {
	for _, of := range []struct {
		name, api, path string
		provider        provider.Limit
		budget          budget.Limit
	}{
		{"a bucket", "anthropic", "/v1/messages", provider.Limit{Window: provider.Bucket},
			budget.Limit{Kind: budget.KindBucket, Amount: tokensPerMinute, Burst: tokensPerMinute / 2}},
		{"each minute", "openai", chat, provider.Limit{Window: provider.Fixed, CapAhead: true},
			budget.Limit{Kind: budget.KindWindow, Amount: tokensPerMinute * 98 / 100,
				Align: budget.AlignMinute}},
		{"any minute", "openai", chat, provider.Limit{Window: provider.Rolling, CapAhead: true},
			budget.Limit{Kind: budget.KindSliding, Amount: tokensPerMinute * 99 / 100}},
	} {
		t.Run(of.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				of.provider.Tokens = tokensPerMinute
				if of.budget.Metric = "tokens"; of.budget.Align == "" {
					of.budget.Per = time.Minute
				}
				p := provider.New(provider.Config{Answer: answerAsRecorded,
					Limits: map[string]provider.Limit{"": of.provider}})
				doors := openTen(t, of.api, p,
					budget.Budget{Name: "llm", Limits: []budget.Limit{of.budget}})
				before, after := play(t, doors, of.path, p)
				used := float64(after.Tokens-before.Tokens) / (measured * tokensPerMinute)
				t.Logf("%d calls, of which the provider refused %d; %.1f %% of its limit was used",
					after.Calls, after.Refused, 100*used)
				if after.Refused > 0 || used < 0.95 {
					t.Error("want no refusal, and 95 %")
				}
			})
		})
	}
}

const chat = "/v1/chat/completions"

// openTen opens ten gateways before a provider, each with a client of its own.
func openTen(
	t *testing.T, api string, p *provider.Server, b budget.Budget,
) (doors [10]http.RoundTripper) {
	t.Helper()
	coordinator := clienttest.NewCoordinator(b)
	t.Cleanup(coordinator.Close)
	base := provider.Pipe(t, p)
	for i := range doors {
		config := gateway.DefaultConfig()
		config.Upstream, config.Base = &url.URL{Scheme: "http", Host: "provider"}, base
		var err error
		if config.Provider, err = dialect.Named(api); err != nil {
			t.Fatal(err)
		}
		config.Client = coordinator.Client()
		if config.Limiter, err = config.Client.Limiter(t.Context(), b.Name); err != nil {
			t.Fatal(err)
		}
		g, err := gateway.New(config)
		if err != nil {
			t.Fatal(err)
		}
		doors[i] = provider.Pipe(t, g)
	}
	return doors
}

// play sends calls as they were recorded, and returns what the provider had seen at the beginning
// and at the end of the minutes that count.
func play(
	t *testing.T, doors [10]http.RoundTripper, path string, p *provider.Server,
) (before, after provider.Report) {
	t.Helper()
	var calls sync.WaitGroup
	defer calls.Wait()
	recorded := demo.Drawn(rand.New(rand.NewPCG(1, 2)))
	began, last := time.Now(), time.Duration(0)
	until := func(d time.Duration) time.Duration { return d - time.Since(began) }
	for i := 0; ; i++ {
		next := recorded.Next()
		pause := min(next.At-last, longestPause)
		last = next.At
		if left := until(time.Minute); 0 < left && left <= pause {
			// The provider's minute has not ended.
			time.Sleep(left - 1) //nolint:forbidigo // in a synctest bubble
			before = p.Report()
		}
		if left := until((1 + measured) * time.Minute); left <= pause {
			time.Sleep(left - 1) //nolint:forbidigo // in a synctest bubble
			return before, p.Report()
		}
		time.Sleep(pause) //nolint:forbidigo // in a synctest bubble
		calls.Go(func() { send(t, doors[i%len(doors)], path, next) })
	}
}

// outputHeader says how many tokens the provider makes.
const outputHeader = "Output"

// send sends a call of which a gateway may say that its turn did not come.
func send(t *testing.T, door http.RoundTripper, path string, recorded demo.Request) {
	t.Helper()
	body := fmt.Sprintf(`{"model":"m","stream":true,"max_tokens":1024,"messages":[{"role":"user",`+
		`"content":%q}]}`, strings.Repeat("word", int(recorded.In)))
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://gateway"+path,
		strings.NewReader(body))
	if err != nil {
		t.Error(err)
		return
	}
	r.Header.Set(outputHeader, strconv.FormatInt(recorded.Out, 10))
	resp, err := door.RoundTrip(r)
	if err != nil {
		t.Error(err)
		return
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Error(err)
	}
}

// answerAsRecorded makes as many tokens as were recorded, 50 a second.
func answerAsRecorded(r provider.Request) provider.Answer {
	n, _ := strconv.ParseInt(r.Header.Get(outputHeader), 10, 64)
	return provider.Answer{Output: n, Before: func(_ context.Context, event int) {
		if event == 0 {
			pause := time.Duration(n) * 20 * time.Millisecond
			time.Sleep(pause) //nolint:forbidigo // in a synctest bubble
		}
	}}
}
