package fsm

import (
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease"
)

// This file connects a State to its ledger, which holds the accounts of all limits.

// These types are defined by the ledger.
type (
	// LimitStatus is a limit, and the usage of one of its accounts.
	LimitStatus = ledger.LimitStatus
	// AccountLimit is one key's usage of one limit.
	AccountLimit = ledger.AccountLimit
	// Throttle says whether a limit denies even the smallest request of a key, and why.
	Throttle = ledger.Throttle
	// LimitCredit is the effect of a Credit on one limit.
	LimitCredit = ledger.LimitCredit
	// ClosedLimit is a closed limit that a Resume would open, or open earlier.
	ClosedLimit = ledger.ClosedLimit
	// Tally accounts for the credits of one limit since this replica started.
	Tally = ledger.Tally
	// LeaseSizes is a histogram of lease sizes.
	LeaseSizes = ledger.LeaseSizes
	// Removed says for how long leases may be outstanding of a limit that was removed before a backup.
	Removed = ledger.Removed
	// Reason is why a limit refused a request.
	Reason = ledger.Reason
)

// newLedger returns the empty ledger of s.
func (s *State) newLedger() *ledger.Ledger {
	c := ledger.Config{
		Calendar: &s.calendar, Keys: &s.keys,
		LastLimit: &s.last.Limit, LastLease: &s.last.Lease, MaxAccounts: s.maxAccounts,
		Compaction: &s.compaction,
		Origin: func() *ledger.Origin {
			if s.origin == nil {
				return nil
			}
			return &s.origin.Origin
		},
		Freed: func(limit uint64, key string) {
			s.freed = append(s.freed, unreplicated.AccountID{Limit: limit, Key: key})
		},
		Violation: func(invariant, detail string) string {
			return violationMessage(invariant, s.index, s.term, detail)
		},
	}
	if s.sink != nil {
		c.Emit = s.emit
	}
	return ledger.New(c)
}

// setVersion activates the rules of cluster version v.
func (s *State) setVersion(v Version) {
	s.version = v
	s.audit.Version9 = v.before10()
	if v.has(featureCountedLeases) {
		s.calendar.TrackLeases()
	}
	s.ledger.SetCapacity(s.AccountMemory())
	s.usage.SetRules(usage.Rules{
		DeferredExpiry: v.has(featureDeferredExpiry), SplitDays: v.has(featureSplitDays),
		Compaction: v.has(featureCompactUsage), AlwaysMark: !v.before10()})
	s.ledger.SetRules(ledger.Rules{
		RetiredLimits:     v.has(featureRetiredLimits),
		RetryGuess:        v.has(featureRetryGuess),
		SpentReports:      v.has(featureSpentReports),
		AccountQuotas:     v.has(featureAccountQuotas),
		SteadySharing:     v.has(featureSteadySharing),
		Generations:       v.has(featureGenerations),
		DebtExpiry:        v.has(featureDebtExpiry),
		StagedRestore:     v.has(featureStagedRestore),
		OverflowCheck:     v.has(featureOverflowCheck),
		TimedLeases:       v.has(featureTimedLeases),
		KeySettings:       v.has(featureKeySettings),
		BoundedClosure:    v.has(featureBoundedClosure),
		BucketBaselines:   v.has(featureBucketBaselines),
		CarriedCredits:    v.has(featureCarriedCredits),
		BucketRepairs:     v.has(featureBucketRepairs),
		DeferredDrain:     v.has(featureDeferredDrain),
		IdleCredits:       v.has(featureIdleCredits),
		InheritedRetries:  v.has(featureInheritedRetries),
		UnkeyedCredits:    v.has(featureUnkeyedCredits),
		RekeyedCredits:    v.has(featureRekeyedCredits),
		PacedBuckets:      v.has(featurePacedBuckets),
		WindowPhases:      v.has(featureWindowPhases),
		InheritedRates:    v.has(featureInheritedRates),
		NamedAccounts:     v.has(featureNamedAccounts),
		CompactCharges:    v.has(featureCompactCharges),
		RecordedAmounts:   v.has(featureRecordedAmounts),
		FirstPeriodDemand: v.has(featureFirstPeriod),
		SmoothedDemand:    v.has(featureSmoothedDemand),
		ResizedBuckets:    v.has(featureResizedBuckets),
		ReservedParts:     v.has(featureReservedParts),

		BlocksOutrankOverrides: !v.before10(),
		DormantSettings:        !v.before10(),
		ConservativeResizes:    !v.before10(),
	})
}

// leases yields the leases of all sessions and open reservations, in any order.
func (s *State) leases(yield func(ledger.Holder, ledger.Lease) bool) {
	for ss := range s.holders() {
		for _, held := range ss.Leases {
			if !yield(ss, held) {
				return
			}
		}
	}
}

// SessionID implements ledger.Holder.
func (ss *session) SessionID() lease.SessionID { return ss.ID }

// KeyFor implements ledger.Holder. A limit keeps its key template when it retires.
func (ss *session) KeyFor(l *ledger.Limit) (string, error) { return ss.keyBy(l.KeyTemplate()) }
