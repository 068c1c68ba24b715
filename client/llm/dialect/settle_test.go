package dialect

import (
	"testing"
	"time"
)

func TestEstimated(t *testing.T) {
	used := Usage{Input: 10, Output: 1}
	for name, c := range map[string]struct {
		result Result
		want   bool
	}{
		"complete":      {Result{Status: 200, Usage: used, Reported: true, Complete: true}, false},
		"error status":  {Result{Status: 500}, false},
		"error event":   {Result{Status: 200, Failed: true}, false},
		"early error":   {Result{Status: 200, Usage: used, Reported: true, Failed: true}, false},
		"late error":    {Result{Status: 200, TextBytes: 40, Failed: true}, true},
		"abandoned":     {Result{Status: 200, Usage: used, Reported: true}, true},
		"without usage": {Result{Status: 200, TextBytes: 40, Complete: true}, true},
		"no response":   {Result{}, true},
	} {
		if got := new(Provider).Estimated(Estimate{}, c.result); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestMissingOutputCostsTheElapsedTime(t *testing.T) {
	p := provider(t, "openai")
	request := read(t, p, responses, `{"model":"m","max_output_tokens":25000,"stream":true}`)
	var cold, warm Estimator
	// 500 tokens a second. The shortest response, whose time is latency, made that far less.
	for _, output := range []int64{1000, 9000, 5} {
		result := reporting("r", 20, output)
		result.Elapsed = 10 * time.Second
		warm.Learn("f", request, result)
	}
	for name, tt := range map[string]struct {
		estimator *Estimator
		result    Result
		want      int64
	}{
		"hidden reasoning":  {&warm, Result{Status: 200, Elapsed: 8 * time.Second}, 4000},
		"faster text":       {&warm, Result{Status: 200, Elapsed: time.Second, TextBytes: 8000}, 2000},
		"beyond the cap":    {&warm, Result{Status: 200, Elapsed: time.Hour}, 25_000},
		"failure at once":   {&warm, Result{Elapsed: 4 * time.Millisecond}, 2},
		"error status":      {&warm, Result{Status: 500, Elapsed: time.Minute}, 0},
		"no observed rate":  {&cold, Result{Status: 200, Elapsed: time.Minute}, 6000},
		"usage never comes": {&cold, Result{Elapsed: time.Minute, TextBytes: 40, Complete: true}, 10},
	} {
		got := p.Billed(tt.estimator.Estimate("f", request), tt.result).Output
		if got < tt.want*99/100 || got > tt.want*101/100 {
			t.Errorf("%s: got %d tokens, want %d", name, got, tt.want)
		}
	}
}

// A request that timed out cost only that time, although the provider finished it.
func TestAnAbandonedResponseThatIsNotStreamedCostsATypicalOne(t *testing.T) {
	p := provider(t, "openai")
	estimate := new(Estimator).Estimate("f", read(t, p, chat, `{"max_tokens":16000}`))
	for elapsed, want := range map[time.Duration]int64{0: 0, time.Second: 1024, time.Minute: 6000} {
		if got := p.Billed(estimate, Result{Elapsed: elapsed}).Output; got != want {
			t.Errorf("after %s: got %d tokens, want %d", elapsed, got, want)
		}
	}
}

func TestMissingUsageIsPricedAtTheFallback(t *testing.T) {
	p := provider(t, "anthropic")
	request := read(t, p, messages, `{"model":"a","fallbacks":[{"model":"b"}],"stream":true}`)
	answer := request.call.NewAnswer(200, nil)
	_, _ = answer.Write([]byte(`data: {"message":{"model":"a"}}` + "\n\n" +
		`data: {"content_block":{"type":"fallback","to":{"model":"b"}}}` + "\n\n"))
	result := answer.Result()
	result.Elapsed = time.Second
	got := p.Billed(new(Estimator).Estimate("f", request), result)
	if got.Delegated.Model != "b" || got.Delegated.Output != assumedRate {
		t.Errorf("got %+v", got)
	}
}
