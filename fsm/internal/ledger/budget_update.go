package ledger

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// RemovedBy returns the active limits that Put would remove for the budget b. A limit is kept,
// with its accounts, if b has the same limit with perhaps another amount or burst, and the same key
// template.
func (ld *Ledger) RemovedBy(b budget.Budget) []*Limit {
	_, removed := ld.matchLimits(b)
	return removed
}

// KeptBy returns, for each limit of b, the active limit that Put would keep for it, or nil.
func (ld *Ledger) KeptBy(b budget.Budget) []*Limit {
	kept, _ := ld.matchLimits(b)
	return kept
}

// matchLimits returns the matching active limit, or nil, for each limit of b, and the limits that b
// lacks.
func (ld *Ledger) matchLimits(b budget.Budget) (kept, removed []*Limit) {
	kept = make([]*Limit, len(b.Limits))
	for _, l := range ld.byBudget[b.Name] {
		i := slices.IndexFunc(b.Limits, func(target budget.Limit) bool {
			return l.canChangeTo(target, ld.now, ld.rules)
		})
		if i >= 0 && l.keyspec.matches(b) && !l.sharesUsage {
			kept[i] = l
		} else {
			removed = append(removed, l)
		}
	}
	return kept, removed
}

// Put installs the limits of the valid, canonical budget b in place of those of old, which
// is zero for a new budget. It returns the limits, read-only and in b's order, and for how long
// leases from before the edit may be outstanding. The caller must call carryCredits once it has
// emitted its own trace events for the edit.
//
// Old has no overrides, and b is a result of Budget.Adopt(old). A new limit i takes lineages[i]
// if that exists and is not 0. The caller decides what becomes of settings that do not fit b.
func (ld *Ledger) Put(
	old, b budget.Budget, settings *keys.Table, lineages []uint64,
) (limits []*Limit, leaseTTL time.Duration, carryCredits func()) {
	previous := ld.byBudget[b.Name]
	limits, removed := ld.matchLimits(b)
	leaseTTL = ld.RemainingTTL(ld.withLeases(removed)...)
	inherited, credits := ld.inheritances(old, b), ld.creditsToCarry(old, b, limits)
	ld.removeLimits(removed)
	tables := ld.inheritedTables(b, limits, removed)
	for i, l := range limits {
		if l != nil {
			leaseTTL = max(leaseTTL, l.update(b, i, inherited[i]))
			l.sharing = b.Sharing
			continue
		}
		// Holders learn of a new limit when their leases of the other limits end.
		leaseTTL = max(leaseTTL, ld.RemainingTTL(ld.withLeases(previous)...))
		l = ld.createLimit(b, b.Limits[i], tables[i])
		limits[i], l.settings = l, settings
		if i < len(lineages) && lineages[i] != 0 {
			l.lineage = lineages[i]
		}
		l.inheritOverrides(inherited[i])
		if ld.rules.ResizedBuckets {
			// Under an override, the budget's own burst never applied, and must not absorb the usage.
			l.rateHistory = nil
		}
		l.setPlans(planAmounts(b, i))
	}
	ld.byBudget[b.Name] = limits
	return limits, leaseTTL, func() { ld.carryCredits(limits, credits) }
}

// Delete removes the limits of a budget. It returns for how long their leases may be outstanding.
func (ld *Ledger) Delete(name string) time.Duration {
	leaseTTL := ld.RemainingTTL(ld.withLeases(ld.byBudget[name])...)
	ld.removeLimits(ld.byBudget[name])
	delete(ld.byBudget, name)
	return leaseTTL
}

// RemainingTTL returns the longest time for which a lease of the given limits may remain valid.
// After that time every holder has asked again, and has learned of a change.
func (ld *Ledger) RemainingTTL(limits ...*Limit) (longest time.Duration) {
	for _, l := range limits {
		longest = max(longest, max(l.lastLeaseExpiry(ld.now), l.parts.LastExpiry()).Sub(ld.now))
	}
	return longest
}

// withLeases filters limits to those that may have leases. Without Rules.RetiredLimits it returns
// all of them.
func (ld *Ledger) withLeases(limits []*Limit) []*Limit {
	if !ld.rules.RetiredLimits {
		return limits
	}
	return slices.DeleteFunc(slices.Clone(limits), func(l *Limit) bool {
		return l.activeAccounts() == 0 && (l.table == nil || l.table.Len() == 0) &&
			l.parts.LastExpiry() <= ld.now
	})
}

// createLimit adds a limit to a budget. It takes over the accounts in table, unless that is nil.
func (ld *Ledger) createLimit(b budget.Budget, target budget.Limit, table *lineageTable) *Limit {
	*ld.lastLimit++
	l := ld.unattachedLimit(b, target, *ld.lastLimit)
	l.trackMemory()
	var from uint64
	switch {
	case ld.usesAccounts:
		l.created = ld.now
		from = l.takeTable(table)
	case ld.rules.RetiredLimits:
		l.created, l.predecessors = ld.now, l.findPredecessors()
	}
	if l.spec.Align != "" {
		l.initAlignment()
	}
	l.updateLostLeasesEnd(true)
	l.initDrain()
	l.updateLoad()
	if l.table != nil && l.load != nil {
		l.advanceForParts()
	}
	ld.limits[l.serial] = l
	l.rollHeap().Push(l)
	l.emitLimit(from)
	return l
}

