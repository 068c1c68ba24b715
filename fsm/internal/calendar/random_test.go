package calendar_test

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/test/testseed"
)

func restored(t *testing.T, c *calendar.Calendar) *calendar.Calendar {
	t.Helper()
	next := &calendar.Calendar{}
	if err := next.Restore(c.Snapshot()); err != nil {
		t.Fatal(err)
	}
	return next
}

// TestRandomCorrections verifies that calendar time runs at half to full speed, except for leaps
// that were announced in time, and that only valid corrections are accepted.
func TestRandomCorrections(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	c, now := &calendar.Calendar{}, budget.Instant(0)
	if _, err := c.Correct(now, 0, time.Duration(budget.MinCalendar), 0); err != nil {
		t.Fatal(err)
	}
	var leapAt budget.Instant
	var leapBy time.Duration
	for step := range 2000 {
		from, elapsed := c.TimeAt(now), time.Duration(r.Int64N(4))*budget.MaxAlignedLease/4
		c.Advance(now, now.Add(elapsed))
		now = now.Add(elapsed)
		if leapAt > 0 && leapAt <= now {
			from, leapAt = from.Add(leapBy), 0
		}
		st := c.Status(now)
		if ran := st.Time.Sub(from); ran < elapsed/2 || ran > elapsed || c.InstantOf(st.Time) != now ||
			c.LeapAt() != leapAt || c.LeapReaches(st.Time.Add(leapBy)) != (leapAt > 0) {
			t.Fatalf("step %d: the clock ran for %s in %s: %+v", step, ran, elapsed, st)
		}

		size, forward, stale := time.Duration(1+r.Int64N(60))*time.Second, r.Int64N(2), r.Uint64N(2)
		by, before := size*time.Duration(forward), c.Snapshot()
		_, err := c.Correct(now, st.Revision-stale, by, size-by)
		if (err == nil) != (stale == 0 && leapAt == 0) ||
			(err != nil) != reflect.DeepEqual(c.Snapshot(), before) {
			t.Fatalf("step %d: got %v and %+v after %+v", step, err, c.Snapshot(), before)
		}
		if err == nil && by > 0 {
			leapAt, leapBy = now.Add(budget.MaxAlignedLease), by
		}
		if err := c.Check(now, 1); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		if got := restored(t, c); !reflect.DeepEqual(got, c) {
			t.Fatalf("step %d: restored %+v, want %+v", step, got, c)
		}
	}
}

// cet is a time zone in TZif, version 1, that is always one hour ahead of UTC.
var cet = []byte("TZif\x00" + strings.Repeat("\x00", 15+19) + "\x01\x00\x00\x00\x04" +
	"\x00\x00\x0e\x10\x00\x00CET\x00")

func TestZones(t *testing.T) {
	c := &calendar.Calendar{}
	put := func(name, version string, accept bool) (*budget.Zone, error) {
		return c.PutZone(calendar.ZoneRules{Name: name, Version: version, Data: cet},
			func(*budget.Zone) bool { return accept })
	}
	for _, tt := range []struct {
		name, version, want string
		accept, stored      bool
		err                 error
	}{
		{"A", "2", "", false, false, calendar.ErrRejected},
		{"A", "2", "2", true, true, nil},
		{"A", "2", "2", true, false, nil},
		{"A", "1", "2", true, false, nil},
		{"A", "3", "2", false, false, calendar.ErrRejected},
		{"A", "3", "3", true, true, nil},
		{"B", "1", "1", true, true, nil},
		{budget.UTCZone, "9", "", true, false, nil},
	} {
		zone, err := put(tt.name, tt.version, tt.accept)
		got := restored(t, c).ZoneVersion(tt.name)
		if (zone != nil) != tt.stored || !errors.Is(err, tt.err) || got != tt.want {
			t.Errorf("%+v: got %v, %v and version %q", tt, zone, err, got)
		}
	}
	if got := c.ZonesBefore("3"); !slices.Equal(got, []string{"B"}) {
		t.Errorf("got %q before version 3, want B", got)
	}

	supports := func(zone string) bool {
		return c.Supports([]budget.Limit{{}, {Align: budget.AlignDay, Zone: zone}}) == nil
	}
	if supports("A") {
		t.Error("a calendar that is not set supports an aligned limit")
	}
	if _, err := c.Correct(0, 0, time.Duration(budget.MinCalendar), 0); err != nil {
		t.Fatal(err)
	}
	if !supports("A") || !supports(budget.UTCZone) || supports("C") {
		t.Error("the calendar must support the zones A and UTC, and not C")
	}

	for n := 2; n <= calendar.MaxZones; n++ {
		_, err := put("Z"+strconv.Itoa(n), "1", true)
		if errors.Is(err, calendar.ErrFull) != (n == calendar.MaxZones) {
			t.Fatalf("with %d zones: got %v", n, err)
		}
	}
}
