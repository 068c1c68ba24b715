package node

import (
	"context"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

const (
	// maxDowntime bounds the time that wall clocks add at one start. No period is longer, and a wrong
	// clock must not use up the range of cluster time.
	maxDowntime = budget.MaxPer
	// downtimeMargin is subtracted from the wall clocks' downtime. It covers usageClockTolerance, the
	// error of reading another node's clock, and small differences between correct clocks.
	downtimeMargin = time.Second
	// clockAttempts bounds how often a leader that lacks a proof of its own asks the voters, until a
	// majority has answered. After a power failure, they may not know each other's addresses yet.
	clockAttempts = 5
	// prepareTimeout bounds how long a new leader prepares its epoch before it decides requests.
	prepareTimeout = upgradeTimeout + enqueueTimeout
)

// startEpoch returns the clock of an epoch whose first entry was applied (R2). The clock starts at
// the log's cluster time, plus the time since then: see logAge and Config.CountDowntime. It also
// returns the voters' clocks, if it has read them.
//
// This node's wall clock only decides whether to ask the voters, which delays a failover by a round
// trip. It agrees with this node's own proof unless time would be lost.
func (n *Node) startEpoch(ctx context.Context, opened fsm.Applied) (*epochClock, voterClocks) {
	var loggedWall time.Time
	var calendar fsm.CalendarStatus
	n.fsm.View(func(s *fsm.State) { loggedWall, calendar = s.WallTime(), s.CalendarAt(opened.T) })
	age, partial := n.logAge.age(opened.Epoch)
	wall := n.cfg.Wall()
	unproven := wall.Sub(loggedWall.Add(age))
	calendarLags := calendar.Set && budget.CalendarOf(wall).Sub(calendar.Time)-age > calendarTolerance

	var voters voterClocks
	if opened.T > 0 && unproven.Abs() > 2*usageClockTolerance || calendarLags {
		voters = n.readClocksOfMajority(ctx, opened.Epoch, partial)
		age, _ = n.logAge.age(opened.Epoch)
		age = max(age, voters.age(n.cfg.Clock()))
	}
	start := max(opened.T.Add(age), n.cfg.Isolation.epochStart(opened.T))
	if loggedWall.IsZero() {
		return startClock(opened.Epoch, start, n.cfg.Clock), voters
	}
	if voters.count == 1 {
		n.wallWatch.noteStart(unproven, partial)
	}
	if n.cfg.CountDowntime && partial && voters.knowsLow {
		off := voters.earliestWall(n.cfg.Clock()).Sub(loggedWall.Add(downtimeMargin))
		if step := min(max(0, off), maxDowntime) - start.Sub(opened.T); step > 0 {
			start = start.Add(step)
			n.recorder.record(trace.Event{
				Kind: trace.KindDowntime, Epoch: opened.Epoch, Amount: int64(step), Stamp: int64(start)})
			n.log.Info("counted downtime by the wall clock", "downtime", step)
		}
	}
	return startClock(opened.Epoch, start, n.cfg.Clock), voters
}

// readClocksOfMajority reads the voters' clocks. With retry, it tries again until a majority has
// answered.
func (n *Node) readClocksOfMajority(ctx context.Context, epoch uint64, retry bool) voterClocks {
	for attempt := 1; ; attempt++ {
		voters := n.readClocks(ctx, epoch)
		if voters.knowsHigh || !retry || attempt == clockAttempts {
			return voters
		}
		select {
		case <-ctx.Done():
			return voters
		case <-time.After(openRetry):
		}
	}
}

// prepareEpoch commits what must precede the epoch's first decision. Nobody else can propose yet.
func (n *Node) prepareEpoch(ctx context.Context, voters voterClocks) {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	n.upgrader.upgradeNewCluster(ctx)
	if !n.calendar.isSet() {
		return
	}
	if cmd, _ := n.calendar.correction(ctx, voters); cmd == nil || cmd.Leap == 0 {
		return
	}
	// Earlier cluster versions delay every leap by a minute. The upgrader logs why it cannot proceed.
	_ = n.upgrader.upgrade(ctx)
	if err := n.calendar.correctBy(ctx, voters); err != nil {
		n.log.Warn("calendar not corrected", "error", err)
	}
}
