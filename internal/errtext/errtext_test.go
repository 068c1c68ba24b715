package errtext

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestReword(t *testing.T) {
	fill := func(amount, burst budget.Credits) string {
		return budget.Limit{Amount: amount, Per: time.Minute, Burst: burst}.FillError().Error()
	}
	for _, tt := range []struct{ message, want string }{
		{fill(6000, 10), "burst must be at least 16 at 6000 per 1m, but is 10"},
		// 400 days of refill, less the margin for clock drift.
		{fill(1, 900000), "burst must be at most 573134 at 1 per 1m, but is 900000"},
		{`n1: rpc error: code = Unavailable desc = connection error: desc = "transport: Error while ` +
			`dialing: dial tcp: connection refused"`, "n1: dial tcp: connection refused"},
		{"key: is empty, and the budget has keys", "key: is empty, and the budget has keys: pass a key"},
		{reusedID, "the id belongs to a different reservation; use a new id"},
		{"ttl: is 25h0m0s, must be in 1s..24h0m0s", "ttl: is 1d1h, must be in 1s..1d"},
		{fill(0, 1), "burst: 1 is not allowed; use what 0 per 1m refill in 160ms..400d"},
		{`key: is "1h0m0s", must be in a..z`, ""},
	} {
		if got, want := Reword(tt.message), cmp.Or(tt.want, tt.message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestReusedIDIsTheStateMachinesText(t *testing.T) {
	script, err := os.ReadFile("../../fsm/testdata/reserve.txt")
	if err != nil || !strings.Contains(string(script), "("+reusedID+")") {
		t.Errorf("the reservation script does not return %q: %v", reusedID, err)
	}
}
