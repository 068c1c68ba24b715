package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// TestOverrunsOweLittleOfTheParent: a limiter owed a whole limit of the parent after one wrong
// number, and leased all of it to repay that.
func TestOverrunsOweLittleOfTheParent(t *testing.T) {
	const absurd = budget.MaxAmount
	settle := func(used budget.Credits) func(*rig, []Reservation) {
		return func(r *rig, all []Reservation) {
			for i := range all {
				r.h.Settle(r.now, &all[i], Cost{used, used})
			}
		}
	}
	record := func(used budget.Credits) func(*rig, []Reservation) {
		return func(r *rig, _ []Reservation) { r.h.Record(r.now, Cost{used, used}) }
	}
	for name, c := range map[string]struct {
		metric string // of the parent's limit; the tenant's is of "a"
		report func(*rig, []Reservation)
		want   Cost
	}{
		"absurd":              {"a", settle(absurd), Cost{100, 100}},
		"moderate":            {"a", settle(30), Cost{75, 75}},
		"recorded, absurd":    {"a", record(absurd), Cost{100, 100}},
		"recorded, moderate":  {"a", record(30), Cost{30, 30}},
		"the parent's metric": {"b", settle(absurd), Cost{100, 3000}},
	} {
		t.Run(name, func(t *testing.T) {
			limits := perMinute(100, 1_000_000)
			limits[1].Metric = c.metric
			r := newRig(t, limits...)
			r.h.setLimits(limits, budget.Levels{{Budget: "team", Limits: 1}, {Budget: "org", Limits: 1}})
			r.holds(time.Minute, 15, 15)
			all := make([]Reservation, 3)
			for i := range all {
				if v := r.h.Reserve(r.now, Cost{5, 5}, &all[i], NonBlocking); v != Admitted {
					t.Fatalf("reservation %d: got %v", i, v)
				}
			}
			if c.report(r, all); !slices.Equal(r.h.Owed(), c.want) {
				t.Errorf("%v are owed, want %v", r.h.Owed(), c.want)
			}
		})
	}
}

// An owe event exempts a session from the trace checker's comparison of levels. Record never
// charges a parent's slots, so their cap must not cause one.
func TestRecordOwesNoSlots(t *testing.T) {
	limits := perMinute(100, 10)
	limits[1].Kind = budget.KindSlots
	r := newRig(t, limits...)
	r.h.setLimits(limits, budget.Levels{{Budget: "team", Limits: 1}, {Budget: "org", Limits: 1}})
	var owed []string
	r.h.rec.sink = func(e trace.Event) {
		if e.Kind == trace.KindOwe {
			owed = append(owed, e.Metric)
		}
	}
	r.h.Record(r.now, Cost{5, 1})
	if want := []string{limits[0].Metric}; !slices.Equal(owed, want) {
		t.Errorf("got owe events for %q, want %q", owed, want)
	}
}
