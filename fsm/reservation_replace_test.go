package fsm

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/tier"
)

// replicasAt returns replicas under a version of the rules, which have applied some commands.
func replicasAt(t *testing.T, v Version, commands ...Command) *replicas {
	t.Helper()
	r := openReplicas(t)
	r.at(t, 0, upgradeTo(v))
	r.mustAt(t, 0, commands...)
	return r
}

// mustAt applies commands that must all be done.
func (r *replicas) mustAt(t *testing.T, at time.Duration, commands ...Command) {
	t.Helper()
	for i, res := range r.at(t, budget.Instant(at), commands...) {
		if res.Code != CodeDone {
			t.Fatalf("command %d at %s: %s", i, at, show(res))
		}
	}
}

// used returns what counts against the first limit of a budget for a key.
func (r *replicas) used(name, key string) budget.Credits {
	st, _ := r.a.Budget(name, key)
	return st.Limits[0].Used
}

func replacing(old byte, c Command) Command {
	c.Reserve.Instead = &ReservationID{old}
	return c
}

func withKey(key string, c Command) Command {
	c.Reserve.Whom.Key = key
	return c
}

func keyed(c Command) Command {
	c.PutBudget.Budget.Keyed = true
	return c
}

func under(parent string, c Command) Command {
	c.PutBudget.Budget.Parent = parent
	return c
}

func sharedByKey(c Command) Command {
	c.PutBudget.Budget.Sharing = &budget.Sharing{By: "key"}
	return c
}

func hourly(n budget.Credits) budget.Limit {
	return budget.Limit{Metric: "m", Amount: n, Per: time.Hour}
}

// spendingKinds are the kinds of limits that take reservations.
var spendingKinds = []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}

// TestRefusedReplacementKeepsTheReservation: a replacement cancelled the old reservation before it
// was decided. So a refused one gave the credits of running work to the next caller.
func TestRefusedReplacementKeepsTheReservation(t *testing.T) {
	otherMetric := reserveOf(3, "a", 1)
	otherMetric.Reserve.Cost[0].Name = "x"
	refusals := []struct {
		c    Command
		want Code
	}{
		{reserveOf(3, "a", 61), CodeDenied},
		{reserveOf(3, "a", 101), CodeTooLarge},
		{reserveOf(3, "none", 1), CodeUnknownBudget},
		{withKey("k", reserveOf(3, "a", 1)), CodeKeyNotAllowed},
		{otherMetric, CodeInvalid},
		{reserveOf(2, "a", 41), CodeInvalid}, // the id is taken
		{reserveOf(3, "spent", 1), CodeDenied},
	}
	for _, kind := range spendingKinds {
		limit := hourly(100)
		limit.Kind = kind
		r := replicasAt(t, LatestVersion, put("a", limit), put("spent", hourly(1)),
			reserveOf(1, "a", 60), reserveOf(2, "a", 40), reserveOf(9, "spent", 1))
		for _, refusal := range refusals {
			got := r.at(t, 1, replacing(1, refusal.c), reserveOf(4, "a", 1))
			old, _ := r.a.Reservation(ReservationID{1}, 0)
			if got[0].Code != refusal.want || got[1].Code != CodeDenied || old.State != ReservationOpen {
				t.Errorf("%s: got %s, want code %d; another caller got %s, and the old one is %s",
					kind, show(got[0]), refusal.want, show(got[1]), showReservation(old))
			}
		}
		r.mustAt(t, 2, replacing(1, reserveOf(3, "a", 60)), replacing(1, reserveOf(3, "a", 60)))
		if got := r.used("a", ""); got != 100 {
			t.Errorf("%s: %d are used after a replacement and its retry, want 100", kind, got)
		}
	}
}

// TestRefusedReplacementUnderVersion6: old logs replay as they were decided.
func TestRefusedReplacementUnderVersion6(t *testing.T) {
	r := replicasAt(t, version6, put("a", hourly(100)), reserveOf(1, "a", 60), reserveOf(2, "a", 40))
	got := r.at(t, 1, replacing(1, reserveOf(3, "a", 61)), reserveOf(4, "a", 60))
	if got[0].Code != CodeDenied || got[1].Code != CodeDone {
		t.Errorf("got %s, and then %s", show(got[0]), show(got[1]))
	}
}

// TestReplacementInAFullTable: a replacement takes the table entry of the old reservation, and one
// that finds no entry leaves the old reservation open.
func TestReplacementInAFullTable(t *testing.T) {
	r := replicasAt(t, LatestVersion, put("a", hourly(100)), put("b", hourly(100)))
	r.a.bounds.reservations = 3
	r.mustAt(t, 0, reserveOf(1, "a", 1), reserveOf(2, "a", 1), reserveOf(3, "b", 1))
	if got := r.at(t, 0, replacing(3, reserveOf(4, "a", 1)))[0]; got.Code != CodeFull {
		t.Errorf("got %s, want it refused as full", show(got))
	}
	if got := r.used("b", ""); got != 1 {
		t.Errorf("%d are used of the old reservation's budget, want 1", got)
	}
	r.mustAt(t, 0, replacing(3, reserveOf(4, "b", 1)))
}

