package twin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// slidingLimit is the kind of a limit whose windows are parts of its period, called slots: what is
// charged in the current window and in the slots before it stays within the amount
// (SlidingLease!InBudget). A charge counts from when its lease is over, which is when its window
// is; or from the tick of that window before whose end its holder told to have spent it (spent.go).
type slidingLimit struct {
	windowLimit
	past    []*window // those before the current one that count, oldest first
	watches watches
	timed   map[string]*accountCharges // the charges of timed leases, by key
	// nextSweep is the window in which idle keys are next forgotten, once in a period.
	nextSweep int64
}

func (l *slidingLimit) rules() kindRules { return kindRules{InBudget, "Charged", "Slides", false} }

func (l *slidingLimit) wrong(e *trace.Event) string {
	pace := l.pace()
	switch {
	case pace == 0 || e.Amount > mostCredits || l.burst != 0 || l.align != "" || l.zoneName != "":
		return "it has a burst, a calendar, or numbers that are too large"
	case l.slots < 1 || l.slots > mostSlots:
		return fmt.Sprintf("a sliding limit has 1 to %d slots", mostSlots)
	case l.span != (pace+l.slots-1)/l.slots: // SlidingLease: (M-1)*LMax < N*S
		return "its slots must fill its period and half a percent more, " +
			"and are no longer than that takes"
	}
	return ""
}

func (l *slidingLimit) memory(int64) int64 { return l.slots * l.span }

// since: a charge counts in the window of the last instant at which it may be spent.
func (l *slidingLimit) since() int64 { return (l.number - l.slots) * l.span }

func (l *slidingLimit) roll(_ *model, w *window) *Violation {
	if w != nil {
		l.past = append(l.past, w)
	}
	for len(l.past) > 0 && l.past[0].number < l.number-l.slots {
		l.past[0].byKey, l.past[0] = nil, nil
		l.past = l.past[1:]
	}
	if l.number >= l.nextSweep {
		l.nextSweep = l.number + l.slots
		maps.DeleteFunc(l.timed, func(key string, _ *accountCharges) bool {
			return l.timedOf(key).sum == 0
		})
		l.watches.recycle(l.limit)
	}
	return nil
}

// before returns what key is charged in the windows before the current one, and counts.
func (l *slidingLimit) before(key string) (sum int64) {
	for _, w := range l.past {
		for tick, n := range w.charged(key) {
			if n != 0 && l.leaves(w.number, tick) > l.m.T {
				sum += n
			}
		}
	}
	return sum
}

func (l *slidingLimit) left(key string) int64 {
	return l.windowLimit.left(key) - l.before(key) - l.timedOf(key).sum
}

// timedOf returns the charges of key's timed leases that count now.
func (l *slidingLimit) timedOf(key string) *accountCharges {
	x := l.timed[key]
	if x == nil {
		return &accountCharges{}
	}
	x.drop(l.m.T - l.memory(0))
	return x
}

func (l *slidingLimit) maxTTL(int64) int64 { return l.per }

func (l *slidingLimit) move(key string, from, to, n int64) {
	x := l.timedOf(key)
	x.addTimed(from, -n)
	x.addTimed(to, n)
}

func (l *slidingLimit) takeBack(g *lease, n int64) {
	if g.timed != nil {
		l.timedOf(g.key).addTimed(g.ends, -n)
	}
}

// frees: a charge stops counting at now+d, and something is left then.
func (l *slidingLimit) frees(key string, now, d int64) (bool, step) {
	left, ends := l.left(key), false
	free := func(leaves, n int64) {
		if n > 0 && now < leaves && leaves <= now+d {
			left, ends = left+n, ends || leaves == now+d
		}
	}
	for _, g := range l.parts.own {
		free(g.countsUntil(), g.size)
	}
	for _, c := range l.timedOf(key).list {
		free(c.at+l.memory(0), c.n)
	}
	for _, w := range append(slices.Clone(l.past), l.current) {
		for tick, n := range w.charged(key) {
			if n > 0 {
				free(l.leaves(w.number, tick), n)
			}
		}
	}
	return ends && left > 0, deniesSlides
}

func (l *slidingLimit) charge(m *model, g, _ *lease) step {
	m.watch(g, &l.watches)
	taken := grants
	if l.timedOf(g.key).sum > 0 || l.before(g.key) > 0 {
		taken = grantsPast
	}
	if g.timed != nil {
		l.chargeTimed(g.key, g.ends, g.amount)
	}
	return taken
}

// chargeTimed charges key n credits that may be spent until an instant.
func (l *slidingLimit) chargeTimed(key string, until, n int64) {
	if l.timed == nil {
		l.timed = make(map[string]*accountCharges)
	}
	x := l.timedOf(key)
	if len(x.list) == 0 {
		l.timed[key], x.rounding = x, rounding{}
	}
	x.addTimed(until, n)
}

// leaves returns the first instant at which what is charged to a tick of window number counts no
// more: a period after the end of the tick.
func (l *slidingLimit) leaves(number int64, tick int) int64 {
	return (number+l.slots)*l.span + l.over(tick)
}

func (l *slidingLimit) counted() int64 { return l.leaves(l.number, lastTick) }

// waits: more is left at now+d than just before, since what was charged to a tick counts no more.
func (l *slidingLimit) waits(key string, now, d int64) (bool, step) {
	switch {
	case l.empty():
		return l.windowLimit.waits(key, now, d)
	case now+d == l.counted():
		return l.current.used(key) > 0, denies
	}
	left := l.left(key)
	for _, w := range append(slices.Clone(l.past), l.current) {
		for tick, n := range w.charged(key) {
			leaves := int64(0)
			if n > 0 {
				leaves = l.leaves(w.number, tick)
			}
			if leaves <= now {
				continue
			}
			if left += n; left > 0 && leaves == now+d {
				return true, deniesSlides
			}
		}
	}
	return false, deniesSlides
}

func (l *slidingLimit) judge(m *model, _ string) judge {
	return &slidingJudge{per: m.slidingPeriod(l.limit)}
}
