package inline

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
)

// The names per amount are those of released versions, whose counts the conversion must find.
func TestNames(t *testing.T) {
	for _, c := range []struct {
		limit             budget.Limit
		perAmount, shared string
	}{
		{budget.Limit{Amount: 5, Per: time.Minute}, "window-5-per-1m", "window-per-1m"},
		{budget.Limit{Amount: 5, Align: budget.AlignDay}, "window-5-per-day", "window-per-day"},
		{budget.Limit{Kind: budget.KindSliding, Amount: 7, Per: time.Hour},
			"sliding-7-per-1h", "sliding-per-1h"},
		{budget.Limit{Per: time.Minute}, "window-0-per-1m", ""},
		{budget.Limit{Amount: budget.MaxAmount, Per: time.Minute}, "window-9007199254740992-per-1m", ""},
		{budget.Limit{Kind: budget.KindBucket, Amount: 5, Burst: 2, Per: time.Minute},
			"bucket-5-per-1m-burst-2", ""},
	} {
		old := PerAmount("a/b", c.limit)
		if want := "a/b/" + c.perAmount + Suffix; old.Name != want || !Is(old) {
			t.Errorf("got %q, inline: %t; want %q", old.Name, Is(old), want)
		}
		shared, ok := Shared("a/b", c.limit)
		if ok != (c.shared != "") || ok && (shared.Name != "a/b/"+c.shared+Suffix || !Is(shared)) {
			t.Errorf("%s: got the shared budget %q, %t", old.Name, shared.Name, ok)
		}
		if r, found := ReplacementOf(old); found != ok || found && !r.Shared.Equal(shared) {
			t.Errorf("%s: got the replacement %+v, %t", old.Name, r, found)
		}
		if r, found := ReplacementOf(shared); found {
			t.Errorf("%s: got the replacement %+v", shared.Name, r)
		}
	}
}

// These are the keys that agents of 0.4.0 have stored.
func TestCountKey(t *testing.T) {
	fits := strings.Repeat("k", budget.MaxKeyLen-2)
	for key, want := range map[string]string{
		"ann": "ann#5", fits: fits + "#5", fits + "k": accountkey.Hash(fits+"k") + "#5",
	} {
		if got := CountKey(key, 11); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
