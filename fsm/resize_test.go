package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// tracedReplicas returns replicas at a version, and a function that checks their trace.
func tracedReplicas(t *testing.T, v Version) (*replicas, func() error) {
	r := newReplicas()
	sink, check := checkedTrace(t)
	r.a = New(func(e trace.Event) {
		r.events = append(r.events, e)
		sink(e)
	})
	r.open(t)
	r.mustApply(t, 0, upgradeTo(v))
	return r, check
}

func daily(kind budget.Kind, amount budget.Credits) budget.Limit {
	if kind == budget.KindSlots {
		return budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: time.Minute}
	}
	return budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: 24 * time.Hour}
}

// moves are the ways to give key k another amount. It is 10 or 100.
var moves = map[string]func(kind budget.Kind, n budget.Credits) []Command{
	"assignment": func(kind budget.Kind, n budget.Credits) []Command {
		plan := map[budget.Credits]string{10: "", 100: "pro"}[n]
		return []Command{putWithPro(100, daily(kind, 10)), assignKeys(plan, "k")}
	},
	"override": func(kind budget.Kind, n budget.Credits) []Command {
		return []Command{putWithPro(7, daily(kind, 10)), overrideKey("k", n)}
	},
	"override for all": func(kind budget.Kind, n budget.Credits) []Command {
		return []Command{putWithPro(7, daily(kind, 20)), overrideKey("", n)}
	},
	"plan": func(kind budget.Kind, n budget.Credits) []Command {
		return []Command{putWithPro(n, daily(kind, 10)), assignKeys("pro", "k")}
	},
	"budget": func(kind budget.Kind, n budget.Credits) []Command {
		return []Command{keyed(put("b", daily(kind, n)))}
	},
}

// TestALargerAmountIsAvailableAtOnce: an exhausted token bucket stayed empty after an upgrade.
func TestALargerAmountIsAvailableAtOnce(t *testing.T) {
	for name, move := range moves {
		for _, kind := range append([]budget.Kind{budget.KindSlots}, spendingKinds...) {
			for _, pause := range []time.Duration{0, time.Second} {
				r, check := tracedReplicas(t, LatestVersion)
				for i, step := range []struct {
					amount budget.Credits
					want   int
				}{{10, 10}, {100, 90}, {10, 0}, {100, 0}, {10, 0}, {100, 0}} {
					r.mustApply(t, r.a.T().Add(pause), move(kind, step.amount)...)
					if got := drain(t, r, "k", r.a.T(), 0); got != step.want {
						t.Errorf("%s of a %s after %s, step %d: got %d, want %d",
							name, kind, pause, i, got, step.want)
					}
				}
				if err := check(); err != nil {
					t.Errorf("%s of a %s after %s: %v", name, kind, pause, err)
				}
			}
		}
	}
}

func TestABucketRemembersItsUsageWhileItIsSmaller(t *testing.T) {
	forBothLedgers(t, testABucketRemembersItsUsageWhileItIsSmaller)
}

