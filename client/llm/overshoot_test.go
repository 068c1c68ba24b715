package llm_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/test/tier"
)

// workload is traffic that saturates one limit of tokens per minute. Each request has 500 input
// tokens, and the provider generates 50 output tokens per second.
type workload struct {
	name     string
	provider string
	cap      int64 // 0: none
	// Responses have before output tokens during the first minute, and after from then on.
	before, after int64
	// idle means that each process sends only warmUp requests until the last minute.
	idle bool
}

var (
	coldStart    = workload{"cold start", "openai", 0, 4000, 4000, false}
	outputsJump  = workload{"outputs jump", "openai", 0, 300, 4000, false}
	jumpInBurst  = workload{"jump in burst", "openai", 0, 300, 4000, true}
	looseCap     = workload{"loose cap", "openai", 4096, 300, 300, false}
	uncountedCap = workload{"uncounted cap", "anthropic", 64_000, 300, 4000, false}
)

const (
	workloadLimit, workloadInput = 100_000, 500
	warmUp                       = 8
	workloadCallers              = 100
	workloadLength               = 3 * time.Minute
)

// recordingProvider is a provider without limits that records when it was asked for what.
type recordingProvider struct {
	workload
	start time.Time

	mu     sync.Mutex
	random *rand.Rand
	at     []time.Duration
	tokens []int64
}

func (p *recordingProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	var body struct {
		Added int64 `json:"max_completion_tokens"`
	}
	defer r.Body.Close()
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	at, output := time.Since(p.start), p.before
	if at >= workloadLength {
		return nil, context.DeadlineExceeded // admitted by the refunds of cancelled requests
	}
	if at >= time.Minute {
		output = p.after
	}
	if body.Added > 0 {
		output = min(output, body.Added)
	}
	p.mu.Lock()
	p.at, p.tokens = append(p.at, at), append(p.tokens, workloadInput+output)
	perToken := 15*time.Millisecond + time.Duration(p.random.Int64N(int64(10*time.Millisecond)))
	p.mu.Unlock()
	select {
	case <-time.After(time.Duration(output) * perToken):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	usage := fmt.Sprintf(`{"usage":{"input_tokens":%d,"output_tokens":%d}}`, workloadInput, output)
	return &http.Response{
		StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(usage)),
	}, nil
}

// percentages returns the usage after the first minute, and that of the busiest 60 seconds, as
// percentages of the limit. Usage counts at the time of its request.
func (p *recordingProvider) percentages() (utilisation, peak int64) {
	var window, measured int64
	first := 0
	for i, at := range p.at {
		for window += p.tokens[i]; p.at[first] <= at-time.Minute; first++ {
			window -= p.tokens[first]
		}
		if peak = max(peak, window); at >= time.Minute {
			measured += p.tokens[i]
		}
	}
	return measured * 100 / (workloadLimit * int64(workloadLength/time.Minute-1)),
		peak * 100 / workloadLimit
}

// run sends the workload through a fleet of transports. It must be called in a bubble.
func (l workload) run(t *testing.T, mode llm.Overshoot, processes int) (utilisation, peak int64) {
	p := &recordingProvider{workload: l, start: time.Now(), random: rand.New(rand.NewPCG(1, 2))}
	w := &world{t: t, fleet: fake.New(t, 1), base: p}
	w.fleet.Put("llm", budget.Limit{
		Metric: "tokens", Kind: budget.KindSliding, Amount: workloadLimit, Per: time.Minute,
	})
	body := `{"model":"m","messages":[{"content":"` + strings.Repeat("the ", workloadInput-2) + `"}]}`
	if l.cap > 0 {
		body = fmt.Sprintf(`{"max_tokens":%d,%s`, l.cap, body[1:])
	}
	ctx, cancel := context.WithTimeout(t.Context(), workloadLength)
	defer cancel()
	var callers sync.WaitGroup
	for range processes {
		process := w.process(of(t, l.provider), inMode(mode))
		for caller := range workloadCallers / processes {
			callers.Go(func() {
				for sent := 0; ctx.Err() == nil; sent++ {
					if l.idle && (caller > 0 || sent == warmUp) {
						burst := p.start.Add(workloadLength - time.Minute)
						time.Sleep(time.Until(burst)) //nolint:forbidigo // in a synctest bubble
					}
					resp, err := process.post(ctx, chat, body)
					if err != nil {
						return
					}
					_, _ = io.Copy(io.Discard, resp.Body)
					_ = resp.Body.Close()
				}
			})
		}
	}
	callers.Wait()
	return p.percentages()
}

func inMode(mode llm.Overshoot) func(*llm.Transport) {
	return func(tr *llm.Transport) { tr.Overshoot = mode }
}

// TestOvershootModes checks the bounds in docs/reference/llm-charges.md. Without a margin, a
// cold start reached 292 % of the limit, and a jump in output length 454 %.
func TestOvershootModes(t *testing.T) {
	tier.Long(t)
	for _, tt := range []struct {
		mode                llm.Overshoot
		workload            workload
		processes           int
		leastUsed, mostPeak int64
	}{
		{llm.OvershootBounded, coldStart, 1, 30, 125},
		{llm.OvershootBounded, coldStart, 5, 30, 125},
		{llm.OvershootBounded, outputsJump, 5, 30, 200},
		{llm.OvershootBounded, jumpInBurst, 2, 30, 200},
		{llm.OvershootBounded, uncountedCap, 1, 30, 200},
		{llm.OvershootHard, outputsJump, 2, 30, 100},
		{llm.OvershootOptimistic, looseCap, 1, 90, 101},
	} {
		t.Run(fmt.Sprint(tt.mode, "/", tt.workload.name, "/", tt.processes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				used, peak := tt.workload.run(t, tt.mode, tt.processes)
				t.Logf("utilisation %d %%, busiest minute %d %%", used, peak)
				if used < tt.leastUsed || peak > tt.mostPeak {
					t.Errorf("want at least %d %% and at most %d %%", tt.leastUsed, tt.mostPeak)
				}
			})
		})
	}
}

func TestParseOvershoot(t *testing.T) {
	for _, want := range everyMode {
		if got, err := llm.ParseOvershoot(want.String()); got != want || err != nil {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
	_, err := llm.ParseOvershoot("soft")
	if err == nil || !strings.Contains(err.Error(), `"soft", must be one of: bounded, hard`) {
		t.Errorf("got %v, want an error with the value and the modes", err)
	}
}

var everyMode = []llm.Overshoot{llm.OvershootBounded, llm.OvershootHard, llm.OvershootOptimistic}
