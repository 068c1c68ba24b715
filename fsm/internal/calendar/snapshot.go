package calendar

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// Item is a calendar in a snapshot.
type Item struct {
	Set      bool          `cbor:"1,keyasint,omitempty"`
	Off      time.Duration `cbor:"2,keyasint,omitempty"`
	Leap     *leap         `cbor:"3,keyasint,omitempty"`
	Owed     time.Duration `cbor:"4,keyasint,omitempty"`
	Slowed   time.Duration `cbor:"5,keyasint,omitempty"`
	Revision uint64        `cbor:"6,keyasint,omitempty"`
	Zones    []ZoneRules   `cbor:"7,keyasint,omitempty"` // by name
	Leases   []budget.Out  `cbor:"8,keyasint,omitempty"` // their number, by expiry
	Rewinds  []rewind      `cbor:"9,keyasint,omitempty"` // newest first
}

// Snapshot returns a copy that later changes do not affect, or nil if the calendar was never used.
func (c *Calendar) Snapshot() *Item {
	if c.revision == 0 && len(c.zones) == 0 && c.leases.Sum == 0 {
		return nil
	}
	item := &Item{Set: c.set, Off: c.offset, Owed: c.owed, Slowed: c.slowed, Revision: c.revision}
	item.Leases, item.Rewinds = slices.Clone(c.leases.List), slices.Clone(c.rewinds)
	if leap := c.leap; leap.At > 0 {
		item.Leap = &leap
	}
	for _, name := range slices.Sorted(maps.Keys(c.zones)) {
		item.Zones = append(item.Zones, c.zones[name].rules)
	}
	return item
}

// Restore loads the result of Snapshot into an unused calendar. It fails if item is malformed.
func (c *Calendar) Restore(item *Item) error {
	if item == nil {
		return nil
	}
	c.set, c.offset, c.owed, c.slowed = item.Set, item.Off, item.Owed, item.Slowed
	c.revision, c.rewinds = item.Revision, slices.Clone(item.Rewinds)
	for _, leases := range item.Leases {
		if leases.N < 1 || leases.Until <= c.leases.Last() {
			return fmt.Errorf("%d leases expire at %d, after %d", leases.N, leases.Until, c.leases.Last())
		}
		c.leases.Add(leases.Until, leases.N)
	}
	if item.Leap != nil {
		c.leap = *item.Leap
	}
	for _, rules := range item.Zones {
		parsed, err := budget.NewZone(rules.Name, rules.Data)
		if err != nil {
			return err
		}
		c.storeZone(rules, parsed)
	}
	return nil
}

// Check verifies the invariants at cluster time now, given the number of aligned limits. A calendar
// that is not set has no corrections and no limits. An announced leap is in the future, and at most
// budget.MaxRegionalLease away (K2).
func (c *Calendar) Check(now budget.Instant, limits int) error {
	if !c.set {
		if c.offset != 0 || c.leap != (leap{}) || c.owed != 0 || limits > 0 {
			return fmt.Errorf("the calendar is not set: off %d, leap %+v, owed %d, %d limits",
				c.offset, c.leap, c.owed, limits)
		}
		return nil
	}
	wait := c.leap.At.Sub(now)
	switch {
	case c.leases.After(now) != c.leases.Sum ||
		c.leases.Last().Sub(now) > budget.MaxRegionalLease+time.Second:
		return fmt.Errorf("leases %v are counted at T %d", c.leases.List, now)
	case c.TimeAt(now) < budget.MinCalendar || c.owed < 0 || c.owed > MaxSlow || c.slowed < 0:
		return fmt.Errorf("calendar time is %s, slowed by %s, and %s are owed",
			c.TimeAt(now).UTC(), c.slowed, c.owed)
	case c.leap.At != 0 &&
		(wait <= 0 || wait > budget.MaxRegionalLease || c.leap.By == 0 || c.owed > 0),
		c.leap.By < 0 && !c.tracksLeases:
		return fmt.Errorf("leap %+v is announced at T %d, and %s are owed", c.leap, now, c.owed)
	}
	return nil
}
