package fsm

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
)

// screenWorld draws commands for a keyed budget "b" with the metrics m and n, below a parent.
type screenWorld struct {
	*leaderTest
	rng      *rand.Rand
	sessions []lease.SessionID
	ids      byte
}

func (w *screenWorld) cost() budget.Credits {
	return []budget.Credits{0, 0, 1, 4, 10, 11}[w.rng.IntN(6)]
}

func (w *screenWorld) key() string { return []string{"k", "l"}[w.rng.IntN(2)] }

func (w *screenWorld) limit(metric string, amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: metric, Amount: amount, Kind: spendingKinds[w.rng.IntN(3)],
		Per: time.Duration(1+w.rng.IntN(2)) * time.Minute}
}

func (w *screenWorld) child() Command {
	return under("up", keyed(put("b", w.limit("m", 10), w.limit("n", 10))))
}

// draw returns a request, or a command that changes what requests find.
func (w *screenWorld) draw() Command {
	w.ids++
	ttl := time.Duration(w.rng.IntN(2)) * time.Second
	switch n := w.rng.IntN(30); {
	case n == 0:
		return w.child()
	case n == 1:
		amount := w.cost()
		return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: w.key(), Amount: amount,
			Block: amount == 0, For: 10 * time.Second}}
	case n == 2:
		return Command{Credit: &Credit{ID: string('A' + rune(w.ids)), Budget: "b", Key: w.key(),
			Metric: "m", Amount: 3}}
	case n < 6:
		return settleOf(w.ids-byte(w.rng.IntN(5)), w.cost())
	case n < 16:
		r := w.next(w.sessions[w.rng.IntN(2)], 0, w.cost(), w.cost(), w.cost())
		for i := range r.Asks {
			r.Asks[i].TTL, r.Asks[i].Need = ttl, min(r.Asks[i].Need, w.cost())
		}
		return Command{Acquire: r}
	}
	c := withKey(w.key(), reserveOf(w.ids, "b", 0))
	c.Reserve.Cost = []Cost{{Name: "m", N: w.cost()}, {Name: "n", N: w.cost()}}[:1+w.rng.IntN(2)]
	c.Reserve.TTL = ttl
	return c
}

// TestScreenAgreesWithTheLog commits every command, also those that the leader has answered without
// the log, and compares the answers. The leader used to deny a reservation whose costs were all 0.
func TestScreenAgreesWithTheLog(t *testing.T) {
	var reserves, acquires int
	for seed := range testseed.Range(t, uint64(sample(200))) {
		w := &screenWorld{rng: rand.New(rand.NewPCG(seed, 0))}
		w.leaderTest = newLeaderTest(t, put("up", w.limit("m", 25)), w.child())
		w.sessions = []lease.SessionID{w.open("k"), w.open("l")}
		for step := range 150 {
			w.now = w.now.Add(time.Duration(w.rng.Int64N(int64(3 * time.Second))))
			cmds := []Command{w.draw()}
			screened, logged := w.Waitlist().Screen(cmds), w.commit(cmds...)[0]
			if r := cmds[0].Acquire; r != nil {
				w.Waitlist().Queue(r, &logged)
			}
			if screened == nil {
				continue
			}
			got := screened[0]
			if got.Code != logged.Code || !reflect.DeepEqual(got.Denial, logged.Denial) ||
				got.Refusal != logged.Refusal || !slices.Equal(got.Limits, logged.Limits) {
				t.Fatalf("seed %d, step %d, %+v%+v:\nscreen: %s %+v\nlog:    %s %+v", seed, step,
					cmds[0].Reserve, cmds[0].Acquire, show(got), got.Denial, show(logged), logged.Denial)
			}
			if cmds[0].Reserve != nil {
				reserves++
			} else {
				acquires++
			}
		}
	}
	if reserves < 100 || acquires < 100 {
		t.Errorf("only %d reservations and %d lease requests were screened", reserves, acquires)
	}
}
