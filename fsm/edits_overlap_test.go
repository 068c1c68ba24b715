package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// overlapFixture edits the keyed budget "b" and spends from its key "k".
type overlapFixture struct {
	t     *testing.T
	r     *replicas
	label string
}

func newOverlapFixture(t *testing.T, v Version) *overlapFixture {
	r, check := tracedReplicas(t, v)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Error(err)
		}
	})
	r.mustApply(t, r.a.T(), correct(r, SetCalendar{Leap: time.Duration(budget.MinCalendar)}))
	return &overlapFixture{t: t, r: r}
}

func (f *overlapFixture) edit(pause time.Duration, label string, limits ...budget.Limit) {
	f.t.Helper()
	c := keyed(put("b", limits...))
	c.PutBudget.Budget.Template, f.label = "{"+label+"}", label
	c.PutBudget.Budget = c.PutBudget.Budget.Canonical()
	f.r.mustApply(f.t, f.r.a.T().Add(pause), c)
}

func (f *overlapFixture) spend(pause time.Duration, id byte, n budget.Credits) {
	f.t.Helper()
	c := reserveOf(id, "b", n)
	c.Reserve.Whom.Labels, c.Reserve.TTL = budget.Labels{{Name: f.label, Value: "k"}}, time.Second
	f.r.mustApply(f.t, f.r.a.T().Add(pause), c)
}

// wantLeft checks the longest limit, at once and after the short limits have been deleted.
func (f *overlapFixture) wantLeft(want budget.Credits) {
	f.t.Helper()
	for _, pause := range []time.Duration{0, 3 * oneDay} {
		f.r.at(f.t, f.r.a.T().Add(pause))
		st, _ := f.r.a.Budget("b", "k")
		if got := st.Limits[len(st.Limits)-1].Left; got != want {
			f.t.Errorf("after %v: %d credits are left, want %d", pause, got, want)
		}
	}
}

// One edit retires a short limit, and the next one a long limit that had counted the same usage.
func TestUsageOfLimitsReplacedInTurnCountsOnce(t *testing.T) {
	month := budget.Limit{Metric: "m", Amount: 100, Align: budget.AlignMonth}
	sliding := limitOfKind(budget.KindSliding, 100, 30*oneDay)
	bucket := limitOfKind(budget.KindBucket, 20, 10*time.Hour)
	smaller := bucket
	smaller.Burst = 2
	day := budget.Limit{Metric: "m", Amount: 20, Align: budget.AlignDay}
	for _, age := range []time.Duration{time.Hour, 40 * oneDay} {
		for _, long := range []budget.Limit{month, sliding} {
			for _, short := range [][]budget.Limit{{bucket, smaller}, {bucket}, {day, bucket}, {day}} {
				t.Run(fmt.Sprint(age, long, short), func(t *testing.T) {
					f := newOverlapFixture(t, LatestVersion)
					f.edit(0, "user", short[0], long)
					f.spend(age, 1, 6)
					edited := append([]budget.Limit{long}, short[1:]...)
					f.edit(time.Hour, "user", edited...)
					f.spend(time.Hour, 2, 1)
					f.edit(time.Hour, "id", edited...)
					f.r.mustApply(t, f.r.a.T(), correct(f.r, SetCalendar{Leap: time.Second}))
					f.wantLeft(93)
					f.edit(0, "user", long, short[0])
					f.wantLeft(93)
				})
			}
		}
	}
}

// Only an equal window omits the charges of a limit that retired earlier, and only from version 9.
func TestOverlappingLimitsPassOnAllUsage(t *testing.T) {
	day := budget.Limit{Metric: "m", Amount: 20, Align: budget.AlignDay}
	long := limitOfKind(budget.KindSliding, 100, 30*oneDay)
	for name, tt := range map[string]struct {
		version Version
		sibling budget.Limit
		want    budget.Credits
	}{
		"both limits have the usage":   {version9, long, 94},
		"version 8 replays as before":  {version8, long, 88},
		"the sibling has forgotten it": {version9, limitOfKind(budget.KindSliding, 9, time.Minute), 94},
	} {
		t.Run(name, func(t *testing.T) {
			f := newOverlapFixture(t, tt.version)
			f.edit(0, "user", day)
			f.edit(time.Hour, "user", day, tt.sibling)
			f.spend(time.Hour, 1, 6)
			f.edit(time.Hour, "user", tt.sibling)
			f.edit(3*time.Hour, "id", long)
			f.wantLeft(tt.want)
		})
	}
}

// A shorter limit covered a first-hit limit that was replaced with it, which ended a key's window.
func TestRenameKeepsAFirstHitWindowBesideAnotherLimit(t *testing.T) {
	firstHit := budget.Limit{Metric: "m", Amount: 100, Per: 5 * oneDay, FirstHit: true}
	for _, short := range []budget.Limit{
		limitOfKind(budget.KindWindow, 10, time.Second),
		limitOfKind(budget.KindBucket, 10, time.Minute),
		{Metric: "m", Amount: 10, Align: budget.AlignDay},
		{Metric: "m", Amount: 10, Per: time.Hour, FirstHit: true},
	} {
		t.Run(fmt.Sprint(short), func(t *testing.T) {
			f := newOverlapFixture(t, LatestVersion)
			f.edit(4*oneDay+time.Hour, "user", short, firstHit)
			f.spend(time.Hour, 1, 6)
			f.edit(time.Hour, "id", short, firstHit)
			f.wantLeft(94)
			f.spend(0, 2, 10) // The short limit does not count the open window.
			f.r.at(t, f.r.a.T().Add(7*oneDay))
			f.wantLeft(100)
		})
	}
}
