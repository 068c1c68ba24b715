package calendar

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// maxRewinds bounds the rewinds that a leap can undo. The calendar forgets the oldest.
	maxRewinds = 16
	// undoTolerance is how closely a leap must restore the offset from before a rewind to undo it.
	// It covers the slow-down that precedes a rewind, and a reboot. A leap that goes further is taken
	// for downtime after a correct rewind.
	undoTolerance = 15 * time.Minute
)

// rewind records that calendar time was From at the cluster time At, and was then rewound.
type rewind struct {
	At   budget.Instant  `cbor:"1,keyasint"`
	From budget.Calendar `cbor:"2,keyasint"`
}

// overshoot returns how far the announced leap goes beyond the calendar time that it would be
// without r.
func (c *Calendar) overshoot(r rewind) time.Duration {
	return c.LeapTarget().Sub(r.From.Add(c.leap.At.Sub(r.At)))
}

// UndoneRewind returns the calendar time before the latest rewind that the announced forward leap
// undoes. It reports false if the leap undoes none.
func (c *Calendar) UndoneRewind() (from budget.Calendar, ok bool) {
	for _, r := range c.rewinds {
		if c.overshoot(r).Abs() <= undoTolerance {
			return r.From, true
		}
	}
	return 0, false
}

// updateRewinds records the announced leap if it is a rewind. Otherwise it removes the rewinds that
// the leap undoes or passes.
func (c *Calendar) updateRewinds() {
	if c.leap.By > 0 {
		c.rewinds = slices.DeleteFunc(c.rewinds, func(r rewind) bool {
			return c.overshoot(r) >= -undoTolerance
		})
		return
	}
	c.rewinds = slices.Insert(c.rewinds[:min(len(c.rewinds), maxRewinds-1)], 0,
		rewind{At: c.leap.At, From: c.TimeAt(c.leap.At)})
}
