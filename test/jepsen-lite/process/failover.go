//go:build linux

package process

import (
	"fmt"
	"slices"
	"time"
)

// The targets of a failover with default settings, held when kills are measured.
const (
	targetMedian = 700 * time.Millisecond // of a leader that hangs; one that dies is noticed at once
	targetP99    = 1500 * time.Millisecond
	// enoughKills is how many make the targets mean something.
	enoughKills = 20
)

// failovers are what followed the kills of leaders.
type failovers struct {
	lengths []time.Duration // from the last grant before, or the kill, to the first one after
	epochs  []time.Duration // from the kill until an epoch was open: then it is the limiters' turn
	// admitting counts those in which limiters surely admitted from what they held.
	admitting int
}

// failoversOf measures the gaps in grants around the kills, which are relative to the
// campaign's start.
func failoversOf(gaps []gap, kills []time.Duration) (f failovers) {
	for _, kill := range kills {
		i := slices.IndexFunc(gaps, func(g gap) bool { return g.open > kill })
		if i < 0 {
			continue
		}
		// What the killed one had granted last may be told by its successor alone.
		gap := gaps[i]
		f.lengths = append(f.lengths, gap.to-min(gap.from, kill))
		f.epochs = append(f.epochs, gap.open-kill)
		if gap.admitted > 0 {
			f.admitting++
		}
	}
	return f
}

// checkFailovers measures what followed the kills of a series of them.
func (s *stage) checkFailovers(gaps []gap) {
	if s.o.Kills == 0 {
		return
	}
	var kills []time.Duration
	for _, at := range s.out.kills {
		kills = append(kills, s.out.into(at))
	}
	f := failoversOf(gaps, kills)
	n := len(f.lengths)
	if n < s.o.Kills {
		s.fail(judgeFailover, "of %d killed leaders only %d were followed by a grant", s.o.Kills, n)
	}
	if n > 0 && f.admitting == 0 {
		s.fail(judgeFailover, "no limiter admitted anything in any gap")
	}
	median, p99 := rank(f.lengths, 50), rank(f.lengths, 99)
	text := fmt.Sprintf("%d gaps in grants: median %.3f s, p99 %.3f s, the longest %.3f s; until "+
		"an epoch was open: median %.2f s, the longest %.2f s", n, median.Seconds(), p99.Seconds(),
		rank(f.lengths, 100).Seconds(), rank(f.epochs, 50).Seconds(),
		rank(f.epochs, 100).Seconds())
	s.out.figure(judgeFailover, "%s", text)
	s.say("%s", text)
	if s.o.Loss == LossStall {
		if rank(f.lengths, 100) > s.o.stallBound() {
			s.fail(judgeFailover, "%s; want none longer than %s", text, s.o.stallBound())
		}
	} else if n >= enoughKills && (median >= targetMedian || p99 >= targetP99) {
		s.fail(judgeFailover, "%s; want a median below %s and a p99 below %s", text, targetMedian,
			targetP99)
	}
}

// rank returns a percentile by the nearest rank, or 0 of nothing.
func rank(of []time.Duration, percent int) time.Duration {
	if len(of) == 0 {
		return 0
	}
	of = slices.Sorted(slices.Values(of))
	return of[max((len(of)*percent+99)/100-1, 0)]
}
