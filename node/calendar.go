package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/zones"
)

const (
	// calendarEvery is how often a leader reads the voters' wall clocks.
	calendarEvery = 5 * time.Second
	// zonesEvery is how many of these rounds lie between two checks of the time zones' rules.
	zonesEvery = 12
	// calendarTolerance is how far off calendar time may be before it is corrected. A smaller error is
	// not worth it: every lease is cut short once a leap is announced.
	calendarTolerance = 250 * time.Millisecond
	// minRewind is how far calendar time must be ahead to be rewound. A slow-down takes twice as long
	// as it corrects.
	minRewind = 10 * time.Minute
	// rewindDelay is how long it must have been so far ahead. Wall clocks are often far behind after a
	// boot, until they are synchronized.
	rewindDelay = 5 * time.Minute
)

// calendarKeeper has calendar time follow the wall clocks, while this node leads. Safety does not
// depend on it, even if clocks are wrong: the state machine takes corrections in safe steps only
// (CalendarLeap.tla). Its readings also keep the node's majorityClock.
type calendarKeeper struct {
	n   *Node
	log *slog.Logger

	mu sync.Mutex
	// rewindAt is when a rewind is due, on Config.Clock, or 0 if calendar time is not far ahead.
	rewindAt time.Duration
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
		var clocks voterClocks
		if k.n.IsLeader() {
			clocks = k.n.readClocks(ctx, 0)
			k.n.majorityClock.update(clocks.median)
		}
		if !k.isNeeded() {
			k.noteLead(0)
			continue
		}
		if err := k.correctBy(ctx, clocks); err != nil {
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

func (k *calendarKeeper) hasAnnouncedLeap() (announced bool) {
	k.n.fsm.View(func(s *fsm.State) { announced = s.NextLeap() != 0 })
	return announced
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
// It tries twice, because the first entry may apply an announced leap, which outdates its command.
func (k *calendarKeeper) correctBy(ctx context.Context, clocks voterClocks) error {
	for attempt := 1; ; attempt++ {
		cmd, err := k.correction(ctx, clocks)
		if cmd == nil {
			return err
		}
		res, err := k.n.committer.propose(ctx, fsm.Command{Calendar: cmd})
		switch {
		case err != nil:
			return err
		case res.Code == fsm.CodeDone:
			k.log.Info("calendar corrected", "leap", cmd.Leap, "slow", cmd.Slow, "rewind", cmd.Rewind)
			return nil
		case attempt == 2:
			return fmt.Errorf("%s: %s", res.Code, res.Detail)
		}
	}
}

// correction returns the correction that is due, or nil. The command names the revision of the
// calendar that it was decided on, so that no correction is made twice.
func (k *calendarKeeper) correction(
	ctx context.Context, clocks voterClocks,
) (*fsm.SetCalendar, error) {
	wall, now, ok := k.read(ctx)
	if !ok || clocks.count == 0 {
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
	lead := -clocks.correction(ahead)
	if now.Set && k.noteLead(lead) && now.LeapBy >= 0 && now.Time.Add(-lead) >= budget.MinCalendar {
		return &fsm.SetCalendar{Revision: now.Revision, Rewind: lead}, nil
	}
	return leapOrSlowDown(now, ahead, clocks.median), nil
}

// leapOrSlowDown returns the command that corrects a calendar which is ahead of this node's wall
// clock by a duration, or nil if the pending correction suffices.
func leapOrSlowDown(now fsm.CalendarStatus, ahead time.Duration, clocks median) *fsm.SetCalendar {
	pending := now.LeapBy - now.Owed
	by := clocks.correction(ahead + pending)
	if by == 0 {
		return nil
	}
	by += pending // a command replaces the pending correction
	switch {
	case by > 0:
		return &fsm.SetCalendar{Revision: now.Revision, Leap: by}
	case now.LeapBy.Abs() > time.Nanosecond: // the smallest leap cancels a wrong leap or rewind
		return &fsm.SetCalendar{Revision: now.Revision, Leap: time.Nanosecond}
	case by == 0 || now.LeapIn > 0:
		return nil
	}
	return &fsm.SetCalendar{Revision: now.Revision, Slow: min(-by, budget.MaxPer)}
}

// noteLead records how far calendar time is ahead of the voters' wall clocks, and reports whether a
// rewind is due.
func (k *calendarKeeper) noteLead(lead time.Duration) (rewind bool) {
	k.n.wallWatch.noteCalendar(lead)
	now := k.n.cfg.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	if lead < minRewind {
		k.rewindAt = 0
	} else if k.rewindAt == 0 {
		k.rewindAt = now + rewindDelay
	}
	return k.rewindAt != 0 && k.rewindAt <= now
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
