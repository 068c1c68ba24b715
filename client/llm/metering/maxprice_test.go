package metering

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/client/llm/prices"
)

func TestMoneyRequest(t *testing.T) {
	table, err := prices.Parse("prices.yaml", []byte(`prices:
  - {model: gpt-5, input: 1, output: 10, context_window: 400000, max_output: 16000,
     long_context: {above: 200000, input: 2, output: 10}, tiers: {priority: {multiplier: 2}}}
  - {model: gpt-dear, input: 10, output: 100, context_window: 10000, max_output: 10000}
  - {model: other, input: 100, output: 1000}`))
	if err != nil {
		t.Fatal(err)
	}
	text := `"input":"` + strings.Repeat("the ", 10_000) + `"`
	const standard = `"service_tier":"default",`
	for _, tt := range []struct {
		mode          Overshoot
		fields        string
		amount, least int64 // in thousands
	}{
		{OvershootBounded, standard + `"max_output_tokens":1000,` + text, 50, 12},
		{OvershootBounded, `"max_output_tokens":1000,` + text, 100, 12}, // the tier is not known yet
		{OvershootHard, standard + `"max_output_tokens":1000,` + text, 50, 42},
		{OvershootOptimistic, `"max_output_tokens":9000,` + text, 20, 12},
		{OvershootBounded, standard + `"input":"a"`, 160, 2},
		{OvershootBounded, standard + `"max_output_tokens":90000`, 900, 2},
		{OvershootBounded, standard + `"max_output_tokens":1000,"previous_response_id":"r"`, 810, 2},
		{OvershootHard, standard + `"max_output_tokens":1000,"previous_response_id":"r"`, 810, 802},
		{OvershootBounded, standard + `"max_output_tokens":1000,"novel":1`, 960, 2},
		{OvershootHard, standard + `"max_output_tokens":1000,"novel":1`, 960, 960},
		// A fallback is billed in addition, with its own limits and cap.
		{OvershootBounded, standard + `"fallbacks":[{"model":"gpt-dear"}]`, 960 + 1100, 2},
		{OvershootBounded, standard + `"fallbacks":"default"`, 960 + 1100, 2},
		{OvershootBounded, standard + `"fallbacks":[{"model":"gpt-dear","max_tokens":20000}]`,
			960 + 2100, 2}, // that cap once raised the output of the first model too
	} {
		m := priceMeter(t, "responses", `{"model":"gpt-5",`+tt.fields+`}`)
		m.call.Prices, m.call.Overshoot = table, tt.mode
		q, err := m.moneyRequest()
		if err != nil || q.Amount/1000 != tt.amount || q.Least/1000 != tt.least {
			t.Errorf("mode %d, %.70s: got %+v, %v", tt.mode, tt.fields, q, err)
		}
	}
}
