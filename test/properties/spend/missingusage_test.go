package spend

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestMissingUsageTolerance establishes the tolerance in the manual. If a model's output rates are
// within 25 % of their mean, a stream that is cancelled during hidden reasoning is reported at 75 %
// to 150 % of its bill. That leaves room for an observed mean that is 5 % too low or 10 % too high.
func TestMissingUsageTolerance(t *testing.T) {
	const leastRatio, mostRatio = 0.75, 1.5
	for _, tt := range []struct {
		api      *api
		meanRate int64   // in tokens per second
		seen     []int64 // the rates of complete responses, in percent of the mean
	}{
		{anthropic, 40, []int64{75, 125, 90, 110}},
		{chat, 300, []int64{125, 125, 110, 80}},    // 10 % too fast
		{responses, 60, []int64{75, 80, 100, 125}}, // 5 % too slow
		{gemini, 200, []int64{100}},
		{reasoningModel, coldRate, nil},
	} {
		t.Run(tt.api.model, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPlatform(t, options{Nodes: 1, Budget: 500_000_000})
				p.gateways[1].Load().kill() // idle gateways would only take CPU time
				p.gateways[2].Load().kill()
				stream := func(ratePercent int64, fault string) request {
					const seconds = 20
					q := request{team: steady, api: tt.api, stream: true, hiddenReasoning: true, fault: fault,
						cap: 32_000, output: tt.meanRate * seconds * ratePercent / 100,
						duration: seconds * time.Second}
					q.setPrompt(text{quoted: `"Prove that there are infinitely many primes."`, tokens: 17})
					return q
				}
				var warmUp sync.WaitGroup
				for _, percent := range tt.seen {
					warmUp.Go(func() { p.expect(stream(percent, ""), http.StatusOK) })
				}
				warmUp.Wait()
				var ratios []float64
				for _, percent := range []int64{75, 100, 125} {
					ratios = append(ratios, p.estimateRatio(stream(percent, leaveEarly)))
				}
				t.Logf("streams of 75 %%, 100 %% and 125 %% of the mean rate: %.2f times the bill", ratios)
				if slices.Min(ratios) < leastRatio || slices.Max(ratios) > mostRatio {
					t.Errorf("got %.2f times the bill, want %v to %v", ratios, leastRatio, mostRatio)
				}
			})
		})
	}
}

// estimateRatio sends a request, and returns its estimated spend divided by its bill.
func (p *platform) estimateRatio(q request) float64 {
	a := accountAt(q.team, time.Now())
	totals := func() (estimated, billed int64) {
		p.pause(time.Second)
		s, err := p.readUsage()
		p.must(err)
		return s.usage[a].estimated, p.billedTo(a)
	}
	estimatedBefore, billedBefore := totals()
	p.send(0, q)
	estimated, billed := totals()
	return float64(estimated-estimatedBefore) / float64(billed-billedBefore)
}
