package model

import "testing"

// A token bucket was drained, lowered by an override, and then gained tokens in the same window.
// The trace checker added those tokens to the lower burst, not to the one that was drained.
func TestTraceOfCreditAfterLoweredBurst(t *testing.T) {
	const drained = "put kind=bucket weight=2\noverride amount=8\nRecord repeat=8\noverride\n"
	for _, gain := range []string{"reset", "credit gift=30"} {
		if r := playTraced(t, must(parse(drained+gain))); r.Property != "" {
			t.Errorf("%s: %s", gain, r.Message)
		}
	}
}
