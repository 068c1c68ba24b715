package parts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// tableTest is a table of a limit with a period of one second and an idle account.
type tableTest struct {
	Table
	t     *testing.T
	terms Terms
	now   budget.Instant
}

func newTableTest(t *testing.T, maxParts budget.Credits) *tableTest {
	return &tableTest{t: t, terms: Terms{Max: maxParts, Period: time.Second, TTL: time.Minute,
		Room: budget.MaxAmount, Available: budget.MaxAmount, KeepsReserved: true}}
}

// ask applies an ask, and checks the grant's size and target.
func (tt *tableTest) ask(session uint64, ask Ask, size, target budget.Credits) Outcome {
	tt.t.Helper()
	ask.Want = max(ask.Need, ask.Want)
	out := tt.Apply(session, ask, tt.terms, tt.now)
	if err := tt.Check(false); err != nil || out.Size != size || out.Target != target {
		tt.t.Fatalf("got %+v and %v, want size %d and target %d", out, err, size, target)
	}
	return out
}

func TestDivideFairly(t *testing.T) {
	type credits = []budget.Credits
	for _, c := range []struct {
		total, left   budget.Credits
		demands, want credits
	}{
		{10, 3, credits{3, 0, 4}, credits{3, 0, 4}},
		{10, 0, credits{9, 9, 9}, credits{4, 3, 3}},
		{10, 0, credits{3, 9, 4}, credits{3, 4, 3}},
		{10, 0, credits{50, 1, 90}, credits{5, 1, 4}},
		{1, 0, credits{0, 5, 5}, credits{0, 1, 0}},
	} {
		if left := divideFairly(c.total, c.demands); left != c.left || !slices.Equal(c.demands, c.want) {
			t.Errorf("got %v and %d left, want %v and %d", c.demands, left, c.want, c.left)
		}
	}
}

func TestTableMovesPartsFromWantsToNeeds(t *testing.T) {
	tt := newTableTest(t, 11)
	tt.ask(1, Ask{Need: 2, Want: 20}, 11, 11)
	tt.ask(2, Ask{Need: 8}, 0, 8)
	if tt.ask(1, Ask{Keep: 11, Need: 2, Want: 20}, 11, 3).Extended {
		t.Error("a lease above its target was extended")
	}
	tt.ask(1, Ask{Keep: 3, Need: 2, Want: 20}, 3, 3)
	tt.now = tt.now.Add(time.Second)
	tt.ask(2, Ask{Need: 8}, 0, 8)
	tt.now++
	tt.ask(2, Ask{Need: 8}, 8, 8)
}

func TestTableIgnoresTheDemandOfSilentSessions(t *testing.T) {
	tt := newTableTest(t, 10)
	tt.ask(1, Ask{Need: 8}, 8, 8)
	tt.ask(2, Ask{Need: 8}, 2, 5)
	tt.now = tt.now.Add(askTimeout)
	tt.ask(1, Ask{Keep: 8, Need: 10}, 8, 8)
	tt.now = budget.Instant(time.Minute + time.Second)
	tt.ask(1, Ask{Keep: 8, Need: 10}, 10, 10)
}

func TestTableRenewsOnlyWithinTheCurrentTerms(t *testing.T) {
	tt := newTableTest(t, 20)
	tt.ask(1, Ask{Need: 10}, 10, 10)
	tt.ask(2, Ask{Want: 10}, 10, 10)
	tt.terms.Max = 10
	tt.ask(1, Ask{Keep: 10, Need: 10}, 10, 10)
	tt.ask(2, Ask{Keep: 5, Need: 10}, 5, 0) // its fair share is 5, but all 10 were just renewed
	tt.terms.Period *= 2
	tt.ask(1, Ask{Keep: 10, Need: 10}, 10, 0)
}

func TestTableReservesEachPartOnce(t *testing.T) {
	tt := newTableTest(t, 10)
	tt.terms.Available = 0
	tt.ask(1, Ask{Need: 8}, 0, 8)
	if got := tt.ask(2, Ask{Need: 8}, 0, 5).Reserved.N; got != 2 {
		t.Errorf("got %d reserved, want the 2 that the first session left", got)
	}
}

// A session was granted parts that were reserved for another. The reservation still withheld them
// too, so ordinary leases got less than their share. Logs of cluster version 8 need that old rule.
func TestTableKeepsReservedParts(t *testing.T) {
	for keepsReserved, granted := range map[bool]budget.Credits{true: 2, false: 5} {
		t.Run(fmt.Sprint("KeepsReserved=", keepsReserved), func(t *testing.T) {
			tt := newTableTest(t, 10)
			tt.terms.KeepsReserved, tt.terms.Available = keepsReserved, 0
			tt.ask(1, Ask{Need: 8}, 0, 8)
			tt.terms.Available = 10
			tt.ask(2, Ask{Need: 8}, granted, 5)
			tt.ask(1, Ask{Need: 8}, 5, 5)
			tt.ask(2, Ask{Keep: granted, Need: 8}, 5, 5)
		})
	}
}

func TestTableIsBounded(t *testing.T) {
	tt := newTableTest(t, 10_000)
	for id := range uint64(3 * MaxSessions) {
		tt.now++
		tt.ask(id%MaxSessions, Ask{Need: 1}, 1, 1)
	}
	tt.ask(MaxSessions, Ask{Need: 1}, 0, 0)
	if got := tt.Counted(tt.now); got != 3*MaxSessions {
		t.Errorf("got %d parts after merging, want %d", got, 3*MaxSessions)
	}
	if got := tt.Counted(tt.now.Add(time.Second)); got <= MaxSessions {
		t.Errorf("got %d parts, want the last release to count for a period", got)
	}
}

func TestTableCopiesNeverChange(t *testing.T) {
	tt := newTableTest(t, 10)
	for i, change := range []func(){
		func() { tt.ask(1, Ask{Need: 5}, 5, 5) },
		func() { tt.ask(1, Ask{Keep: 2, Need: 2}, 2, 2) },
		func() { tt.Retire(tt.now) },
		func() { tt.ApplyRetired(1, Ask{}, tt.now) },
	} {
		frozen, want := tt.Table, fmt.Sprint(tt.Table)
		if change(); fmt.Sprint(frozen) != want {
			t.Errorf("change %d: got %v, want %v", i, frozen, want)
		}
	}
}

// Without shared entries, a few restarts would fill Ended, and all further ones would count longer.
func TestCooldownsShareEntries(t *testing.T) {
	tt, release := newTableTest(t, 100_000), Ask{}
	tt.now = budget.Instant(time.Hour)
	for i := range CooldownSteps - 2 {
		release.Cooldown[i] = 1
	}
	for session := range uint64(MaxSessions) {
		tt.ask(session+1, Ask{Need: CooldownSteps - 2}, CooldownSteps-2, CooldownSteps-2)
		tt.ask(session+1, release, 0, 0)
		tt.now = tt.now.Add(time.Millisecond)
	}
	if len(tt.Ended) > CooldownSteps {
		t.Errorf("the table has %d ended leases, want at most %d", len(tt.Ended), CooldownSteps)
	}
}
