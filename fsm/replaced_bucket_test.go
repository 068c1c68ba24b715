package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// bucketShape is a version of budget "b", which has one token bucket of 100 credits per period.
type bucketShape struct {
	burst budget.Credits
	label string // of the key template, or "" for a budget without keys
	per   time.Duration
}

// editedBucket applies commands for one key of budget "b", with a fixed pause before each.
type editedBucket struct {
	t     *testing.T
	r     *replicas
	pause time.Duration
	shape bucketShape
}

// newEditedBucket creates the budget. The checker must accept its trace at the end of the test.
func newEditedBucket(t *testing.T, shape bucketShape, pause time.Duration) *editedBucket {
	r, check := tracedReplicas(t, LatestVersion)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Error(err)
		}
	})
	b := &editedBucket{t: t, r: r, pause: pause}
	b.edit(shape)
	return b
}

func (b *editedBucket) apply(c Command) {
	b.t.Helper()
	b.r.mustApply(b.t, b.r.a.T().Add(b.pause), c)
}

func (b *editedBucket) edit(shape bucketShape, others ...budget.Limit) {
	b.t.Helper()
	c := put("b", append([]budget.Limit{{Metric: "m", Kind: budget.KindBucket, Amount: 100,
		Per: shape.per, Burst: shape.burst}}, others...)...)
	c.PutBudget.Budget = c.PutBudget.Budget.Canonical()
	if b.shape = shape; shape.label != "" {
		c = keyed(c)
		c.PutBudget.Budget.Template = "{" + shape.label + "}"
	}
	b.apply(c)
}

func (b *editedBucket) key() string {
	if b.shape.label == "" {
		return ""
	}
	return "k"
}

func (b *editedBucket) left() budget.Credits {
	limits, _ := b.r.a.Use("b", b.key(), b.r.a.T())
	return min(limits[0].Left, limits[len(limits)-1].Left)
}

// reserve takes a timed lease, which lasts for about 4 minutes at a burst of 100 per hour.
func (b *editedBucket) reserve(id byte, n budget.Credits) {
	b.t.Helper()
	c := reserveOf(id, "b", n)
	if c.Reserve.TTL = time.Minute; b.shape.label != "" {
		c.Reserve.Whom.Labels = budget.Labels{{Name: b.shape.label, Value: "k"}}
	}
	b.apply(c)
}

// want fails unless n credits are left and can be reserved.
func (b *editedBucket) want(n budget.Credits) {
	b.t.Helper()
	if got := b.left(); got != n {
		b.t.Fatalf("%d credits are left, want %d", got, n)
	}
	b.reserve(99, n)
}

// A key that is used between two edits keeps its credit, and its earlier usage counts once.
func TestARevertedBucketEditKeepsUsageAndCredits(t *testing.T) {
	for name, shapes := range map[string][2]bucketShape{
		"same windows":        {{100, "user", time.Hour}, {40, "user", time.Hour}},
		"other windows":       {{100, "user", time.Hour}, {10, "user", time.Hour}},
		"without keys":        {{100, "", time.Hour}, {10, "", time.Hour}},
		"template":            {{100, "user", time.Hour}, {100, "id", time.Hour}},
		"template and burst":  {{100, "user", time.Hour}, {90, "id", time.Hour}},
		"template and excess": {{100, "user", time.Hour}, {40, "id", time.Hour}},
		"period":              {{100, "user", time.Hour}, {100, "user", 2 * time.Hour}},
	} {
		for _, pause := range []time.Duration{0, 4 * time.Second} {
			for _, use := range []string{"open", "settled"} {
				t.Run(name+"/"+pause.String()+"/"+use, func(t *testing.T) {
					b := newEditedBucket(t, shapes[0], pause)
					if b.reserve(1, 80); use == "settled" {
						b.apply(settleOf(1, 80))
					}
					b.edit(shapes[1])
					credited := min(3, shapes[1].burst-b.left()) // a full bucket takes no credit
					b.apply(creditB("credit", b.key(), 3))
					spent := min(b.left(), 2)
					if spent > 0 {
						b.reserve(2, spent)
					}
					b.edit(shapes[0])
					b.want(20 + credited - spent)
				})
			}
		}
	}
}

// A key that spends the refill of the smaller bucket must not get its earlier usage back as well.
func TestABucketWithOtherWindowsKeepsItsExcess(t *testing.T) {
	b := newEditedBucket(t, bucketShape{100, "", time.Hour}, 0)
	b.reserve(1, 100)
	b.apply(settleOf(1, 100))
	b.edit(bucketShape{10, "", time.Hour})
	for id := range byte(10) {
		b.r.at(t, b.r.a.T().Add(5*time.Minute))
		n := b.left()
		b.reserve(2+id, n)
		b.apply(settleOf(2+id, n))
	}
	b.edit(bucketShape{100, "", time.Hour})
	if got := b.left(); got != 0 {
		t.Errorf("%d credits are left, want 0", got)
	}
}

// An excess must not refill while the lease of a replaced limit, which caused it, may be spent.
func TestAnInheritedLeaseStopsTheRefillOfAnExcess(t *testing.T) {
	b := newEditedBucket(t, bucketShape{100, "user", time.Hour}, time.Second)
	b.reserve(1, 97)
	b.edit(bucketShape{90, "id", time.Hour})
	b.r.at(t, b.r.a.T().Add(4*time.Minute))
	b.edit(bucketShape{100, "id", time.Hour})
	b.want(3)
}

