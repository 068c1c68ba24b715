package calendar

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// MaxZones bounds the time zones of a calendar. The time zone database has about 600.
const MaxZones = 1024

// ZoneRules are the rules of a time zone. They are replicated, so that replicas do not depend on
// the time zone databases of their machines.
type ZoneRules struct {
	Name string `cbor:"1,keyasint"`
	// Version is that of the time zone database. Only rules of a later version replace earlier ones.
	Version string `cbor:"2,keyasint"`
	Data    []byte `cbor:"3,keyasint"` // TZif (RFC 8536)
}

type zone struct {
	rules  ZoneRules
	parsed *budget.Zone
}

var (
	// ErrFull is returned when a new zone would exceed MaxZones.
	ErrFull = errors.New("calendar: too many zones")
	// ErrRejected is returned when the caller's accept function rejects the rules.
	ErrRejected = errors.New("calendar: zone rules rejected")
)

// PutZone stores the rules of a zone if accept approves of them, and returns the parsed zone. It
// ignores rules for UTC and rules that are not newer than the stored ones, and returns nil for
// them. Any error other than ErrFull and ErrRejected means that the rules are malformed.
func (c *Calendar) PutZone(rules ZoneRules, accept func(*budget.Zone) bool) (*budget.Zone, error) {
	switch old := c.zones[rules.Name]; {
	case rules.Name == budget.UTCZone, old != nil && old.rules.Version >= rules.Version:
		return nil, nil
	case old == nil && len(c.zones) >= MaxZones:
		return nil, ErrFull
	}
	parsed, err := budget.NewZone(rules.Name, rules.Data)
	if err != nil {
		return nil, err
	}
	if !accept(parsed) {
		return nil, ErrRejected
	}
	c.storeZone(rules, parsed)
	return parsed, nil
}

func (c *Calendar) storeZone(rules ZoneRules, parsed *budget.Zone) {
	if c.zones == nil {
		c.zones = map[string]*zone{}
	}
	c.zones[rules.Name] = &zone{rules, parsed}
}

// Zone returns a time zone, or nil if it is unknown. UTC is always known.
func (c *Calendar) Zone(name string) *budget.Zone {
	if name == budget.UTCZone {
		return budget.UTC
	}
	if z := c.zones[name]; z != nil {
		return z.parsed
	}
	return nil
}

// ZoneVersion returns the database version of a zone's rules, or "" if none are stored.
func (c *Calendar) ZoneVersion(name string) string {
	if z := c.zones[name]; z != nil {
		return z.rules.Version
	}
	return ""
}

// ZonesBefore returns the sorted names of the zones whose rules are older than version.
func (c *Calendar) ZonesBefore(version string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.zones)) {
		if c.zones[name].rules.Version < version {
			names = append(names, name)
		}
	}
	return names
}

// Supports returns an error for the first aligned limit that the calendar cannot serve, because it
// is not set or lacks the limit's zone.
func (c *Calendar) Supports(limits []budget.Limit) error {
	for i, l := range limits {
		switch {
		case l.Align == "":
		case !c.set:
			return fmt.Errorf("limits[%d].align: %s, and the calendar is not set", i, l.Align)
		case c.Zone(l.Zone) == nil:
			return fmt.Errorf("limits[%d].zone: the calendar does not know %s", i, l.Zone)
		}
	}
	return nil
}
