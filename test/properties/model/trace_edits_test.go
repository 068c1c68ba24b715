package model

import (
	"strings"
	"testing"
)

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

// A paced token bucket replaced a limit with a debt, and the limiter capped the debt at the burst.
// The trace has only the bucket's larger capacity, so the checker took the debt for forgotten.
func TestTraceOfDebtCappedAtAPacedBurst(t *testing.T) {
	s := must(parse("put\nDebit repeat=8\nput kind=bucket amount=1000000000 burst=2"))
	if r := playWithSuffixes(t, s, 10); r.Property != "" {
		t.Error(r.Message)
	}
}

// A limiter returns its burst reserve under a lowered burst. The nodes and the trace checker must
// agree on what the raised bucket grants and denies.
func TestTraceOfReturnUnderALoweredBurst(t *testing.T) {
	for _, spend := range []string{"Decide", "Decide repeat=8"} {
		for _, pause := range []string{"", "sleep time=10s\n"} {
			s := must(parse("put kind=bucket amount=20\n" + spend + "\n" + pause +
				"put kind=bucket\nput kind=bucket amount=20\n" + strings.Repeat("Decide repeat=8\n", 3)))
			if r := playTraced(t, s); r.Property != "" {
				t.Errorf("%s, %q: %s", spend, pause, r.Message)
			}
		}
	}
}

// A calendar leap waits for the outstanding leases, and follows at once when the clients close or
// confirm their decisions.
func TestTraceOfImmediateCalendarLeap(t *testing.T) {
	for _, text := range []string{
		"put kind=daily\nDecide\nskew",
		"put kind=daily mode=strict\nDecide\nskew\nDecide",
	} {
		if r := playWithSuffixes(t, must(parse(text)), 10); r.Property != "" {
			t.Errorf("%q: %s", text, r.Message)
		}
	}
}
