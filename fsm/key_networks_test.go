package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
)

// The plan and the overrides of a network used to be stored, and to apply to no account.
func TestAmountsOfANetworkApplyToItsMembers(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(version9), putWithPro(100, hourly(10)),
		assignKeys("pro", "10.1.0.0/16", "10.2.0.7", "2001:db8::/32"), overrideKey("10.0.0.0/8", 5),
		overrideKey("10.1.1.0/24", 7), overrideKey("10.1.1.9", 9), overrideKey("::/0", 3))
	checkAmounts(t, r.a, 0, "10.0.0.1=10 10.1.0.1=10 10.1.1.1=10 10.1.1.9=9 2001:db8::/64=10")
	r.mustApply(t, 0, upgradeTo(version10))
	for _, s := range []*State{r.a, restored(t, r.a, nil)} {
		checkAmounts(t, s, 0, "10.0.0.1=5 10.1.0.1=100 %2:10.1.0.1=100 10.1.1.1=7 10.1.1.9=9 "+
			"10.2.0.7=100 11.0.0.1=10 2001:db8::/64=100 2001:db9::/64=3")
	}
	for _, key := range []string{"10.1.0.1", "10.1.0.2"} {
		if got := drain(t, r, key, 0, 0); got != 100 {
			t.Errorf("%s: got %d, want its own 100", key, got)
		}
	}
	r.mustApply(t, 0, assignKeys("", "10.1.0.0/16"))
	checkAmounts(t, r.a, 0, "10.1.0.1=5")
}

// The bucket of a member refills at its old rate until the network's amount starts or ends.
func TestAmountOfANetworkResizesItsBuckets(t *testing.T) {
	const member = "%2:192.0.2.1"
	timed := overrideKey("192.0.2.0/24", 600)
	timed.SetLimit.For = 10 * time.Second
	for _, from := range []Version{version9, version10} {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(from), putWithPro(600, perMinuteBucket(60)))
		drain(t, r, member, 0, 0)
		drain(t, r, "192.0.3.1", 0, 0)
		r.mustApply(t, sec(20), timed, upgradeTo(version10))
		if got := drain(t, r, member, sec(20), 0); got < 550 || got > 560 {
			t.Errorf("version %d: got %d, want the 540 added tokens and at most 20 refilled", from, got)
		}
		if got := drain(t, r, "192.0.3.1", sec(20), 0); got > 20 {
			t.Errorf("version %d: an address outside got %d, want at most 20", from, got)
		}
		r.mustApply(t, sec(30), upgradeTo(version10))
		checkAmounts(t, r.a, sec(30), member+"=60")
	}
}

// One entry ends the overrides of many networks, while others last. Each member has refilled at
// its network's rate, which is ten times that of the budget.
func TestOverridesOfNetworksExpireTogether(t *testing.T) {
	const networks = 12
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(version10), putWithPro(600, perMinuteBucket(60)))
	for i := range networks {
		timed := overrideKey(fmt.Sprintf("10.%d.0.0/%d", i, 16+i), 600)
		timed.SetLimit.For = [...]time.Duration{time.Hour, 20 * time.Second, 19 * time.Second}[i%3]
		r.mustApply(t, 0, timed)
		drain(t, r, fmt.Sprintf("10.%d.0.1", i), 0, 0)
	}
	for i := range networks {
		got := drain(t, r, fmt.Sprintf("10.%d.0.1", i), sec(20), 0)
		if expired := i%3 > 0; expired && got != 60 || !expired && got < 150 {
			t.Errorf("network %d: got %d, want 60 after its expiry, and otherwise at least 150", i, got)
		}
	}
}

// A network's override of 0 used to spare members with a plan or an override.
func TestZeroOfANetworkOutranksItsMembers(t *testing.T) {
	block := overrideKey("10.0.0.9/8", 0)
	block.SetLimit.For = time.Minute
	amounts := func(n ...any) string {
		return fmt.Sprintf("10.0.0.1=%d %%2:10.0.0.2=%d 10.1.0.1=%d 10.2.0.1=%d 11.0.0.1=10", n...)
	}
	for _, limit := range []budget.Limit{hourly(10), perMinuteBucket(10)} {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(version9), putWithPro(100, limit), assignKeys("pro", "10.0.0.1"),
			overrideKey("10.0.0.2", 7), overrideKey("10.1.0.0/16", 8), overrideKey("10.0.0.0/8", 9), block)
		checkAmounts(t, r.a, 0, amounts(100, 7, 10, 10))
		r.mustApply(t, 0, upgradeTo(version10))
		for _, s := range []*State{r.a, restored(t, r.a, nil)} {
			checkAmounts(t, s, 0, amounts(0, 0, 0, 0))
		}
		opened := r.at(t, 0, sessionOn("b", "10.0.0.2"))[0]
		got := r.at(t, 0, ask(opened.Session, 1, opened.Revision, 1))[0]
		if got.Code != CodeDenied || got.Denial.RetryAfter != time.Minute {
			t.Errorf("%s: got %s, want a denial for 1m", limit.Kind, show(got))
		}
		r.mustApply(t, sec(60), upgradeTo(version10))
		checkAmounts(t, r.a, sec(60), amounts(100, 7, 8, 9))
	}
}

