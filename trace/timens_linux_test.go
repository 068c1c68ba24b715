//go:build integration

package trace

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// tellClock has the test binary print its clock and end.
const tellClock = "LEASED_TEST_TELL_CLOCK"

// TestContainersShareTheClock: a container may have a monotonic clock that is ahead of the host's.
// Its trace once counted as one on the host's clock, since both are of the same boot.
func TestContainersShareTheClock(t *testing.T) {
	if os.Getenv(tellClock) != "" {
		c := SystemClock()
		fmt.Println(c.Name, c.Now())
		os.Exit(0)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--time", "--boottime", "5000", "--fork",
		os.Args[0], "-test.run=^TestContainersShareTheClock$")
	cmd.Env = append(os.Environ(), tellClock+"=1")
	here := SystemClock()
	before := here.Now()
	out, err := cmd.Output()
	if err != nil {
		t.Skipf("no time namespace can be made here: %v", err)
	}
	var name string
	var there int64
	if _, err := fmt.Sscan(string(out), &name, &there); err != nil {
		t.Fatalf("%q: %v", out, err)
	}
	if name != here.Name || there < before || there > here.Now() {
		t.Errorf("clock %q read %s, and %q in between %s",
			here.Name, time.Duration(before), name, time.Duration(there))
	}
}