// unattachedLimit returns a new limit of b that is not part of the ledger yet.
func (ld *Ledger) unattachedLimit(b budget.Budget, target budget.Limit, serial uint64) *Limit {
	phase := ld.initialPhase(b.Name, target)
	return &Limit{
		spec:        target,
		ledger:      ld,
		keyspec:     keySpecOf(b),
		budget:      b.Name,
		serial:      serial,
		lineage:     serial,
		sharing:     b.Sharing,
		regional:    b.Regional,
		window:      target.WindowAt(ld.now.Add(phase)),
		phase:       phase,
		closedUntil: ld.initialClosedUntil(b.Name, target, phase),
	}
}

// update changes the limit to limit i of b. It returns for how long leases that were granted under
// its earlier amounts may be outstanding.
func (l *Limit) update(b budget.Budget, i int, from inheritance) (leaseTTL time.Duration) {
	target, plans := b.Limits[i], l.nextPlans(b, i, l.now())
	if l.regional != b.Regional {
		l.regional, leaseTTL = b.Regional, l.ledger.RemainingTTL(l)
	}
	switch {
	case l.Definition() != target:
		leaseTTL = l.ledger.RemainingTTL(l)
		oldExpiry := l.defaultOverride.Until()
		l.clearDefaultOverride()
		l.sharing = b.Sharing
		l.applyChange(target, oldExpiry, 0)
		l.inheritOverrides(from)
	case (l.sharing == nil) != (b.Sharing == nil):
		l.sharing = b.Sharing
		l.emitChange(l.defaultOverride.Until())
	}
	return max(leaseTTL, l.setPlans(plans))
}

// applyChange gives the limit another amount or burst. The last two arguments are the expiry times
// of the old and the new default override, or 0.
func (l *Limit) applyChange(target budget.Limit, oldExpiry, newExpiry budget.Instant) {
	if l.spec == target && oldExpiry == newExpiry {
		return
	}
	if l.spec != target {
		l.setSpec(target, l.now())
		l.markEdited()
	}
	if l.Closed() { // a bucket that fills more slowly may have had longer leases in the old cluster
		l.closedUntil = max(l.closedUntil, l.ledger.origin().chargesExpireAt(l.budget, target))
		l.updateLostLeasesEnd(false)
		l.extendClosedUntil()
	}
	l.emitChange(newExpiry)
}

// inheritance is what a limit passes on to its successor in an edit of the budget.
type inheritance struct {
	serial, lineage uint64         // 0 if the limit replaces none
	defaultOverride *keys.Override // the override for all keys, if it stays
}

// inheritances returns what each limit of b inherits from the limits of old.
func (ld *Ledger) inheritances(old, b budget.Budget) []inheritance {
	all := make([]inheritance, len(b.Limits))
	if !ld.rules.KeySettings {
		return all
	}
	for from, to := range budget.CarryOver(old, b) {
		if l := ld.byBudget[b.Name][from]; to >= 0 {
			all[to] = inheritance{serial: l.serial, lineage: l.lineage}
			if l.defaultOverride != nil &&
				budget.KeepsCommonOverride(l.definition, b.Limits[to], l.defaultOverride.Amount()) {
				all[to].defaultOverride = l.defaultOverride
			}
		}
	}
	return all
}

// inheritOverrides gives a new or changed limit the overrides of the one that it replaces. Those of
// keys are not visited: they refer to their limit by lineage, and are resolved when they are read.
func (l *Limit) inheritOverrides(from inheritance) {
	if from.serial != l.serial && l.settings.Overrides(from.lineage) > 0 {
		l.lineage = from.lineage
	}
	mayHaveOverrides := l.settings.Overrides(l.lineage) > 0 || !l.ledger.rules.DormantSettings
	if l.lineage != l.serial && l.spec.Refills() && mayHaveOverrides {
		l.rates.Fill = max(l.rates.Fill, l.slowestKeyFill()) // assume the slowest inherited rate
	}
	if target, ok := l.withInherited(from.defaultOverride); ok {
		l.SetOverride(target, from.defaultOverride.Until())
	}
}

// withInherited returns the limit under an inherited override for all keys, which may be nil.
func (l *Limit) withInherited(o *keys.Override) (_ budget.Limit, ok bool) {
	if o == nil {
		return l.spec, false
	}
	a := l.resolveOverride(o)
	for _, burst := range [...]budget.Credits{a.Burst, 0} { // the old burst may not suit the limit
		req := OverrideRequest{Amount: a.Amount, Burst: burst, Block: a.Amount == 0}
		if target, err := l.WithOverride(req); err == nil {
			return target, true
		}
	}
	return l.spec, false
}

// setSpec gives the limit another amount or burst, or blocks it, from t on.
func (l *Limit) setSpec(target budget.Limit, t budget.Instant) {
	resized := l.spec.Amount != target.Amount || l.spec.Burst != target.Burst
	if l.table == nil && l.spec.Refills() && resized {
		l.rateHistory = appendRate(l.spec, l.rateHistory, t, l.ledger.rules)
		if l.ledger.rules.ResizedBuckets {
			l.rates.MinPast = max(l.rates.MinPast, l.spec.Past())
		}
	}
	l.spec = target
	if l.load != nil {
		l.updateLoad()
	}
}

// canChangeTo reports whether the limit can keep its accounts if it changes to target at t. The
// number of windows overflows if the largest burst takes centuries to fill at the slowest rate.
// Without Rules.OverflowCheck, that counts as a small number.
func (l *Limit) canChangeTo(target budget.Limit, t budget.Instant, rules Rules) bool {
	if !l.spec.Same(target) || !l.spec.Refills() || l.ledger != nil && l.ledger.usesAccounts {
		return l.spec.Same(target)
	}
	past := slowestSpec(target, appendRate(l.spec, l.rateHistory, t, Rules{})).Past()
	return past <= maxPastWindows && (past >= 0 || !rules.OverflowCheck)
}
