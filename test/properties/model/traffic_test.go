package model

import "testing"

// wantFewRequests plays a script, and checks how many requests the limiters of process 1 have sent.
func wantFewRequests(t *testing.T, text string) {
	calls := 0
	count := operation{name: "count", run: func(w *world, _ step) {
		for _, h := range w.processes["1"].limiters {
			calls += int(h.only.Status().Counters.Calls)
		}
	}}
	s := append(must(parse(text)), step{op: &count})
	if r := play(t, s); r.Property != "" || calls == 0 || calls > 20 {
		t.Errorf("the limiter sent %d requests, want 1..20\n%s", calls, r.Transcript)
	}
}

// An override left a bucket of 5 with 2 credits. An unused limiter leased one as a spare, the
// leader recalled it, and the limiter returned it and asked again: 11,000 requests without a pause.
func TestRecalledSpareIsNotLeasedAgain(t *testing.T) {
	wantFewRequests(t, "put burst=2\nQuota\nsleep time=11s\noverride scope=all")
}

// Parts held most of a limit that had no other usage. An idle limiter took the account for full,
// and leased and returned its burst reserve once per millisecond.
func TestBurstReserveBesideParts(t *testing.T) {
	for _, kind := range []string{"bucket", "sliding"} {
		wantFewRequests(t, "put kind="+kind+" amount=8 survive=1m percent=80\n"+
			"Decide client=2 repeat=8\ntraffic client=2 time=11s\nsleep time=11s\nQuota\nsleep time=3s")
	}
}
