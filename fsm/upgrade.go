package fsm

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/keymatch"
)

// Upgrade raises the version of the rules, from the next command on. An Upgrade to the version in
// force changes nothing, and one to an earlier version is refused with CodeVersion.
//
// This command never gets other fields, and its checks never change: each release must be able to
// read an Upgrade to a version that it does not know, and tell that it would take effect.
type Upgrade struct {
	Version Version `cbor:"1,keyasint"`
	// Cluster becomes the cluster's id if it has none yet. The proposer draws a new one each time.
	Cluster string `cbor:"2,keyasint"`
}

// invalidReason returns why c is malformed, regardless of the state, or "".
func (c Upgrade) invalidReason() string {
	switch {
	case !c.Version.has(featureVersioning):
		return fmt.Sprintf("upgrade.version: is %d, must be at least %d", c.Version, featureVersioning)
	case !ValidClusterID(c.Cluster):
		return fmt.Sprintf("upgrade.cluster: is %.40q, must be %d hex digits, 0-9 and a-f",
			c.Cluster, ClusterIDLen)
	}
	return ""
}

// upgrade puts the rules of a later version in force, and converts the state to them. Logs contain
// upgrades between any two versions, so the order of the conversions never changes.
func (s *State) upgrade(c *Upgrade) Result {
	switch {
	case c.Version == s.version:
		return Result{Code: CodeDone}
	case c.Version < s.version:
		return Result{Code: CodeVersion, Detail: fmt.Sprintf(
			"upgrade.version: is %d, and version %d is in force", c.Version, s.version)}
	}
	if !s.version.has(featureBucketRepairs) && c.Version.has(featureBucketRepairs) {
		s.clampPlans()
	}
	startsCounting := !s.version.has(featureCountedLeases) && c.Version.has(featureCountedLeases)
	startsLevelModes := !s.version.has(featureLevelModes) && c.Version.has(featureLevelModes)
	startsCallerNames := !s.version.has(featureCallerNames) && c.Version.has(featureCallerNames)
	startsVersion10 := s.version.before10() && !c.Version.before10()
	if startsVersion10 { // the records are read by the rules of the old version
		for _, name := range s.BudgetNames() {
			s.convertKeyRecords(s.budgets[name])
		}
	}
	s.setVersion(c.Version)
	if startsCounting {
		s.calendar.AssumeLeases(s.t, s.ledger.UncountedLeasesEnd())
	}
	if startsCallerNames {
		s.startCallerNames()
	}
	s.separateAccounts()
	if startsLevelModes {
		s.startLevelModes()
	}
	if startsVersion10 {
		s.convertToVersion10()
	}
	s.upgraded, s.converted = true, s.cluster != "" || s.last != Counters{}
	if s.cluster == "" {
		s.cluster = c.Cluster
		s.emitCluster()
	}
	return Result{Code: CodeDone, Changed: true}
}

// clampPlans makes the plans of all budgets fit their token buckets, which cluster version 7 did
// not always enforce.
func (s *State) clampPlans() {
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		def := p.definition()
		if clamped := def.ClampPlans(); !clamped.Equal(def) {
			p.Plans = clamped.Plans
			s.revise(p)
		}
	}
}

// startCallerNames applies the settings of names to their accounts after the upgrade to version 9.
// It revises only the budgets in which that may concern a session.
func (s *State) startCallerNames() {
	concerned := map[*policy]bool{}
	for _, ss := range s.sessions { // in any order
		if sc, fits := s.scopeOf(ss); fits && sc.hierarchy != nil && ss.Family == nil {
			for i, p := range sc.policies {
				_, isAddress := keymatch.Network(sc.keys[i])
				concerned[p] = concerned[p] || isAddress || strings.Contains(sc.keys[i], "%")
			}
		}
	}
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		var accounts []string
		for key := range p.settings.After("") {
			accounts = append(accounts, p.bucketsOf(key)...)
		}
		slices.Sort(accounts)
		s.adaptAccounts(p, slices.Compact(accounts), func() { p.settings.ResolveByName(p.template) })
		if p.settings.Len() > 0 && concerned[p] {
			s.revise(p)
		}
	}
}

// separateAccounts replaces the limits whose keys count the usage of other keys, after an upgrade.
// If the table of retired limits is full, a budget keeps them until its next edit.
func (s *State) separateAccounts() {
	for _, name := range s.BudgetNames() {
		if p := s.budgets[name]; slices.ContainsFunc(p.states, (*ledger.Limit).SharesUsage) {
			s.storeBudget(p, p.definition())
		}
	}
}

// startLevelModes follows the upgrade to version 9. Open sessions learn the modes of their levels
// from a new revision.
func (s *State) startLevelModes() {
	names := slices.Sorted(maps.Keys(s.budgets))
	for _, name := range names {
		if s.budgets[name].Parent == "" {
			s.rebuildHierarchies(name)
		}
	}
	for _, name := range names {
		if p := s.budgets[name]; p.hierarchy.mixed {
			s.revise(p)
		}
	}
}

// convertToVersion10 converts the state once, when an Upgrade first reaches version 10.
func (s *State) convertToVersion10() {
	// The digest starts anew, so that it no longer depends on the texts and hints of older results.
	s.digest = [digestSize]byte{}
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		s.convertKeySettings(p)
		p.hierarchy.levelBlocks = true
		if p.settings.Len() > 0 && (p.Parent != "" || len(s.children[name]) > 0) {
			s.revise(p) // so that open sessions learn which levels block their keys
		}
	}
	if !s.Restoring() { // otherwise finishRestore does it, when all records have arrived
		s.audit.CountMissing()
		s.convertInlineBudgets()
		s.convertAccounts()
	}
}

// convertAccounts converts the accounts of all limits to those of version 10.
func (s *State) convertAccounts() {
	s.ledger.ConvertAccounts()
	s.ledger.RestoreCounters(s.leases)
	for _, r := range s.reservations.open {
		s.ledger.KeepForSettlement(r.Leases, r.Due)
	}
	for _, ss := range s.sessions { // in any order
		for i, rec := range ss.Asked { // it includes reported credits, which must not move again
			l := s.ledger.Limit(rec.Limit)
			if l != nil && l.Spec().TrailingWindows() > 0 && rec.Charged > 0 {
				ss = s.writable(ss)
				ss.Asked[i].Charged = 0
			}
		}
	}
}

// convertKeySettings follows the upgrade to version 10. It applies the amounts of networks to their
// members, and revises the budget if that may change the limits of a session. So may a block for
// all keys, which now outranks overrides.
func (s *State) convertKeySettings(p *policy) {
	var networks []netip.Prefix
	for key, k := range p.settings.After("") {
		if !k.SameAmounts(nil) {
			networks = appendNetwork(networks, key)
		}
	}
	s.ledger.ChangeNetworks(p.Name, networks, p.settings.ResolveByNetwork)
	changed := len(networks) > 0
	for _, l := range p.states {
		changed = changed || l.BlocksAllKeys() && p.settings.Overrides(l.Lineage()) > 0
	}
	if changed {
		s.revise(p)
	}
}
