package node

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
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
	// proofTimeout and majorityTimeout bound how long a leader whose own age is partial waits for a
	// voter's complete age, and for the wall clocks of a majority. After an outage, the voters start
	// at different times, and may not know each other's addresses yet.
	proofTimeout, majorityTimeout = time.Second, 5 * time.Second
	// prepareTimeout bounds how long a new leader corrects the calendar before it decides requests.
	prepareTimeout = upgradeTimeout + enqueueTimeout
)

// startEpoch returns the clock of an epoch whose first entry was applied (R2). The clock starts at
// the log's cluster time, plus the time since then: see logAge and Config.CountDowntime. It also
// returns the voters' clocks, if it has read them.
//
// Asking the voters delays a failover by a round trip. The node skips that if it has proved the
// log's whole age, and its wall clock agrees with that proof.
func (n *Node) startEpoch(ctx context.Context, opened fsm.Applied) (*epochClock, voterClocks) {
	var loggedWall time.Time
	var calendar fsm.CalendarStatus
	n.fsm.View(func(s *fsm.State) { loggedWall, calendar = s.WallTime(), s.CalendarAt(opened.T) })
	age, partial := n.logAge.age(opened.Epoch)
	wall := n.cfg.Wall()
	unproven := wall.Sub(loggedWall.Add(age))
	calendarLags := calendar.Set && budget.CalendarOf(wall).Sub(calendar.Time)-age > calendarTolerance

	var voters voterClocks
	mayBeDowntime := partial && n.cfg.CountDowntime
	if opened.T > 0 && (mayBeDowntime || unproven.Abs() > 2*usageClockTolerance) || calendarLags {
		voters = n.awaitClocks(ctx, opened.Epoch)
		age, partial = n.ageWith(voters, opened.Epoch)
	}
	guess := n.cfg.Wall().Round(0)
	if voters.count > 0 && !partial && !loggedWall.IsZero() {
		guess = loggedWall.Add(age)
	}
	n.majorityClock.set(voters.median, guess)
	start := opened.T.Add(max(0, age))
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

// ageWith returns the greatest age that this node or a voter proves, and whether all are partial.
// A voter that has only just caught up has a complete age, but that says nothing about an outage.
func (n *Node) ageWith(voters voterClocks, epoch uint64) (age time.Duration, partial bool) {
	age, partial = n.logAge.age(epoch)
	now := n.cfg.Clock()
	return max(age, voters.any.at(now)), partial && voters.complete.at(now) <= age
}

// awaitClocks reads the voters' clocks, and repeats that while a voter may still prove more time.
func (n *Node) awaitClocks(ctx context.Context, epoch uint64) voterClocks {
	for began := time.Now(); ; {
		voters := n.readClocks(ctx, epoch)
		_, partial := n.ageWith(voters, epoch)
		switch waited := time.Since(began); {
		case !partial, voters.knowsHigh && (voters.ages == voters.count-1 || waited >= proofTimeout):
			return voters
		case waited >= majorityTimeout:
			n.log.Warn("too few voters reported their clocks, so limits may reset late")
			return voters
		}
		select {
		case <-ctx.Done():
			return voters
		case <-time.After(openRetry):
		}
	}
}

// prepareEpoch commits what must precede the epoch's first decision. The node rejects other
// proposals until it returns.
func (n *Node) prepareEpoch(ctx context.Context, voters voterClocks) {
	n.upgrader.upgradeToServe(ctx)
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	if !n.calendar.isSet() {
		return
	}
	cmd, _ := n.calendar.correction(ctx, voters)
	if (cmd == nil || cmd.Leap == 0) && !n.calendar.hasAnnouncedLeap() {
		return
	}
	if err := n.calendar.correctBy(ctx, voters); err != nil {
		n.log.Warn("calendar not corrected", "error", err)
	}
}