// An edit must carry over all of a reset, even if some of the cancelled leases have ended.
func TestAReplacedBucketKeepsTheResetOfAnEndedLease(t *testing.T) {
	b := newEditedBucket(t, bucketShape{100, "user", time.Hour}, 0)
	b.reserve(1, 62)
	b.reserve(2, 37)
	b.apply(settleOf(1, 62))
	b.apply(creditB("reset", "k", 0))
	b.pause = 5 * time.Second
	b.edit(bucketShape{100, "id", time.Hour})
	b.want(100)
}

// The inherited account has the credit already, so the edit must not add it again.
func TestACreditUnderALoweredBurstCountsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		labels [3]string
		burst  budget.Credits
	}{
		"same windows":  {[3]string{"user", "user", "user"}, 40},
		"other windows": {[3]string{}, 10},
		"renamed":       {[3]string{"user", "user", "id"}, 40},
		"renamed twice": {[3]string{"user", "id", "user"}, 40},
	} {
		t.Run(name, func(t *testing.T) {
			b := newEditedBucket(t, bucketShape{100, c.labels[0], time.Hour}, 4*time.Second)
			b.reserve(1, 50)
			b.apply(settleOf(1, 50))
			b.reserve(2, 50)
			b.edit(bucketShape{c.burst, c.labels[1], time.Hour})
			b.apply(creditB("credit", b.key(), 20))
			b.edit(bucketShape{100, c.labels[2], time.Hour})
			b.want(20)
		})
	}
}

// The window covers the bucket that retires with it, and has no current account. The key must not
// continue from its account in the first bucket, which lacks the second reservation.
func TestABucketInheritsNoAccountFromBeforeLaterUsage(t *testing.T) {
	for idle := 30 * time.Second; idle <= 2*time.Minute; idle += 30 * time.Second {
		b := newEditedBucket(t, bucketShape{100, "user", time.Hour}, 5*time.Second)
		b.reserve(1, 30)
		b.apply(settleOf(1, 30))
		b.apply(creditB("credit", "k", 1)) // advances the account past the end of that lease
		b.edit(bucketShape{100, "id", time.Hour},
			budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: 1000, Per: 2 * time.Minute})
		b.reserve(2, 30)
		b.r.at(t, b.r.a.T().Add(idle))
		before := b.left()
		b.edit(bucketShape{100, "user", time.Hour})
		if got := b.left(); got > before+3 { // the lease ends earlier, with the window
			t.Errorf("after %s: %d credits are left, and %d before the edit", idle, got, before)
		}
	}
}

// With rates for single keys, a retired account counts a credit as a part of its burst.
func TestACreditCountsOnceWithOverrides(t *testing.T) {
	b := newEditedBucket(t, bucketShape{100, "user", time.Hour}, 4*time.Second)
	b.apply(overrideKey("other", 50))
	b.reserve(1, 30)
	b.apply(creditB("credit", "k", 30))
	b.reserve(2, 90)
	b.apply(settleOf(2, 90))
	b.edit(bucketShape{100, "id", time.Hour})
	b.want(10)
}

// The window is newer than the bucket, but retires before it.
func TestABucketInheritsFromTheLimitThatRetiredLast(t *testing.T) {
	shape := bucketShape{100, "user", time.Hour}
	b := newEditedBucket(t, shape, 5*time.Second)
	b.edit(shape, budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 1000, Per: time.Hour})
	b.reserve(1, 1)
	b.apply(settleOf(1, 1))
	b.edit(shape)
	b.reserve(2, 99)
	b.apply(settleOf(2, 99))
	b.edit(bucketShape{40, "user", time.Hour})
	b.pause = 5 * time.Minute
	b.reserve(3, 1)
	b.pause = 0
	b.apply(settleOf(3, 1))
	b.edit(bucketShape{100, "id", time.Hour})
	if got := b.left(); got > 8 {
		t.Errorf("%d credits are left, want at most the refill of 9 less 1", got)
	}
}

func TestAResetOfAWindowSurvivesAnEditBackToABucket(t *testing.T) {
	shape := bucketShape{100, "", time.Hour}
	b := newEditedBucket(t, shape, time.Second)
	b.reserve(1, 80)
	b.apply(put("b", budget.Limit{Metric: "m", Amount: 100, Per: time.Hour}))
	b.apply(creditB("reset", "", 0))
	b.edit(shape)
	b.want(100)
}

// The harness compares each result with that of a replica that is restored from a snapshot, which
// has the two retired buckets in another order.
func TestReplicasAgreeOnTheCoveringBucket(t *testing.T) {
	b := newEditedBucket(t, bucketShape{100, "user", time.Hour}, time.Millisecond)
	b.reserve(1, 20)
	shape := bucketShape{100, "id", time.Hour}
	b.edit(shape)
	b.reserve(2, 10)
	b.apply(settleOf(2, 10))
	b.pause = 4 * time.Second
	b.edit(shape,
		budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: 30 * time.Minute})
	b.reserve(3, 1)
	b.edit(bucketShape{100, "user", 2 * time.Hour})
	b.reserve(4, b.left())
}

// Cluster version 8 loses that refill, and its logs must replay unchanged.
func TestAReplacedBucketKeepsTheRefillSinceItsLastUse(t *testing.T) {
	for version, want := range map[Version]budget.Credits{version8: 60, version9: 66} {
		r, check := tracedReplicas(t, version)
		b := &editedBucket{t: t, r: r}
		b.edit(bucketShape{100, "user", time.Hour})
		b.reserve(1, 40)
		b.apply(settleOf(1, 40))
		r.at(t, r.a.T().Add(4*time.Minute))
		b.edit(bucketShape{100, "id", time.Hour})
		b.want(want)
		if err := check(); err != nil {
			t.Error(err)
		}
	}
}
