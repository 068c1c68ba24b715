package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/leased-io/leased/budget/zones"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
)

const (
	// calendarEvery is how often a leader reads the voters' wall clocks, once any limit follows the
	// calendar.
	calendarEvery = 5 * time.Second
	// zonesEvery is how many of these rounds lie between two checks of the time zones' rules.
	zonesEvery = 12
	// calendarTolerance is how far off calendar time may be before it is corrected. A smaller error is
	// not worth it: every lease is cut short once a leap is announced.
	calendarTolerance = 250 * time.Millisecond
)

// calendarKeeper has calendar time follow the wall clocks, while this node leads. Safety does not
// depend on it, even if clocks are wrong: the state machine takes corrections in safe steps only
// (CalendarLeap.tla). It does nothing in a cluster in which no limit follows the calendar.
type calendarKeeper struct {
	n   *Node
	log *slog.Logger
}

// run keeps the calendar until ctx ends.
func (k *calendarKeeper) run(ctx context.Context) {
	tick := time.NewTicker(calendarEvery)
	defer tick.Stop()
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !k.isNeeded() {
			k.n.wallWatch.noteCalendar(0)
			continue
		}
		if err := k.correct(ctx); err != nil {
			k.log.Warn("calendar not corrected", "error", err)
		}
		if round%zonesEvery == 0 {
			k.renewZones(ctx)
		}
	}
}

// isNeeded reports whether this node leads a cluster that has a calendar.
func (k *calendarKeeper) isNeeded() bool { return k.n.IsLeader() && k.isSet() }

func (k *calendarKeeper) isSet() (set bool) {
	k.n.fsm.View(func(s *fsm.State) { set = s.CalendarAt(0).Set })
	return set
}

// read returns the calendar as it is now, and this node's wall clock. It reports false if this node
// does not lead, or was put to sleep between reading the one and the other.
func (k *calendarKeeper) read(
	ctx context.Context,
) (wall time.Time, now fsm.CalendarStatus, ok bool) {
	clock := k.n.leadership.clockFor(ctx)
	if clock == nil {
		return wall, now, false
	}
	at := clock.now()
	wall = k.n.cfg.Wall().Round(0) // Round drops the monotonic reading
	if clock.now().Sub(at) > clockTimeout {
		return wall, now, false
	}
	k.n.fsm.View(func(s *fsm.State) {
		now = s.CalendarAt(at)
		if !now.Set {
			now.Time = budget.Calendar(max(at, s.T()))
		}
	})
	return wall, now, true
}

// correct reads the voters' clocks, and proposes a correction if one is due.
func (k *calendarKeeper) correct(ctx context.Context) error {
	return k.correctBy(ctx, k.n.readClocks(ctx, 0))
}

// correctBy proposes a correction, if one is due.
func (k *calendarKeeper) correctBy(ctx context.Context, clocks voterClocks) error {
	cmd, err := k.correction(ctx, clocks)
	if cmd == nil {
		return err
	}
	res, err := k.n.committer.propose(ctx, fsm.Command{Calendar: cmd})
	if err != nil {
		return err
	}
	if res.Code != fsm.CodeDone {
		return fmt.Errorf("%s: %s", res.Code, res.Detail)
	}
	k.log.Info("calendar corrected", "leap", cmd.Leap, "slow", cmd.Slow)
	return nil
}

// correction returns the correction that is due, or nil. The command names the revision of the
// calendar that it was decided on, so that no correction is made twice.
func (k *calendarKeeper) correction(
	ctx context.Context, clocks voterClocks,
) (*fsm.SetCalendar, error) {
	wall, now, ok := k.read(ctx)
	if !ok || now.LeapIn > 0 || clocks.count == 0 {
		return nil, nil
	}
	// The other clocks were read relative to this one, so its step would count as one of all clocks.
	step := wall.Sub(clocks.wall) - (k.n.cfg.Clock() - clocks.mono)
	if step.Abs() > calendarTolerance {
		return nil, fmt.Errorf("this node's wall clock stepped by %s while the others were read", step)
	}
	if !now.Set && !clocks.knowsLow {
		return nil, errors.New("too few voters reported their wall clocks")
	}
	ahead := now.Time.Sub(budget.CalendarOf(wall))
	if now.Set {
		k.n.wallWatch.noteCalendar(-clocks.correction(ahead))
	}
	by := clocks.correction(ahead - now.Owed) // now.Owed is slowed down without another command
	if by == 0 {
		return nil, nil
	}
	cmd := &fsm.SetCalendar{Revision: now.Revision}
	if by -= now.Owed; by > 0 {
		cmd.Leap = by
	} else if cmd.Slow = min(-by, budget.MaxPer); cmd.Slow == 0 {
		return nil, nil // a leap by nothing
	}
	return cmd, nil
}

// leapAfterStep returns the leap that is due after this node's wall clock has stepped forward, or
// nil. It blocks for at most clockTimeout.
func (k *calendarKeeper) leapAfterStep() *fsm.SetCalendar {
	if !k.isNeeded() {
		return nil
	}
	ctx := context.Background()
	cmd, _ := k.correction(ctx, k.n.readClocks(ctx, 0)) // run tries again, and logs the error
	if cmd == nil || cmd.Leap == 0 {
		return nil
	}
	return cmd
}

// prepare sets the calendar and the time zones that a budget needs before it is put. If that fails,
// the state machine refuses the budget and says why.
func (k *calendarKeeper) prepare(ctx context.Context, b budget.Budget) error {
	for _, l := range b.Limits {
		if l.Align == "" {
			continue
		}
		_, now, ok := k.read(ctx)
		if !ok {
			return nil
		}
		if !now.Set {
			if err := k.correct(ctx); err != nil {
				if _, now, ok = k.read(ctx); !ok || !now.Set { // a concurrent request may have set it
					k.log.Warn("calendar not set", "error", err)
				}
			}
		}
		if err := k.commitZone(ctx, l.Zone); err != nil {
			return err
		}
	}
	return nil
}

// commitZone commits the rules of a time zone, unless the state has the same or later ones.
func (k *calendarKeeper) commitZone(ctx context.Context, name string) error {
	var committed string
	k.n.fsm.View(func(s *fsm.State) { committed = s.ZoneVersion(name) })
	if name == budget.UTCZone || committed >= zones.Version {
		return nil
	}
	data, err := zones.Find(name)
	if err != nil {
		return fmt.Errorf("zone: %w", err)
	}
	rules := &fsm.ZoneRules{Name: name, Version: zones.Version, Data: data}
	_, err = k.n.committer.propose(ctx, fsm.Command{Calendar: &fsm.SetCalendar{Zone: rules}})
	return err
}

// renewZones commits rules that this node has in a later version than the state. While they would
// change a window that has begun they are refused, and committed in a later round.
func (k *calendarKeeper) renewZones(ctx context.Context) {
	var names []string
	k.n.fsm.View(func(s *fsm.State) { names = s.ZonesBefore(zones.Version) })
	for _, name := range names {
		if err := k.commitZone(ctx, name); err != nil {
			k.log.Warn("zone not renewed", "zone", name, "error", err)
		}
	}
}
