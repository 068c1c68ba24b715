package demo

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestPhaseLines(t *testing.T) {
	requests := Requests{Offered: 10_000, Denied: 20}
	local, remote := Decisions{9900, 2e-6, 15e-6}, Decisions{100, 0.003, 1.2}
	phases := []Phase{
		{Requests: requests, Local: local, Remote: remote, Load: 0.8, RPCs: 200},
		{Requests: requests, Local: local, Remote: remote, Load: 3, RPCs: 400, Steps: []Step{
			{Limiters: 5, Limit: 10_000, Admitted: 9999, PerProcess: 5000},
			{Limiters: 200, Limit: 10_000, Admitted: 10_000, PerProcess: 90_000},
		}},
		{Requests: requests, Local: local, Remote: remote, Load: 0.8, RPCs: 3000},
	}
	failover := &FailoverReport{Killed: "n2", PauseSec: 0.8, AdmittedLocally: 1200,
		InPause: Requests{Offered: 2300, Admitted: 2290, Denied: 10}}
	want := `
1. Local: 5 limiters at 80 % of the token limit
   99.0 % of decisions needed no round trip: median 2.0 µs, p99 15.0 µs
    1.0 % waited for the cluster:            median 3.0 ms, p99 1.2 s
   10,000 requests, 80 % load: 20 denied, 0 failed, 0.02 RPCs/decision

2. Bounded: 300 % load while the fleet grows from 5 to 200 limiters
             tokens admitted, as a share of the limit
   limiters  with leased         with 1/5 of the limit in each process
          5   99.9 % ████████     50.0 % ████
        200  100.0 % ████████    900.0 % ████████░░░░░░░░░░░░░░░░░░░░░░
   10,000 requests, 300 % load: 20 denied, 0 failed, 0.04 RPCs/decision

3. Failover: the leader is killed, with 200 limiters at 80 % load
   A new leader granted leases 800.0 ms after n2 was killed.
   2,300 requests in that pause: 1,200 admitted at once, 1,090 after a wait
   (the rest: 10 denied, 0 failed)
   10,000 requests, 80 % load: 20 denied, 0 failed, 0.30 RPCs/decision
   A failover can cause denials: the current window is extended by the pause,
   but its limit stays the same.`
	lines := phaseLines(DefaultConfig().plan(), phases, failover, false)
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, line := range lines {
		if n := utf8.RuneCountInString(line); n >= 80 {
			t.Errorf("%d columns: %s", n, line)
		}
	}
}

func TestScreen(t *testing.T) {
	for terminal, want := range map[bool]string{
		false: "a\nb\n",
		true:  "\r\x1b[Ka\n\rstatus\x1b[K\r\x1b[Kb\n",
	} {
		var out strings.Builder
		s := screen{out: &out, terminal: terminal}
		s.print([]string{"a"})
		s.setStatus("status")
		s.print([]string{"a", "b"})
		if got := out.String(); got != want {
			t.Errorf("terminal %t: got %q, want %q", terminal, got, want)
		}
	}
}

func TestGrouped(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0", 7: "7", 999: "999", 1000: "1,000", 1234567: "1,234,567", -100: "-100",
		-123456: "-123,456",
	} {
		if got := Grouped(n); got != want {
			t.Errorf("Grouped(%d): got %s, want %s", n, got, want)
		}
	}
}