// A block of all keys used to spare those with overrides.
func TestBlockOfAllKeysOutranksOverrides(t *testing.T) {
	block := overrideKey("", 0)
	block.SetLimit.For = time.Minute
	for _, kind := range append(slices.Clone(spendingKinds), budget.KindSlots) {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(version9),
			putWithPro(100, budget.Limit{Metric: "m", Kind: kind, Amount: 10, Per: time.Second}),
			overrideKey("own", 7), block)
		checkAmounts(t, r.a, 0, "none=0 own=7")
		r.mustApply(t, 0, upgradeTo(version10))
		checkAmounts(t, restored(t, r.a, nil), 0, "none=0 own=0")
		opened := r.at(t, 0, sessionOn("b", "own"))[0]
		got := r.at(t, 0, ask(opened.Session, 1, opened.Revision, 1))[0]
		if got.Code != CodeDenied || got.Denial.RetryAfter != time.Minute {
			t.Errorf("%s: got %s, want a denial for 1m", kind, show(got))
		}
		checkAmounts(t, r.a, sec(60), "none=10 own=7")
	}
}

func TestUpgradeToVersion10RevisesBudgetsWhoseAmountsChange(t *testing.T) {
	for _, tt := range []struct {
		setting Command
		want    Code
	}{
		{overrideKey("", 0), CodeChanged}, {assignKeys("pro", "192.0.2.0/24"), CodeChanged},
		{blockWholeKey("198.51.100.0/24", 0), CodeDone},
	} {
		s := newState(upgradeTo(version9), putWithPro(100, hourly(10)),
			overrideKey("192.0.2.1", 7), tt.setting)
		opened := s.applyAt(0, sessionOn("b", "192.0.2.1"))[0]
		got := s.applyAt(0, upgradeTo(version10), ask(opened.Session, 1, opened.Revision, 1))[1]
		if got.Code != tt.want {
			t.Errorf("%+v: got %s, want %s", tt.setting, show(got), tt.want)
		}
	}
}

// A blocked key could reserve 0, and then settle any amount.
func TestBlockedKeyCannotReserveZero(t *testing.T) {
	for version, blocked := range map[Version]Code{version9: CodeDone, version10: CodeDenied} {
		r, other := openReplicas(t), hourly(10)
		other.Metric = "other"
		r.mustApply(t, 0, upgradeTo(version), keyed(put("b", hourly(10), other)),
			blockWholeKey("blocked", 0), overrideKey("partly", 0))
		drain(t, r, "exhausted", 0, 0)
		for i, key := range []string{"blocked", "partly", "exhausted"} {
			c, want := reserveOf(byte(i+1), "b", 0), CodeDone
			if c.Reserve.Whom.Key = key; key == "blocked" {
				want = blocked
			}
			if got := r.at(t, 0, c)[0]; got.Code != want {
				t.Errorf("version %d, %s: got %s, want %s", version, key, show(got), want)
			}
		}
	}
}

// A change of a network used to rewrite the bucket of each member, which paused all budgets.
func TestChangeOfANetworkWritesNoAccount(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(version10), putWithPro(600, perMinuteBucket(60)))
	drain(t, r, "10.0.0.1", 0, 0)
	r.mustApply(t, sec(40), assignKeys("pro", "10.0.0.0/8"))
	rows := field[accounttable.Table](r.a.budgets["b"].states[0], "table", "Table")
	stored := func() budget.Credits { return rows.Read(0, new(accounttable.Row)).Limit.Amount }
	before := stored()
	if r.at(t, sec(41)); before != 60 || stored() != 600 {
		t.Errorf("the account has the amount %d, and %d after the sweep, want 60 and 600",
			before, stored())
	}
}

func TestChangesOfNetworksTakeNoMemory(t *testing.T) {
	s := newState(upgradeTo(version10), putWithPro(600, perMinuteBucket(60)))
	s.keys.SetMaxKeys(20)
	for i := range 100 {
		res := s.applyAt(sec(1), assignKeys([]string{"pro", ""}[i%2], "10.0.0.0/8"))[0]
		if res.Code != CodeDone || s.AccountBytes() != 0 {
			t.Fatalf("change %d: got %s and %d bytes, want none", i, res.Code, s.AccountBytes())
		}
	}
}

// The merged rates of a network or a plan used to count as the usage of keys without an account.
func TestManyChangesLeaveAnUnusedBucketFull(t *testing.T) {
	for name, change := range map[string]func(budget.Credits) Command{
		"network": func(n budget.Credits) Command { return overrideKey("10.0.0.0/8", n) },
		"plan":    func(n budget.Credits) Command { return putWithPro(n, perMinuteBucket(60)) },
	} {
		r, check := tracedReplicas(t, version10)
		r.mustApply(t, 0, putWithPro(600, perMinuteBucket(60)), assignKeys("pro", "10.0.0.0/8"))
		now := sec(1)
		for i := range 20 {
			now = now.Add(100 * time.Millisecond)
			r.mustApply(t, now, change([]budget.Credits{60, 600}[i%2]))
		}
		if got := drain(t, r, "10.0.0.1", now+1, 0); got != 600 {
			t.Errorf("%s: got %d credits, want 600", name, got)
		}
		if err := check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
