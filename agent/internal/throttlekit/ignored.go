package throttlekit

import (
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/agent/internal/ignored"
	pb "github.com/leased-io/leased/agent/throttlekitv1"
)

// ThrottleKit's server ignores the fields that it does not know, so they are no errors here either.
// This file lists the fields that have an effect, and warns of all others.

var guardFields = []string{"minLimit", "maxLimit", "initialLimit", "algorithm", "rttWindow",
	"smoothing", "tolerance", "backoffRatio"}

// blockFields has the fields of each block that have an effect.
var blockFields = map[string][]string{
	"twoTier":                {"mode"},
	"federated":              nil,
	"tokenBudget":            {"budget", "windowMs"},
	"fleetBudget":            {"budget", "windowMs", "prefix"},
	"concurrency":            guardFields,
	"distributedConcurrency": guardFields,
	"fairEscrow":             {"limit", "windowMs", "weights"},
	"federatedFairEscrow":    {"limit", "windowMs", "weights"},
}

// fieldChecker collects the warnings of one file.
type fieldChecker struct {
	ignored.Settings
	path     string
	prefixes map[string]string // the first policy that sets each prefix
}

func (c *fieldChecker) place(n *yaml.Node) string { return fmt.Sprintf("%s:%d", c.path, n.Line) }

// fieldsOf returns the fields of a mapping, including merged ones. It is nil for other nodes.
func fieldsOf(n yaml.Node) (fields map[string]yaml.Node) {
	if n.Decode(&fields) != nil {
		return nil
	}
	return fields
}

// warnOfOthers warns of each field that is not in used. parent precedes their names.
func (c *fieldChecker) warnOfOthers(fields map[string]yaml.Node, parent string, used ...string) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains(used, name) {
			c.Addf(c.place(new(fields[name])), "%s%.64s has no effect", parent, name)
		}
	}
}

func (c *fieldChecker) checkFile(file *policyFile) {
	if version, found := file.Other["version"]; found && version.Value != "1" {
		c.Addf(c.place(&version), "version has no effect: the file is read as version 1")
	}
	c.warnOfOthers(file.Other, "", "version")
	c.warnOfOthers(file.Defaults.Other, "defaults.")
}

func (c *fieldChecker) checkPolicy(p *policy, e *policyEntry, node yaml.Node) {
	fields, used := fieldsOf(node), e.usedFields(p)
	for _, name := range slices.Sorted(maps.Keys(blockFields)) {
		if block, found := fields[name]; found && fieldsOf(block) != nil {
			used = append(used, name)
			c.warnOfOthers(fieldsOf(block), name+".", blockFields[name]...)
		}
	}
	c.warnOfOthers(fields, "", used...)
	if e.TwoTier != nil && !slices.Contains([]string{"", "strict", "leased"}, e.TwoTier.Mode) {
		c.Addf(c.place(&node), "twoTier.mode has no effect unless it is strict or leased")
	}
	if prefix, own := fields["prefix"]; own && slices.Contains(used, "prefix") {
		if first, found := c.prefixes[e.Prefix]; found {
			c.Addf(c.place(&prefix), "prefix %.64q does not share the counts of policy %.64q: only "+
				"fleetBudget.prefix does that", e.Prefix, first)
		} else {
			c.prefixes[e.Prefix] = p.name
		}
	}
}

// usedFields returns the fields of a valid policy that have an effect, except for its block.
func (e *policyEntry) usedFields(p *policy) (used []string) {
	if e.FleetBudget == nil || e.FleetBudget.Prefix == "" {
		used = append(used, "prefix")
	}
	if p.rate == nil || p.kind == meter || p.kind == escrow {
		return used
	}
	period := "periodMs"
	if e.Period != "" {
		period = "period"
	} else if e.WindowMs != "" {
		period = "windowMs"
	}
	used = append(used, "strategy")
	form := e.Strategy
	if form == "quota" {
		used, form = append(used, "resetCadence"), e.ResetCadence
	}
	switch isFederated := p.kind == federated; {
	case form == "calendar-week":
		return append(used, "limit", "offsetMinutes", "weekStartsOn")
	case form == "calendar-day", form == "calendar-month":
		return append(used, "limit", "offsetMinutes")
	case form == "fixed":
		used = append(used, "anchor")
	case isFederated: // it is always a fixed window
	case form == "tokenBucket":
		return append(used, "capacity", "refillPerSec")
	case form == "gcra":
		used = append(used, "burst")
	case form == "slidingWindow", form == "rolling":
		used = append(used, "buckets")
	}
	return append(used, "limit", period)
}

// noteIgnoredOfReserve reports the fields of a request that do not affect the lease.
func (s *Server) noteIgnoredOfReserve(r *pb.ReserveRequest) {
	fields := s.settings.Ignored
	fields.NoteUnknown(r)
	fields.NoteIf(r.GetHas() != 0, r, "has")
	fields.NoteIf(r.GetUsed() != 0, r, "used")
	if caller := r.GetCaller(); caller != nil {
		fields.NoteUnknown(caller)
		fields.NoteIf(caller.GetClientId() != "", caller, "client_id")
		fields.NoteIf(caller.GetRegion() != "", caller, "region")
		fields.NoteIf(caller.GetPriority() != 0, caller, "priority")
	}
}

// noteIgnoredOfAdmit reports the fields of a request that do not affect the admission.
func (s *Server) noteIgnoredOfAdmit(r *pb.AdmitRequest, p *policy) {
	fields := s.settings.Ignored
	fields.NoteUnknown(r)
	fields.NoteIf(r.GetHold() != 0, r, "hold")
	fields.NoteIf(r.GetValue() > 1, r, "value") // clients send the default of 1
	fields.NoteIf(r.GetCost() > 1 && p.rate == nil, r, "cost")
}
