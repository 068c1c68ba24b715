package dialect

import "testing"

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

// TestNoResponseCostsATypicalOne: each dropped connection was charged the whole output cap.
func TestNoResponseCostsATypicalOne(t *testing.T) {
	for _, streams := range []bool{false, true} {
		e := Estimate{Usage: usage(10, 0, 0, 128_000), Typical: 300, streams: streams}
		if got := provider(t, "openai").Billed(e, Result{}); got.Input != 10 || got.Output != 300 {
			t.Errorf("streams %t: got %+v, want 10 and 300 tokens", streams, got)
		}
	}
}
