package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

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
	// clockTimeout bounds how long reading a wall clock takes. A reading may be off by half of that.
	clockTimeout = calendarTolerance
	// maxApart is how far apart two wall clocks may be. One that is further off is ignored.
	maxApart = 100 * 365 * 24 * time.Hour
)

// calendarKeeper has calendar time follow the wall clocks, while this node leads. Safety does not
// depend on it, even if clocks are wrong: the state machine takes corrections in safe steps only
// (CalendarLeap.tla). No clock is read in a cluster in which no limit follows the calendar.
type calendarKeeper struct {
	n    *Node
	log  *slog.Logger
	wall func() time.Time
}

func newCalendarKeeper(n *Node) *calendarKeeper {
	wall := n.cfg.Wall
	if wall == nil {
		wall = time.Now
	}
	return &calendarKeeper{n: n, log: n.log, wall: wall}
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
func (k *calendarKeeper) isNeeded() (set bool) {
	if k.n.leadership.current.Load() == nil {
		return false
	}
	k.n.fsm.View(func(s *fsm.State) { set = s.CalendarAt(0).Set })
	return set
}

// read returns the calendar as it is now, and this node's wall clock. It reports false if this node
// does not lead, or was put to sleep between reading the one and the other.
func (k *calendarKeeper) read() (wall time.Time, now fsm.CalendarStatus, ok bool) {
	clock := k.n.leadership.current.Load()
	if clock == nil {
		return wall, now, false
	}
	at := clock.now()
	wall = k.wall()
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

// correct proposes a correction, if one is due. The command names the revision of the calendar
// that it was decided on, so that no correction is made twice.
func (k *calendarKeeper) correct(ctx context.Context) error {
	started, before := k.n.cfg.Clock(), k.wall().Round(0) // Round drops the monotonic reading
	clocks := k.readClocks(ctx)
	wall, now, ok := k.read()
	if !ok || now.LeapIn > 0 {
		return nil
	}
	// The other clocks were read relative to this one, so its step would count as one of all clocks.
	if step := wall.Sub(before) - (k.n.cfg.Clock() - started); step.Abs() > calendarTolerance {
		return fmt.Errorf("this node's wall clock stepped by %s while the others were read", step)
	}
	if !now.Set && !clocks.knowsLow {
		return errors.New("too few voters reported their wall clocks")
	}
	// now.Owed is slowed down already, without another command.
	by := clocks.correction(now.Time.Sub(budget.CalendarOf(wall)) - now.Owed)
	if by == 0 {
		return nil
	}
	cmd := fsm.SetCalendar{Revision: now.Revision}
	if by -= now.Owed; by > 0 {
		cmd.Leap = by
	} else if cmd.Slow = min(-by, budget.MaxPer); cmd.Slow == 0 {
		return nil // a leap by nothing
	}
	res, err := k.n.committer.propose(ctx, fsm.Command{Calendar: &cmd})
	if err != nil {
		return err
	}
	if res.Code != fsm.CodeDone {
		return fmt.Errorf("%s: %s", res.Code, res.Detail)
	}
	k.log.Info("calendar corrected", "calendar", now.Time.UTC(), "leap", cmd.Leap, "slow", cmd.Slow)
	return nil
}

// readClocks reads the wall clocks of all voters, each as the time that it is ahead of this node's.
func (k *calendarKeeper) readClocks(ctx context.Context) median {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	var voters int
	var mu sync.Mutex
	var known []time.Duration
	var reading sync.WaitGroup
	for _, s := range k.n.members.configuration() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == k.n.id {
			mu.Lock()
			known = append(known, 0)
			mu.Unlock()
			continue
		}
		reading.Go(func() {
			ahead, err := k.readClock(ctx, k.n.members.apiOf(string(s.ID)))
			if err != nil {
				k.log.Debug("failed to read a wall clock", "member", s.ID, "error", err)
				return
			}
			mu.Lock()
			known = append(known, ahead)
			mu.Unlock()
		})
	}
	reading.Wait()
	return medianOf(known, voters)
}

// readClock returns how far another node's wall clock is ahead of this one's.
func (k *calendarKeeper) readClock(ctx context.Context, api string) (time.Duration, error) {
	if api == "" {
		return 0, errors.New("its API address is not known")
	}
	sent, before := k.n.cfg.Clock(), k.wall()
	theirs, err := k.n.server.ReadClock(ctx, api)
	if err != nil {
		return 0, err
	}
	took := k.n.cfg.Clock() - sent
	if took > clockTimeout {
		return 0, fmt.Errorf("reading it took %s", took)
	}
	ahead := theirs.Sub(before.Add(took / 2))
	if ahead.Abs() > maxApart {
		return 0, fmt.Errorf("its wall clock shows %s", theirs)
	}
	return ahead, nil
}

// prepare sets the calendar and the time zones that a budget needs before it is put. If that fails,
// the state machine refuses the budget and says why.
func (k *calendarKeeper) prepare(ctx context.Context, b budget.Budget) error {
	for _, l := range b.Limits {
		if l.Align == "" {
			continue
		}
		_, now, ok := k.read()
		if !ok {
			return nil
		}
		if !now.Set {
			if err := k.correct(ctx); err != nil {
				if _, now, ok = k.read(); !ok || !now.Set { // a concurrent request may have set it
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

// median says between which bounds the median of all voters' clocks lies, though some voters did
// not answer and may be off by anything. One clock of three that is wrong by hours moves neither
// bound further than a right one could. If two clocks answer and disagree, the calendar stays as
// it is.
type median struct {
	low, high           time.Duration
	knowsLow, knowsHigh bool
}

// medianOf returns the bounds of the median of all voters' clocks, of which some are known.
func medianOf(known []time.Duration, voters int) (m median) {
	known = slices.Sorted(slices.Values(known))
	missing := voters - len(known)
	// The bounds are reached if all missing clocks are far behind, or far ahead. Of an even number of
	// clocks, the lower bound takes the lower middle one, and the upper bound the upper one.
	if i := (voters-1)/2 - missing; i >= 0 && i < len(known) {
		m.low, m.knowsLow = known[i], true
	}
	if i := voters / 2; i < len(known) {
		m.high, m.knowsHigh = known[i], true
	}
	return m
}

// correction returns by how much calendar time must leap forward, or be slowed down if the result
// is negative. ahead is how far it is ahead of this node's wall clock. The result is 0 while
// calendar time lies where the median may be.
func (m median) correction(ahead time.Duration) time.Duration {
	switch {
	case m.knowsLow && m.low-ahead > calendarTolerance:
		return m.low - ahead
	case m.knowsHigh && m.high-ahead < -calendarTolerance:
		return m.high - ahead
	default:
		return 0
	}
}
