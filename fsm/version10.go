package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// PrepareProposal must be called before a command is proposed. It is the only place that knows the
// commands and fields of version 10. A cluster at version 9 may still have members of release
// 0.5.0, which stop at an entry that they cannot decode. There, it clears the optional ones in
// place. If the command depends on one, it returns the result for the caller instead, and true. It
// also does that for a batch which has nothing for the log, because it only withdraws tickets.
func (f *FSM) PrepareProposal(c Command) (rejection Result, rejected bool) {
	version := Version(f.version.Load())
	if b := c.Decide; b != nil {
		if version.before10() { // the response tells the client
			b.Holds, b.Updates = nil, nil
		}
		if len(b.Sessions) == 0 && b.Updates == nil {
			return Result{Code: CodeDone}, true
		}
	}
	if !version.before10() {
		return Result{}, false
	}
	if c.Restore != nil {
		return needsVersion("restore", version10, version), true
	}
	if c.isMerged() {
		return needsVersion("documents", version10, version), true
	}
	if c.selectsByZone() {
		return needsVersion("selecting a limit by its alignment or zone", version10, version), true
	}
	if c.Credit != nil && c.Credit.Refund {
		return needsVersion("refund", version10, version), true
	}
	if c.Acquire != nil {
		c.Acquire.Corrections = withoutHeld(c.Acquire.Corrections)
	}
	if c.Return != nil {
		c.Return.Corrections = withoutHeld(c.Return.Corrections)
	}
	for i := 0; c.Spend != nil && i < len(c.Spend.Asks); i++ {
		c.Spend.Asks[i].Shortfall = 0
	}
	if a := c.Actor; a != nil {
		a.ForClient, a.ForAddress, a.Application = "", "", false
	}
	return Result{}, false
}

// withoutHeld omits the reports of held credits. Without that field, they would say that none are.
func withoutHeld(corrections []lease.Correction) []lease.Correction {
	return slices.DeleteFunc(slices.Clone(corrections),
		func(c lease.Correction) bool { return c.Held != 0 })
}

// selectsByZone reports whether a plan, an override or a credit in c names its limit with a zone.
func (c Command) selectsByZone() bool {
	switch {
	case c.SetLimit != nil:
		return c.SetLimit.Zone != ""
	case c.Credit != nil:
		return c.Credit.Zone != ""
	case c.PutBudget != nil:
		return slices.ContainsFunc(c.PutBudget.Budget.Plans, func(p budget.Plan) bool {
			return slices.ContainsFunc(p.Limits, func(a budget.LimitAmount) bool { return a.Zone != "" })
		})
	case c.SetKeys != nil:
		return slices.ContainsFunc(c.SetKeys.Keys, func(k budget.KeySettings) bool {
			return slices.ContainsFunc(k.Overrides, func(o budget.KeyOverride) bool { return o.Zone != "" })
		})
	}
	return false
}
