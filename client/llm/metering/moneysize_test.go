package metering

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/client/llm/prices"
)

func TestMoneyRequest(t *testing.T) {
	table, err := prices.Parse("prices.yaml", []byte(`prices:
  - {model: gpt-5, input: 1, output: 10, context_window: 400000, max_output: 16000,
     long_context: {above: 200000, input: 2, output: 10}, tiers: {priority: {multiplier: 2}}}`))
	if err != nil {
		t.Fatal(err)
	}
	text := `"input":"` + strings.Repeat("the ", 100_000) + `"`
	for _, tt := range []struct {
		mode          Overshoot
		fields        string
		amount, least int64 // in thousands
	}{
		{OvershootBounded, `"service_tier":"default","max_output_tokens":1000,` + text, 125, 117},
		{OvershootBounded, `"max_output_tokens":1000,` + text, 220, 117}, // the tier is not known yet
		{OvershootHard, `"service_tier":"default","max_output_tokens":1000,` + text, 810, 117},
		{OvershootBounded, `"service_tier":"default","max_output_tokens":1,"input":"` +
			strings.Repeat("the ", 390_000) + `"`, 897, 897}, // a header can enlarge the window
		{OvershootOptimistic, `"max_output_tokens":9000,` + text, 110, 102},
		{OvershootBounded, `"service_tier":"default"`, 160, 2},
		{OvershootBounded, `"service_tier":"default","max_output_tokens":90000`, 900, 2},
		{OvershootBounded, `"max_output_tokens":1000,"previous_response_id":"r"`, 810, 2},
		{OvershootHard, `"max_output_tokens":1000,"previous_response_id":"r"`, 810, 5},
	} {
		m := priceMeter(t, "responses", `{"model":"gpt-5",`+tt.fields+`}`)
		m.call.Prices, m.call.Overshoot = table, tt.mode
		q, err := m.moneyRequest()
		if err != nil || q.Amount/1000 != tt.amount || q.Least/1000 != tt.least {
			t.Errorf("mode %d, %.70s: got %+v, %v", tt.mode, tt.fields, q, err)
		}
	}
}