func testABucketRemembersItsUsageWhileItIsSmaller(t *testing.T, v Version) {
	for name, move := range moves {
		r, check := tracedReplicas(t, v)
		set := func(at time.Duration, n budget.Credits) {
			r.mustApply(t, budget.Instant(at), move(budget.KindBucket, n)...)
		}
		want := func(least, most int) {
			t.Helper()
			if got := drain(t, r, "k", r.a.T(), 0); got < least || got > most {
				t.Errorf("%s at %s: got %d, want %d..%d", name, clock(r.a.T()), got, least, most)
			}
		}
		set(0, 100)
		want(100, 100)
		for i := range time.Duration(2 * maxRateChanges) { // the rate history overflows
			set((2*i+1)*time.Second, 10)
			set((2*i+2)*time.Second, 100)
		}
		want(0, 0)
		set(time.Hour, 10)
		set(13*time.Hour, 100)
		if v == version9 {
			want(40, 50) // half a day after its lease has ended, at the higher rate
			set(14*time.Hour, 10)
			want(4, 5)
		} else {
			want(53, 53) // 13 hours at the higher rate
			set(14*time.Hour, 10)
			want(0, 0) // the smaller bucket has counted those 53
		}
		r.mustApply(t, budget.Instant(15*time.Hour), Command{Credit: &Credit{ID: "1", Budget: "b",
			Key: "k", Reset: true}})
		set(16*time.Hour, 100)
		want(100, 100)
		if err := check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A lower burst only caps what is left, also if an unkeyed bucket is deleted and created again.
func TestRecreatedBucketCapsItsTokens(t *testing.T) {
	const later = budget.Instant(time.Minute)
	for used, want := range map[budget.Credits]int{6: 26, 40: 9} {
		r, check := tracedReplicas(t, LatestVersion)
		r.mustApply(t, 0, put("b", daily(budget.KindBucket, 49)),
			reserveOf(1, "b", used), settleOf(1, used))
		r.mustApply(t, later, Command{DeleteBudget: &DeleteBudget{Name: "b"}},
			put("b", daily(budget.KindBucket, 26)))
		if got := drain(t, r, "", later, 0); got != want {
			t.Errorf("after using %d of 49: got %d credits, want %d", used, got, want)
		}
		if err := check(); err != nil {
			t.Error(err)
		}
	}
}

// An inherited lease of 80 leaves 20 of a burst of 100. Merging that burst with a smaller one in
// the rate history must not add tokens.
func TestInheritedUsageSurvivesManyResizes(t *testing.T) {
	old, small := daily(budget.KindBucket, 100), daily(budget.KindBucket, 10)
	old.Per /= 2 // the new bucket inherits the charge, but not the account
	for _, rounds := range []int64{0, maxRateChanges} {
		r, check := tracedReplicas(t, LatestVersion)
		r.mustApply(t, 0, keyed(put("b", old)))
		takeTimed(t, r, 0, 80, time.Minute)
		// The assignment stores an empty account with a burst of 10 and no excess.
		r.mustApply(t, sec(1), putWithPro(10, small), assignKeys("pro", "k"))
		r.mustApply(t, sec(2), putWithPro(100, small))
		for i := range rounds { // the lease has expired
			r.mustApply(t, sec(600+2*i), putWithPro(10, small))
			r.mustApply(t, sec(601+2*i), putWithPro(100, small))
		}
		if got := drain(t, r, "k", sec(700), 0); got > 20 {
			t.Errorf("after %d resizes: got %d credits, want at most 20", 2*rounds, got)
		} else if rounds == 0 && got != 20 {
			t.Errorf("without resizes: got %d credits, want 20", got)
		}
		if err := check(); err != nil {
			t.Errorf("after %d resizes: %v", 2*rounds, err)
		}
	}
}

// maxRateChanges is the length of a bucket's rate history.
const maxRateChanges = 16

// TestAResetOfAFullBucketCancelsItsExcess: the reset credited 0, and the excess stayed.
func TestAResetOfAFullBucketCancelsItsExcess(t *testing.T) {
	for name, move := range moves {
		r, check := tracedReplicas(t, LatestVersion)
		r.mustApply(t, 0, move(budget.KindBucket, 100)...)
		drain(t, r, "k", 0, 0)
		r.mustApply(t, sec(7200), move(budget.KindBucket, 10)...)
		r.mustApply(t, sec(7201), creditB("fill", "k", 10))
		r.mustApply(t, sec(7202), creditB("reset", "k", 0))
		r.mustApply(t, sec(7203), move(budget.KindBucket, 100)...)
		if got := drain(t, r, "k", sec(7203), 0); got != 100 {
			t.Errorf("%s: got %d after a reset, want 100", name, got)
		}
		if err := check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// takeTimed leases n credits for key "k" in a new session, and returns the command to return them.
func takeTimed(
	t *testing.T, r *replicas, at budget.Instant, n budget.Credits, ttl time.Duration,
) Command {
	t.Helper()
	open := r.at(t, at, sessionOn("b", "k"))[0]
	c := ask(open.Session, 1, open.Revision, n)
	c.Acquire.Asks[0].TTL = ttl
	res := r.at(t, at, c)[0]
	if res.Code != CodeDone {
		t.Fatalf("a request for %d got %s", n, show(res))
	}
	g := res.Grants[0]
	return Command{Return: &Return{Session: open.Session,
		Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: n}}}}
}

// A credited bucket gets its returned credits back as tokens, so they must not also reduce its
// excess. Otherwise each unspent lease would forgive usage at the next larger burst.
func TestReturnsToACreditedBucketKeepItsExcess(t *testing.T) {
	for name, move := range moves {
		var left [2]int
		for i, returns := range []int{0, 8} {
			r, check := tracedReplicas(t, LatestVersion)
			r.mustApply(t, 0, move(budget.KindBucket, 100)...)
			takeTimed(t, r, 0, 80, time.Second)
			takeTimed(t, r, sec(600), 10, time.Hour)
			r.mustApply(t, sec(601), move(budget.KindBucket, 10)...)
			r.mustApply(t, sec(602), creditB("credit", "k", 10))
			for range returns {
				r.mustApply(t, sec(603), takeTimed(t, r, sec(603), 10, time.Minute))
			}
			r.mustApply(t, sec(604), move(budget.KindBucket, 100)...)
			left[i] = drain(t, r, "k", sec(604), 0)
			if err := check(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if left != [2]int{20, 20} {
			t.Errorf("%s: got %d without returns and %d with them, want 20", name, left[0], left[1])
		}
	}
}

// If the credit precedes the lower burst, the trace is valid. Version 9 leaves the excess in place,
// and later versions refund either lease in full.
func TestTraceOfReturnToABucketCreditedBeforeItWasLowered(t *testing.T) {
	forBothLedgers(t, testTraceOfReturnToABucketCreditedBeforeItWasLowered)
}

func testTraceOfReturnToABucketCreditedBeforeItWasLowered(t *testing.T, v Version) {
	move := moves["budget"]
	wants := []int{60, 100}
	if v == version9 {
		wants = []int{50, 60}
	}
	for returned, want := range wants {
		r, check := tracedReplicas(t, v)
		r.mustApply(t, 0, move(budget.KindBucket, 100)...)
		returns := []Command{takeTimed(t, r, 0, 10, time.Hour)}
		r.mustApply(t, sec(1), creditB("credit", "k", 10))
		returns = append(returns, takeTimed(t, r, sec(2), 50, time.Hour))
		r.mustApply(t, sec(3), move(budget.KindBucket, 10)...)
		r.mustApply(t, sec(4), returns[returned])
		r.mustApply(t, sec(5), move(budget.KindBucket, 100)...)
		if got := drain(t, r, "k", sec(6), 0); got != want {
			t.Errorf("lease %d returned: got %d, want %d", returned, got, want)
		}
		drain(t, r, "k", sec(7), 0) // a denial
		if err := check(); err != nil {
			t.Errorf("lease %d returned: %v", returned, err)
		}
	}
}

// TestALabelRenameKeepsABucketsExcess: the key got 90 tokens when it moved back to the larger size.
func TestALabelRenameKeepsABucketsExcess(t *testing.T) {
	for name, move := range moves {
		for _, pause := range []time.Duration{time.Second, 6 * time.Hour} {
			var left [2][2]budget.Credits
			for i, template := range []string{"{key}", "{id}"} {
				r, check := tracedReplicas(t, LatestVersion)
				set := func(n budget.Credits, template string) {
					commands := move(budget.KindBucket, n)
					commands[0].PutBudget.Budget.Template = template
					r.mustApply(t, r.a.T().Add(pause), commands...)
				}
				set(100, "{key}")
				drain(t, r, "k", r.a.T(), 0)
				set(10, "{key}")
				for j, n := range []budget.Credits{10, 100} {
					set(n, template)
					limits, _ := r.a.Use("b", "k", r.a.T())
					left[i][j] = limits[0].Left
				}
				if n := left[i][1]; n > 0 {
					spendAs(t, r, strings.Trim(template, "{}"), "k", n)
				}
				if err := check(); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
			if left[1][0] > left[0][0] || left[1][1] != left[0][1] {
				t.Errorf("%s after %s: %d are left with a rename, want %d", name, pause, left[1], left[0])
			}
		}
	}
}

// TestAReplacedBucketKeepsItsUsageUnderAnOverride: the new bucket had the file's burst for an
// instant, which absorbed the usage, so every key was full again.
func TestAReplacedBucketKeepsItsUsageUnderAnOverride(t *testing.T) {
	for _, inFile := range []budget.Credits{10, 100} {
		r, check := tracedReplicas(t, LatestVersion)
		b := keyed(put("b", daily(budget.KindBucket, inFile)))
		r.mustApply(t, 0, b, overrideKey("", 30))
		if got := drain(t, r, "k", r.a.T(), 0); got != 30 {
			t.Fatalf("%d in the file: got %d credits, want 30", inFile, got)
		}
		for _, template := range []string{"{user}", ""} { // drain needs plain keys
			b = keyed(put("b", daily(budget.KindBucket, inFile)))
			b.PutBudget.Budget.Template = template
			r.mustApply(t, budget.Instant(4*time.Hour), b)
		}
		if got := drain(t, r, "k", r.a.T(), 0); got < 3 || got > 5 {
			t.Errorf("%d in the file: got %d credits, want the refill of 3 to 5", inFile, got)
		}
		if err := check(); err != nil {
			t.Errorf("%d in the file: %v", inFile, err)
		}
	}
}