// TestReplacementIsCancelAndReserveOrNothing compares random replacements with a Cancel and a
// Reserve on a copy of the state, across kinds, keys, parents, sharing, debts and edited limits.
func TestReplacementIsCancelAndReserveOrNothing(t *testing.T) {
	tier.Long(t)
	granted, refused := 0, 0
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limit := func(metric string, n budget.Credits) budget.Limit {
			return budget.Limit{Metric: metric, Amount: n, Kind: spendingKinds[rng.IntN(3)],
				Per: time.Duration(1+rng.IntN(2)) * 20 * time.Second}
		}
		edits := []func() Command{
			func() Command {
				if seed%2 == 0 {
					return sharedByKey(put("org", limit("m", 150)))
				}
				return put("org", limit("m", 150))
			},
			func() Command { return under("org", keyed(put("a", limit("m", 100), limit("n", 100)))) },
		}
		r := replicasAt(t, LatestVersion, edits[0](), edits[1]())
		var open []byte
		for id := byte(1); id < 60; id++ {
			at := r.a.T().Add(time.Duration(rng.IntN(3)) * time.Second)
			c := withKey([]string{"x", "y"}[rng.IntN(2)], reserveOf(id, "a", 1+rand64(rng, 80)))
			c.Reserve.Cost = append(c.Reserve.Cost, Cost{Name: "n", N: 1 + rand64(rng, 50)})
			switch choice := rng.IntN(12); {
			case len(open) == 0 || choice < 3:
				if r.at(t, at, c)[0].Code == CodeDone {
					open = append(open, id)
				}
			case choice == 3:
				r.mustAt(t, time.Duration(at), edits[rng.IntN(2)]())
			case choice == 4:
				r.at(t, at, settleOf(open[0], rand64(rng, 150)))
				open = open[1:]
			default:
				if i := rng.IntN(len(open)); checkReplacement(t, seed, r, at, open[i], c) {
					open[i] = id
					granted++
				} else {
					refused++
				}
			}
		}
	}
	if granted < 20 || refused < 20 {
		t.Errorf("%d replacements were granted and %d refused, want many of each", granted, refused)
	}
}

func rand64(rng *rand.Rand, n int64) budget.Credits { return budget.Credits(rng.Int64N(n)) }

// checkReplacement replaces old by c, and reports whether that was granted.
func checkReplacement(
	t *testing.T, seed uint64, r *replicas, at budget.Instant, old byte, c Command,
) bool {
	t.Helper()
	onCopy := func(commands ...Command) (*State, Result) {
		s := restored(t, r.a, nil)
		got := s.applyAt(at, commands...)
		return s, got[len(got)-1]
	}
	want, wanted := onCopy(Command{Settle: &Settle{ID: ReservationID{old}, Cancel: true}}, c)
	if wanted.Code != CodeDone {
		want, _ = onCopy(c) // which is denied as well, and repays the same debts
	}
	got := r.at(t, at, replacing(old, c))[0]
	if show(got) != show(wanted) {
		t.Fatalf("seed %d: got %s, want %s", seed, show(got), show(wanted))
	}
	is, _ := r.a.Reservation(ReservationID{old}, at)
	if was, _ := want.Reservation(ReservationID{old}, at); is.State != was.State {
		t.Fatalf("seed %d: after %s the old one is %+v, want %+v", seed, show(got), is, was)
	}
	for _, account := range [][2]string{{"org", ""}, {"a", "x"}, {"a", "y"}} {
		is, _ := r.a.Budget(account[0], account[1])
		was, _ := want.Budget(account[0], account[1])
		for i := range is.Limits {
			if is.Limits[i].Used != was.Limits[i].Used {
				t.Fatalf("seed %d: after %s, %d are used of limit %d of %v, want %d", seed, show(got),
					is.Limits[i].Used, i, account, was.Limits[i].Used)
			}
		}
	}
	return got.Code == CodeDone
}

// TestReplacementKeepsTheTally: the dry run of a replacement expired a timed charge of the old
// reservation's account, and the rollback restored it. The tally then counted that charge twice.
func TestReplacementKeepsTheTally(t *testing.T) {
	for _, v := range []Version{version7, LatestVersion} {
		r := replicasAt(t, v, keyed(put("b",
			budget.Limit{Metric: "m", Kind: budget.KindSliding, Slots: 4, Amount: 100, Per: time.Minute})))
		timed := withKey("a", reserveOf(1, "b", 4))
		timed.Reserve.TTL = time.Second
		r.mustAt(t, 5*time.Second, timed)
		r.mustAt(t, 76*time.Second, withKey("a", reserveOf(2, "b", 4)))
		r.mustAt(t, 85*time.Second, replacing(2, withKey("b", reserveOf(3, "b", 4))))
		if err := Check(r.a); err != nil {
			t.Errorf("version %d: %v", v, err)
		}
	}
}
