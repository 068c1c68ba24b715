package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

func TestRandomLabelRenamesChangeNoBucket(t *testing.T) { runLabelRenames(t, 5) }

func TestRandomBucketEditsAddNoCredits(t *testing.T) { runBucketEdits(t, 5) }

// runLabelRenames gives two budgets the same reservations, credits and resets,
// and renames the label of one. Each rename replaces its limit.
func runLabelRenames(t *testing.T, seeds uint64) {
	pauses := []time.Duration{0, 10 * time.Millisecond, 5 * time.Second, 4 * time.Minute}
	for i := range seeds {
		seed := testseed.Get(t) + i
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			rng, shape := rand.New(rand.NewPCG(seed, 0)), bucketShape{100, "user", time.Hour}
			plain, renamed := newEditedBucket(t, shape, 0), newEditedBucket(t, shape, 0)
			var open []byte
			credited, shortfall := false, budget.Credits(1) // each side rounds down to whole credits
			for step := range byte(14) {
				at := plain.r.a.T().Add(pauses[rng.IntN(len(pauses))])
				both := func(c Command) {
					plain.r.at(t, at, c)
					renamed.r.at(t, at, c)
				}
				plain.r.at(t, at)
				renamed.r.at(t, at)
				switch op, left := rng.IntN(6), min(plain.left(), renamed.left()); {
				case op < 2 && left > 0:
					n := 1 + budget.Credits(rng.Int64N(int64(left)))
					plain.reserve(step+1, n)
					renamed.reserve(step+1, n)
					open = append(open, step+1)
				case op == 2 && len(open) > 0:
					both(Command{Settle: &Settle{ID: ReservationID{open[0]}}})
					open = open[1:]
				case op == 3: // 0 resets the key
					both(creditB(fmt.Sprint(step), "k", budget.Credits(10*rng.IntN(4))))
					credited = true
				default:
					shape.label = fmt.Sprint("label", step)
					renamed.edit(shape)
					if credited && len(open) > 0 {
						// The edit may move a credit from an open reservation to spent tokens. The
						// bucket then does not refill for the 4 minutes of that reservation's lease.
						shortfall = 7
					}
				}
				if got, want := renamed.left(), plain.left(); got > want+1 || got < want-shortfall {
					t.Fatalf("step %d: %d credits are left after renames, and %d without", step, got, want)
				}
			}
		})
	}
}

// runBucketEdits compares a bucket whose burst and label change with one that
// always has the largest burst. A history is too short for an idle account to be dropped.
func runBucketEdits(t *testing.T, seeds uint64) {
	pauses := []time.Duration{0, 0, 10 * time.Millisecond, 5 * time.Second, 20 * time.Second}
	for i := range seeds {
		seed := testseed.Get(t) + i
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			labels := [][]string{{""}, {"user", "id"}}[rng.IntN(2)]
			b, ideal := newEditedBucket(t, bucketShape{100, labels[0], time.Hour}, 0), 100.0
			reserved := map[byte]budget.Credits{}
			for step := range byte(16) {
				pause := pauses[rng.IntN(len(pauses))]
				b.r.at(t, b.r.a.T().Add(pause))
				ideal = min(100, ideal+100*pause.Hours())
				switch op, left, id := rng.IntN(8), b.left(), byte(rng.IntN(int(step)+1)); {
				case op < 3 && left > 0:
					reserved[step+1] = 1 + budget.Credits(rng.Int64N(int64(left)))
					b.reserve(step+1, reserved[step+1])
					ideal -= float64(reserved[step+1])
				case op < 5 && reserved[id] > 0:
					refund := reserved[id] * budget.Credits(rng.IntN(3)) / 2
					b.r.at(t, b.r.a.T(), settleOf(id, reserved[id]-refund))
					ideal = min(100, ideal+float64(refund))
					delete(reserved, id)
				case op == 5:
					n := budget.Credits(1 + rng.IntN(30))
					b.apply(creditB(fmt.Sprint(step), b.key(), n))
					ideal = min(100, ideal+float64(n))
				default:
					burst := []budget.Credits{100, 100, 90, 40, 10}[rng.IntN(5)]
					b.edit(bucketShape{burst, labels[rng.IntN(len(labels))], time.Hour})
				}
				if got := b.left(); float64(got) > ideal+0.001 {
					t.Fatalf("step %d: %d credits are left, want at most %.1f", step, got, ideal)
				}
			}
		})
	}
}
