package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/transport"
)

const (
	// clockTimeout bounds how long reading a wall clock takes. A reading may be off by half of that.
	clockTimeout = calendarTolerance
	// maxApart is how far apart two wall clocks may be. One that is further off is ignored.
	maxApart = 100 * 365 * 24 * time.Hour
)

// voterClocks is one reading of the clocks of all voters. The zero value has no reading.
type voterClocks struct {
	// median is that of the wall clocks, each as the time that it is ahead of this node's.
	median
	count int // of the voters, whether they answered or not
	// wall and mono are this node's clocks before it asked.
	wall time.Time
	mono time.Duration
	// any is the greatest age of the log that another voter has reported, and complete the greatest
	// that is not partial. ages counts those voters.
	any, complete reportedAge
	ages          int
}

// reportedAge is an age of the log, and this node's clock when it learned that age.
type reportedAge struct{ age, received time.Duration }

// at returns the age when this node's clock shows mono, or 0 if none was reported.
func (r reportedAge) at(mono time.Duration) time.Duration {
	if r.age == 0 {
		return 0
	}
	return r.age + mono - r.received
}

// addAge takes a voter's answer, which arrived when this node's clock showed mono.
func (v *voterClocks) addAge(log transport.LogAge, mono time.Duration) {
	if log.Age <= 0 {
		return
	}
	v.ages++
	if log.Age > v.any.at(mono) {
		v.any = reportedAge{log.Age, mono}
	}
	if !log.Partial && log.Age > v.complete.at(mono) {
		v.complete = reportedAge{log.Age, mono}
	}
}

// earliestWall returns the lower bound of the median wall time, when this node's clock shows mono.
func (v voterClocks) earliestWall(mono time.Duration) time.Time {
	return v.wall.Add(v.low + mono - v.mono)
}

// readClocks reads the wall clocks of all voters. Unless epoch is 0, it also asks them for the age
// of the stamps that precede that epoch.
func (n *Node) readClocks(ctx context.Context, epoch uint64) voterClocks {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	v := voterClocks{wall: n.cfg.Wall().Round(0)} // Round drops the monotonic reading
	v.mono = n.cfg.Clock()
	var mu sync.Mutex
	var known []time.Duration
	var reading sync.WaitGroup
	for _, s := range n.members.configuration() {
		if s.Suffrage != raft.Voter {
			continue
		}
		v.count++
		reading.Go(func() {
			ahead, age, err := n.readClock(ctx, string(s.ID), epoch)
			if err != nil {
				n.log.Debug("failed to read a wall clock", "member", s.ID, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				known = append(known, ahead)
			}
			v.addAge(age, n.cfg.Clock())
		})
	}
	reading.Wait()
	v.median = medianOf(known, v.count)
	return v
}

// readClock returns how far a voter's wall clock is ahead of this node's, and the age that it has
// proved. The age is valid even with an error.
func (n *Node) readClock(
	ctx context.Context, id string, epoch uint64,
) (ahead time.Duration, age transport.LogAge, err error) {
	if id == n.id {
		return 0, age, nil
	}
	api := n.members.apiOf(id)
	if api == "" {
		return 0, age, errors.New("its API address is not known")
	}
	sent, before := n.cfg.Clock(), n.cfg.Wall().Round(0)
	theirs, age, err := n.server.ReadClockAndLogAge(ctx, api, epoch)
	if err != nil {
		return 0, age, err
	}
	took := n.cfg.Clock() - sent
	if took > clockTimeout {
		return 0, age, fmt.Errorf("reading it took %s", took)
	}
	ahead = theirs.Sub(before.Add(took / 2))
	if ahead.Abs() > maxApart {
		return 0, age, fmt.Errorf("its wall clock shows %s", theirs)
	}
	return ahead, age, nil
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
