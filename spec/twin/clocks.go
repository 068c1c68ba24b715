package twin

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"sort"
	"time"
)

// Check 2: cluster time does not outrun any recorder's clock.
//
//	NeverFast == \A i, j \in Eff : i < j =>
//	               done[j].stamp - done[i].stamp <= LMax * (done[j].append - done[i].read)
//
// The model (ClusterClock) compares stamps with real time. A trace has only clocks, each of which
// is within rho of real time. So the same inequality must hold on each clock, with LMax widened to
// (1+rho)/(1-rho). Recorders on one host share a clock, and are thereby compared with each other.

const (
	million = 1_000_000
	// rounding is how many nanoseconds two conversions of readings can lose.
	rounding = 2
)

// drift is rho, the bound on the error of every clock's rate, in parts per million.
type drift int64

// stretch returns the most cluster time that passes while some clock advances by d.
func (rho drift) stretch(d int64) int64 {
	q, _ := mulDiv(d-rounding, million+int64(rho), million-int64(rho))
	return q
}

// sighting says that cluster time was at between two readings of a clock. A leader has one for each
// entry that it stamps, and a client for each response.
type sighting struct {
	at, before, after int64
	where             position
}

// clock is a monotonic clock that one or more recorders read.
type clock struct {
	rho    drift
	ofNode bool
	// cells has the sightings of each 2^shift nanoseconds of cluster time. The cells widen when
	// there are more than maxCells, which can hide a violation that lasts less than one cell.
	cells    map[int64]cell
	shift    int
	maxCells int
	timeline []sighting // see indexByReading
}

// cell keeps the two sightings that a violation would show best: the one at which cluster time was
// furthest behind the clock, and the one at which it was furthest ahead.
type cell struct{ behind, ahead sighting }

// checkClocks checks every clock. A client's clock may have stood still, as in a suspended virtual
// machine. The client then ends its leases by its wall clock, which a trace does not show.
func (c *checker) checkClocks() {
	for _, clk := range c.clocks {
		a, b, found := clk.outrun(c.slack)
		if !found {
			continue
		}
		advanced, measured := time.Duration(b.at-a.at), time.Duration(max(0, b.after-a.before))
		if clk.ofNode {
			c.violated(NeverFast, []position{b.where, a.where},
				"cluster time advanced by %v while a node's clock advanced by at most %v",
				advanced, measured)
		} else {
			c.unknown("%s: cluster time advanced by %v while this client's clock advanced by "+
				"at most %v, so it may have used expired leases",
				c.place(b.where), advanced, measured)
		}
	}
}

// outrun returns two sightings between which cluster time advanced too far, if there are any.
// slack is Options.Slack. stretch errs low by the rounding, as the third check needs, so this adds
// it back.
func (c *clock) outrun(slack int64) (earlier, later sighting, found bool) {
	all := c.sightings()
	slices.SortFunc(all, func(a, b sighting) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.where, b.where))
	})
	passed := 0 // the sightings before this index are of earlier instants than the current one
	for _, s := range all {
		// Of those, the one that is furthest behind the clock allows the least.
		for ; all[passed].at < s.at; passed++ {
			p := all[passed]
			if passed == 0 || c.gain(p.at-earlier.at, p.before-earlier.before) < 0 {
				earlier = p
			}
		}
		if passed > 0 && s.at-earlier.at > c.rho.stretch(s.after-earlier.before+slack)+2*rounding {
			return earlier, s, true
		}
	}
	return earlier, later, false
}

// gain returns by how much an advance of cluster time exceeds what an advance of the clock allows.
// It only selects sightings, so it need not be exact.
func (c *clock) gain(advance, measured int64) float64 {
	return float64(advance) - float64(measured)*float64(million+c.rho)/float64(million-c.rho)
}

func (c *clock) add(s sighting) {
	c.merge(cell{s, s})
	for len(c.cells) > c.maxCells {
		narrow := c.cells
		c.cells, c.shift = map[int64]cell{}, c.shift+2
		for _, old := range narrow {
			c.merge(old)
		}
	}
}

func (c *clock) merge(n cell) {
	key := n.behind.at >> c.shift
	if old, ok := c.cells[key]; ok {
		if c.gain(n.behind.at-old.behind.at, n.behind.before-old.behind.before) >= 0 {
			n.behind = old.behind
		}
		if c.gain(n.ahead.at-old.ahead.at, n.ahead.after-old.ahead.after) <= 0 {
			n.ahead = old.ahead
		}
	}
	c.cells[key] = n
}

func (c *clock) sightings() []sighting {
	all := make([]sighting, 0, 2*len(c.cells))
	for _, cell := range c.cells {
		all = append(all, cell.behind, cell.ahead)
	}
	return all
}

// indexByReading prepares reached, for the sightings so far.
func (c *clock) indexByReading() {
	all := c.sightings()
	slices.SortFunc(all, func(a, b sighting) int { return cmp.Compare(a.after, b.after) })
	for i := 1; i < len(all); i++ {
		all[i].at = max(all[i].at, all[i-1].at)
	}
	c.timeline = all
}

// reached returns an instant that cluster time had certainly reached before a reading.
func (c *clock) reached(reading int64) int64 {
	i := sort.Search(len(c.timeline), func(i int) bool { return c.timeline[i].after >= reading })
	if i == 0 {
		return math.MinInt64
	}
	return c.timeline[i-1].at
}

// mulDiv returns a*b/c and the remainder, for a positive c. It takes negative factors as 0, and
// saturates at 2^61, so that sums of a few results do not overflow.
func mulDiv(a, b, c int64) (quotient, remainder int64) {
	const most = 1 << 61
	hi, lo := bits.Mul64(uint64(max(0, a)), uint64(max(0, b)))
	if hi >= uint64(c) {
		return most, 0
	}
	q, r := bits.Div64(hi, lo, uint64(c))
	return int64(min(q, most)), int64(r)
}
