package model

import "testing"

// A token bucket replaced a fixed window whose direct charges had not expired. The bucket refills
// from the last instant at which a charge can be spent. The trace checker began 1 ns later, and
// rejected the grant to a caller that had waited for the first token.
func TestTraceOfBucketAfterDirectChargesOfAWindow(t *testing.T) {
	s := must(parse("put keys=plain\nDecideCost via=keyed repeat=8\n" +
		"put keys=plain kind=bucket\nWaitCost repeat=8"))
	if r := playWithSuffixes(t, s, 10); r.Property != "" {
		t.Error(r.Message)
	}
}
