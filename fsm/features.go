package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// feature is a change to the rules of the state machine. Its value is the cluster version that
// introduced it. Other files call Version.has and never compare versions. The list is closed: see
// "Changing the rules" in the package comment.
type feature Version

const (
	// Version 2.
	featureVersioning    = feature(version2) // snapshots and traces record the version
	featureClusterID     = feature(version2) // a cluster has an id, and a backup names it
	featureRemovedLimits = feature(version2) // backups list removed limits: backup_removed_limits.go

	// Version 3.
	featureRetiredLimits  = feature(version3) // a new limit counts its predecessors
	featurePartialReturns = feature(version3) // a lease is returned in parts: leases.go
	featureRetryGuess     = feature(version3) // a denial says that its retry time is a guess

	// Version 4.
	featureSessionQuotas = feature(version4) // sessions are counted per client: room.go
	featureBlocking      = feature(version4) // an amount of 0 blocks a limit
	featureReservations  = feature(version4) // the log holds reservations: reserve.go

	// Version 5.
	featureSpentReports  = feature(version5) // sliding limits count from the time of use
	featureAccessControl = feature(version5) // permissions and session owners: access.go
	featureUsageEvents   = feature(version5) // traces record reservations' usage and debts
	featureRefillTime    = feature(version5) // a denial says when buckets refill

	// Version 6.
	featureAccountQuotas = feature(version6) // accounts are counted per client: account_quota.go
	featureReplacement   = feature(version6) // a reservation replaces another: Reserve.Instead
	featureSteadySharing = feature(version6) // a tenant keeps its share until the window ends

	// Version 7.
	featureGenerations       = feature(version7) // edits of limits keep charges
	featureAtomicReplacement = feature(version7) // a denial cancels nothing: reservation_replace.go
	featureAudit             = feature(version7) // changes have an actor and a history: audit.go
	featureDebtExpiry        = feature(version7) // debts expire
	featureStagedRestore     = feature(version7) // restores carry usage: backup_staged.go
	featureOverrunCap        = feature(version7) // overruns on common limits are capped: overrun.go
	featureOverflowCheck     = feature(version7) // a change of a token bucket detects an overflow
	featureTimedLeases       = feature(version7) // a lease has its own expiry: lease.Ask.TTL
	featureChildSessions     = feature(version7) // keys need no session: parent.go, child.go
	featureKeyChanges        = feature(version7) // an override outdates one key: key_changes.go
	featureKeySettings       = feature(version7) // plans and blocks of keys: key_settings.go
	featureCredits           = feature(version7) // accounts are reset and credited: credit.go
	featureUsageHistory      = feature(version7) // usage is recorded by hour: usage.go
	featureFairQueue         = feature(version7) // waiters reserve credits: lease.Ask.Reserved
	featureSessionSources    = feature(version7) // sessions name their process: session_source.go
	featureVirtualKeys       = feature(version7) // API keys of the LLM gateway: virtualkeys.go
	featureZeroCosts         = feature(version7) // a reservation may cost 0: reserve_zero.go

	// Version 8.
	featureBackupLedger     = feature(version8) // backups have a ledger: backup_import.go
	featureAtomicRetry      = feature(version8) // a rejected late retry leaves its reservation open
	featureBoundedClosure   = feature(version8) // replacements do not add up closures
	featureBucketBaselines  = feature(version8) // accounts record their baseline
	featureCarriedCredits   = feature(version8) // credits survive edits
	featureBackupPermission = feature(version8) // access.Client.Backup
	featureObjectSecrets    = feature(version8) // gateways encrypt IDs: objectsecrets.go
	featureClosedCredits    = feature(version8) // a credit on a closed limit is rejected
	featureBucketRepairs    = feature(version8) // plans and credits fit their buckets
	featureRestoredSpans    = feature(version8) // restored overrides always fit
	featureDeferredDrain    = feature(version8) // slow buckets after a restore
	featureIdleCredits      = feature(version8) // an idle token bucket keeps its credit
	featureInheritedRetries = feature(version8) // retry times of a replaced fixed window
	featureUnkeyedCredits   = feature(version8) // credits follow the leases of removed keys
	featureRekeyedCredits   = feature(version8) // credits follow the leases of another key template
	featureInheritedRates   = feature(version8) // a new plan does not refill inherited usage
	featureClosedHolders    = feature(version8) // a key's closed session is no holder
	featureOwners           = feature(version8) // budgets name the agents that define them: owner.go
	featureDirectDecisions  = feature(version8) // decisions without a lease: decide.go
	featureRequestAmounts   = feature(version8) // a session has its own amount: request_amount.go
	featureSpendLedger      = feature(version8) // money is reserved in holds: spend.go
	featurePacedBuckets     = feature(version8) // any burst at any rate: budget.Limit.Paced
	featureRegions          = feature(version8) // limiters outlast a partition: budget.Regional
	featureShadowReports    = feature(version8) // clients report shadow traffic: shadow.go

	featureAdoptByZone          = feature(version8) // a blocked limit keeps its own amount
	featureUnambiguousOverrides = feature(version8) // an edit cannot make an override ambiguous

	// Version 9.
	featureCountedLeases  = feature(version9) // leaps wait only for outstanding leases: calendar.go
	featureRewind         = feature(version9) // calendar time can step back: SetCalendar.Rewind
	featureDeferredExpiry = feature(version9) // a wrong wall clock deletes no usage: usage.go
	featureSplitDays      = feature(version9) // daily usage is split at a quota's local midnight
	featureWindowPhases   = feature(version9) // restored windows keep their ends: TakeOver.WindowTime
	featureLineage        = feature(version9) // clients follow any later restore: lineage.go
	featureBudgetResume   = feature(version9) // budgets are resumed individually: Resume.Budget
	featureSources        = feature(version9) // budgets and keys record their sources: sources.go

	featureCallerNames    = feature(version9) // settings apply by name and network: keymatch
	featureNamedAccounts  = feature(version9) // a key inherits only its own usage: template.go
	featureResizedBuckets = feature(version9) // a larger burst adds tokens: ledger/bucket_resize.go
	featureDefaultMetric  = feature(version9) // edits keep the meaning of a default cost
	featureLevelModes     = feature(version9) // each level has its own mode: shadow_levels.go
	featureUncertainty    = feature(version9) // unconfirmed credits are marked: usage_meter.go
	featureCompactUsage   = feature(version9) // finished usage is packed: usage/compact.go
	featureReservedParts  = feature(version9) // reserved parts go to no other session: parts.Terms
	featureCompactCharges = feature(version9) // accounts have a bounded size: ledger/compact.go
	featurePartsCooldown  = feature(version9) // released parts count from their last use
	featureAccountMemory  = feature(version9) // capacity is in bytes, by budget: capacity.go
	featureFirstHit       = feature(version9) // a key's own window: ledger/window_first_hit.go

	featureRecordedAmounts = feature(version9) // accounts record a request's own amount
	featureHeadroom        = feature(version9) // a crash costs the typical price: spend_silence.go
	featureSpentAtClose    = feature(version9) // a closing session reports its usage: Return.Spent
	featureFirstPeriod     = feature(version9) // demand spans two windows: Tenant.TrackFirstPeriod
	featureSmoothedDemand  = feature(version9) // demand falls gradually: Tenants.SmoothDemand
)

// The cluster versions that introduced optional command fields. FSM.Gate checks all of them.
const (
	// KeepSince is the first version in which a return may keep part of its lease.
	KeepSince = Version(featurePartialReturns)
	// ClientsSince is the first version that counts sessions per client.
	ClientsSince = Version(featureSessionQuotas)
	// SpentSince is the first version in which holders report what they have spent.
	SpentSince = Version(featureSpentReports)
	// MakersSince is the first version that counts accounts per client.
	MakersSince = Version(featureAccountQuotas)
)

// has reports whether a cluster at version v has a feature.
func (v Version) has(f feature) bool { return v >= Version(f) }

// gate keeps a command field out of clusters that lack its feature. A member that runs an older
// release stops at an entry with a field that it cannot decode, so the leader strips the field or
// rejects the command. If the field is in the log anyway, Apply rejects the command.
type gate struct {
	field   string // the path from Command; "Path=value" is one value of an enumeration
	feature feature
	subject string // names the field in Result.Detail, which digests cover: never reword it
	isSet   func(Command) bool
	strip   func(Command) // clears the field; nil: the leader rejects the command
	// inHandler leaves the field to the command's handler during Apply. The handler ignores it, or
	// rejects it after other checks.
	inHandler bool
}

// gates lists every command field that is newer than the command or field that contains it. The
// first gate that rejects a command determines its result. The list ends with version 9.
var gates = []gate{
	{field: "PutBudget.Budget.Limits.Blocked", feature: featureBlocking,
		subject: "an amount of 0, which blocks",
		isSet: func(c Command) bool {
			return c.PutBudget != nil && slices.ContainsFunc(c.PutBudget.Budget.Limits,
				func(l budget.Limit) bool { return l.Blocked })
		}},
	{field: "SetLimit.Block", feature: featureBlocking, subject: "an amount of 0, which blocks",
		isSet: func(c Command) bool { return c.SetLimit != nil && c.SetLimit.Block }},

	{field: "PutAccess", feature: featureAccessControl, subject: "who may do what",
		isSet: func(c Command) bool { return c.PutAccess != nil }},
	{field: "TakeOver.Access", feature: featureAccessControl, subject: "who may do what",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.Access != nil }},
	{field: "TakeOver.Cluster", feature: featureClusterID, subject: "take_over.cluster",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.Cluster != "" }},
	{field: "TakeOver.Removed", feature: featureRemovedLimits, subject: "take_over.removed",
		isSet: func(c Command) bool { return c.TakeOver != nil && len(c.TakeOver.Removed) > 0 }},

	{field: "OpenSession.Client", feature: featureSessionQuotas, subject: "open_session.client",
		isSet: func(c Command) bool { return c.OpenSession != nil && c.OpenSession.Client != 0 },
		strip: func(c Command) { c.OpenSession.Client = 0 }},
	{field: "OpenSession.Owner", feature: featureAccessControl, subject: "open_session.owner",
		isSet: func(c Command) bool { return c.OpenSession != nil && c.OpenSession.Owner != "" }},

	{field: "Acquire.Ended", feature: featureRetiredLimits, subject: "acquire.ended",
		isSet: func(c Command) bool { return c.Acquire != nil && len(c.Acquire.Ended) > 0 },
		strip: func(c Command) { c.Acquire.Ended = nil }},
	{field: "Acquire.Spent", feature: featureSpentReports, subject: "acquire.spent",
		isSet: func(c Command) bool { return c.Acquire != nil && len(c.Acquire.Spent) > 0 },
		strip: func(c Command) { c.Acquire.Spent = nil }},
	{field: "Acquire.Returns.Keep", feature: featurePartialReturns, inHandler: true,
		isSet: func(c Command) bool { return c.Acquire != nil && hasKeep(c.Acquire.Returns) },
		strip: func(c Command) { stripKeep(c.Acquire.Returns) }},
	{field: "Return.Returns.Keep", feature: featurePartialReturns, inHandler: true,
		isSet: func(c Command) bool { return c.Return != nil && hasKeep(c.Return.Returns) },
		strip: func(c Command) { stripKeep(c.Return.Returns) }},

	{field: "Reserve", feature: featureReservations, subject: "a reservation",
		isSet: func(c Command) bool { return c.Reserve != nil }},
	{field: "Settle", feature: featureReservations, subject: "a reservation",
		isSet: func(c Command) bool { return c.Settle != nil }},
	{field: "Reserve.Instead", feature: featureReplacement,
		subject: "a reservation in place of another",
		isSet:   func(c Command) bool { return c.Reserve != nil && c.Reserve.Instead != nil }},
	{field: "Reserve.Whom.Owner", feature: featureAccessControl, inHandler: true,
		subject: "open_session.owner",
		isSet:   func(c Command) bool { return c.Reserve != nil && c.Reserve.Whom.Owner != "" }},
	{field: "Reserve.Whom.Client", feature: featureAccountQuotas, inHandler: true,
		isSet: func(c Command) bool { return c.Reserve != nil && c.Reserve.Whom.Client != 0 },
		strip: func(c Command) { c.Reserve.Whom.Client = 0 }},

	{field: "OpenSession.Parent", feature: featureChildSessions, subject: "a parent session",
		isSet: func(c Command) bool { return c.OpenSession != nil && c.OpenSession.Parent }},
	{field: "Reserve.Whom.Parent", feature: featureChildSessions, subject: "a parent session",
		isSet: func(c Command) bool { return c.Reserve != nil && c.Reserve.Whom.Parent }},
	{field: "Acquire.Open", feature: featureChildSessions, subject: "acquire.open",
		isSet: func(c Command) bool { return c.Acquire != nil && c.Acquire.Open != nil }},
	askGate("TTL", featureTimedLeases, func(a *lease.Ask) *time.Duration { return &a.TTL }),
	askGate("Due", featureTimedLeases, func(a *lease.Ask) *budget.Credits { return &a.Due }),
	askGate("Reserved", featureFairQueue, func(a *lease.Ask) *budget.Credits { return &a.Reserved }),
	// Without Early, a report would claim that its credits were spent in the first tick.
	{field: "Acquire.Spent.Early", feature: featureTimedLeases, subject: "acquire.spent.early",
		isSet: func(c Command) bool {
			return c.Acquire != nil && slices.ContainsFunc(c.Acquire.Spent, isEarly)
		},
		strip: func(c Command) { c.Acquire.Spent = slices.DeleteFunc(c.Acquire.Spent, isEarly) }},
	{field: "Reserve.TTL", feature: featureTimedLeases, subject: "reserve.ttl",
		isSet: func(c Command) bool { return c.Reserve != nil && c.Reserve.TTL != 0 },
		strip: func(c Command) { c.Reserve.TTL = 0 }},
	{field: "Reserve.Cost.N=0", feature: featureZeroCosts, inHandler: true, subject: "a cost of 0",
		isSet: func(c Command) bool { return c.Reserve != nil && firstZero(c.Reserve.Cost) >= 0 }},
	{field: "Acquire.Corrections", feature: featureUsageHistory, subject: "acquire.corrections",
		isSet: func(c Command) bool { return c.Acquire != nil && len(c.Acquire.Corrections) > 0 },
		strip: func(c Command) { c.Acquire.Corrections = nil }},
	{field: "Return.Corrections", feature: featureUsageHistory, subject: "return.corrections",
		isSet: func(c Command) bool { return c.Return != nil && len(c.Return.Corrections) > 0 },
		strip: func(c Command) { c.Return.Corrections = nil }},

	{field: "Credit", feature: featureCredits, subject: "a reset or credit",
		isSet: func(c Command) bool { return c.Credit != nil }},
	{field: "PutAccess.Clients.Credit", feature: featureCredits, subject: "the credit permission",
		isSet: func(c Command) bool { return c.PutAccess != nil && hasCreditScope(c.PutAccess.Clients) }},
	{field: "TakeOver.Access.Credit", feature: featureCredits, subject: "the credit permission",
		isSet: func(c Command) bool { return c.TakeOver != nil && hasCreditScope(c.TakeOver.Access) }},
	{field: "Actor", feature: featureAudit, subject: "actor",
		isSet: func(c Command) bool { return c.Actor != nil }},
	{field: "RecordCluster", feature: featureAudit, subject: "an audit record",
		isSet: func(c Command) bool { return c.RecordCluster != nil }},
	{field: "OpenSession.Source", feature: featureSessionSources, subject: "open_session.source",
		isSet: func(c Command) bool { return c.OpenSession != nil && c.OpenSession.Source != nil },
		strip: func(c Command) { c.OpenSession.Source = nil }},
	{field: "Reserve.Whom.Source", feature: featureSessionSources, subject: "reserve.whom.source",
		isSet: func(c Command) bool { return c.Reserve != nil && c.Reserve.Whom.Source != nil },
		strip: func(c Command) { c.Reserve.Whom.Source = nil }},

	{field: "SetKeys", feature: featureKeySettings, subject: "key settings",
		isSet: func(c Command) bool { return c.SetKeys != nil }},
	{field: "PutBudget.Budget.Plans", feature: featureKeySettings, subject: "a plan",
		isSet: func(c Command) bool { return c.PutBudget != nil && len(c.PutBudget.Budget.Plans) > 0 }},
	{field: "PutBudget.Budget.History", feature: featureKeySettings, subject: "usage history",
		isSet: func(c Command) bool { return c.PutBudget != nil && c.PutBudget.Budget.History != nil }},

	{field: "TakeOver.Staged", feature: featureStagedRestore, subject: "a staged restore",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.Staged }},
	{field: "TakeOver.Adopt", feature: featureStagedRestore, subject: "take_over.adopt",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.Adopt }},
	{field: "Load", feature: featureStagedRestore, subject: "a staged restore",
		isSet: func(c Command) bool { return c.Load != nil }},
	{field: "Resume", feature: featureStagedRestore, subject: "resuming usage",
		isSet: func(c Command) bool { return c.Resume != nil }},

	{field: "CreateVirtualKeys", feature: featureVirtualKeys, subject: "virtual keys",
		isSet: func(c Command) bool { return c.CreateVirtualKeys != nil }},
	{field: "RevokeVirtualKeys", feature: featureVirtualKeys, subject: "virtual keys",
		isSet: func(c Command) bool { return c.RevokeVirtualKeys != nil }},
	{field: "AddObjectSecret", feature: featureObjectSecrets, subject: "an object secret",
		isSet: func(c Command) bool { return c.AddObjectSecret != nil }},
	{field: "SetObjectOwners", feature: featureObjectSecrets, subject: "the index of object owners",
		isSet: func(c Command) bool { return c.SetObjectOwners != nil }},

	{field: "PutAccess.Clients.Backup", feature: featureBackupPermission,
		subject: "the backup permission",
		isSet: func(c Command) bool {
			return c.PutAccess != nil && hasBackupPermission(c.PutAccess.Clients)
		}},
	{field: "TakeOver.Access.Backup", feature: featureBackupPermission,
		subject: "the backup permission",
		isSet: func(c Command) bool {
			return c.TakeOver != nil && hasBackupPermission(c.TakeOver.Access)
		}},
	{field: "Load.Batch", feature: featureBackupLedger, subject: "the ledger of a backup",
		isSet: func(c Command) bool { return c.Load != nil && c.Load.Batch != nil }},
	{field: "Decide", feature: featureDirectDecisions, subject: "a direct decision",
		isSet: func(c Command) bool { return c.Decide != nil }},
	{field: "OpenSession.Amount", feature: featureRequestAmounts, subject: "amount",
		isSet: func(c Command) bool { return c.OpenSession != nil && c.OpenSession.Amount != 0 }},
	{field: "Reserve.Whom.Amount", feature: featureRequestAmounts, subject: "amount",
		isSet: func(c Command) bool { return c.Reserve != nil && c.Reserve.Whom.Amount != 0 }},
	{field: "PutBudget.Budget.Owner", feature: featureOwners, subject: "the owner of a budget",
		isSet: func(c Command) bool { return c.PutBudget != nil && !c.PutBudget.Budget.Owner.IsZero() },
		strip: func(c Command) { c.PutBudget.Budget.Owner = budget.Owner{} }},
	{field: "Acquire.Parts", feature: featureRegions, subject: "acquire.parts",
		isSet: func(c Command) bool { return c.Acquire != nil && len(c.Acquire.Parts) > 0 },
		strip: func(c Command) { c.Acquire.Parts = nil }},
	{field: "Spend", feature: featureSpendLedger, subject: "the spend ledger",
		isSet: func(c Command) bool { return c.Spend != nil }},
	// The value stands for every burst that is too small for its rate, also in a plan.
	{field: "PutBudget.Budget.Limits.Burst=1", feature: featurePacedBuckets,
		subject: "a burst that refills in less than 160ms",
		isSet:   func(c Command) bool { return c.PutBudget != nil && c.PutBudget.Budget.Paced() }},
	{field: "PutBudget.Budget.Rules.Regional", feature: featureRegions, subject: "a regional budget",
		isSet: func(c Command) bool {
			return c.PutBudget != nil && c.PutBudget.Budget.Regional.Enabled()
		}},
	{field: "Shadow", feature: featureShadowReports, subject: "a shadow report",
		isSet: func(c Command) bool { return c.Shadow != nil }},
	{field: "Reserve.HonorsShadowMode", feature: featureShadowReports,
		subject: "reserve.honors_shadow_mode",
		isSet:   func(c Command) bool { return c.Reserve != nil && c.Reserve.HonorsShadowMode },
		strip:   func(c Command) { c.Reserve.HonorsShadowMode = false }},

	{field: "Calendar.Rewind", feature: featureRewind, subject: "calendar.rewind",
		isSet: func(c Command) bool { return c.Calendar != nil && c.Calendar.Rewind != 0 }},
	{field: "TakeOver.WindowTime", feature: featureWindowPhases, subject: "take_over.window_time",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.WindowTime != 0 }},
	{field: "TakeOver.Lineage", feature: featureLineage, subject: "take_over.lineage",
		isSet: func(c Command) bool { return c.TakeOver != nil && c.TakeOver.Lineage != Lineage{} }},
	{field: "Resume.Budget", feature: featureBudgetResume, subject: "resuming one budget",
		isSet: func(c Command) bool { return c.Resume != nil && c.Resume.Budget != "" }},
	{field: "PutBudget.Budget.Sources", feature: featureSources, subject: "the sources of a budget",
		isSet: func(c Command) bool { return c.PutBudget != nil && len(c.PutBudget.Budget.Sources) > 0 },
		strip: func(c Command) { c.PutBudget.Budget.Sources = nil }},
	{field: "SetKeys.Keys.Record", feature: featureSources, subject: "the record of a key",
		isSet: func(c Command) bool { return c.SetKeys != nil && c.SetKeys.hasRecords() }},
	{field: "SetKeys.Fields=8", feature: featureSources, subject: "the record of a key",
		isSet: func(c Command) bool {
			return c.SetKeys != nil && c.SetKeys.Fields&budget.KeyRecord != 0
		}},
	{field: "PutBudget.Budget.Rules.DefaultMetric", feature: featureDefaultMetric,
		subject: "a default metric",
		isSet: func(c Command) bool {
			return c.PutBudget != nil && c.PutBudget.Budget.DefaultMetric != ""
		}},
	{field: "Load.Batch.Ledger.Phases", feature: featureWindowPhases, subject: "a window's phase",
		isSet: func(c Command) bool {
			return c.Load != nil && c.Load.Batch != nil && len(c.Load.Batch.Ledger.Phases) > 0
		}},
	{field: "Acquire.Parts.Cooldown", feature: featurePartsCooldown, subject: "acquire.parts.cooldown",
		isSet: func(c Command) bool {
			return c.Acquire != nil && slices.ContainsFunc(c.Acquire.Parts, hasCooldown)
		},
		strip: func(c Command) {
			for i := range c.Acquire.Parts {
				clear(c.Acquire.Parts[i].Cooldown[:])
			}
		}},
	{field: "Return.Parts", feature: featurePartsCooldown, subject: "return.parts",
		isSet: func(c Command) bool { return c.Return != nil && len(c.Return.Parts) > 0 },
		strip: func(c Command) { c.Return.Parts = nil }},
	askGate("HeldBelow", featureUncertainty, func(a *lease.Ask) *uint32 { return &a.HeldBelow }),
	{field: "Capacity", feature: featureAccountMemory, subject: "the memory for accounts",
		isSet: func(c Command) bool { return c.Capacity != nil }},
	{field: "PutBudget.Budget.Limits.FirstHit", feature: featureFirstHit, subject: "first_hit",
		isSet: func(c Command) bool {
			return c.PutBudget != nil && slices.ContainsFunc(c.PutBudget.Budget.Limits,
				func(l budget.Limit) bool { return l.FirstHit })
		}},
	{field: "Load.Batch.Ledger.CreditIDs.Limits.Limit.FirstHit", feature: featureFirstHit,
		subject: "first_hit",
		isSet: func(c Command) bool {
			return c.Load != nil && c.Load.Batch != nil &&
				slices.ContainsFunc(c.Load.Batch.Ledger.CreditIDs, backup.CreditID.HasFirstHit)
		}},
	{field: "Spend.Entries.Headroom", feature: featureHeadroom, subject: "spend.entries.headroom",
		isSet: func(c Command) bool {
			return c.Spend != nil &&
				slices.ContainsFunc(c.Spend.Entries, func(e spend.Entry) bool { return e.Headroom != 0 })
		},
		strip: func(c Command) {
			for i := range c.Spend.Entries {
				c.Spend.Entries[i].Headroom = 0
			}
		}},
	{field: "Spend.Asks.Headroom", feature: featureHeadroom, subject: "spend.asks.headroom",
		isSet: func(c Command) bool {
			return c.Spend != nil &&
				slices.ContainsFunc(c.Spend.Asks, func(a spend.Ask) bool { return a.Headroom != 0 })
		},
		strip: func(c Command) {
			for i := range c.Spend.Asks {
				c.Spend.Asks[i].Headroom = 0
			}
		}},
	{field: "Spend.Closing", feature: featureHeadroom, subject: "spend.closing",
		isSet: func(c Command) bool { return c.Spend != nil && c.Spend.Closing },
		strip: func(c Command) { c.Spend.Closing = false }},
	{field: "Return.Spent", feature: featureSpentAtClose, subject: "return.spent",
		isSet: func(c Command) bool { return c.Return != nil && len(c.Return.Spent) > 0 },
		strip: func(c Command) { c.Return.Spent = nil }},
}

// askGate returns the gate that strips a numeric field of asks.
func askGate[T ~int64 | uint32](name string, f feature, field func(*lease.Ask) *T) gate {
	return gate{field: "Acquire.Asks." + name, feature: f,
		subject: "acquire.asks." + strings.ToLower(name),
		isSet: func(c Command) bool {
			for i := 0; c.Acquire != nil && i < len(c.Acquire.Asks); i++ {
				if *field(&c.Acquire.Asks[i]) != 0 {
					return true
				}
			}
			return false
		},
		strip: func(c Command) {
			for i := range c.Acquire.Asks {
				*field(&c.Acquire.Asks[i]) = 0
			}
		}}
}

func isEarly(sp lease.Spent) bool { return sp.Early != 0 }

// acquireGates are the gates of Acquire, the most frequent command.
var acquireGates = slices.DeleteFunc(slices.Clone(gates), func(g gate) bool {
	return !strings.HasPrefix(g.field, "Acquire.")
})

// stage is the point on a command's way at which the gates are checked.
type stage uint8

const (
	onProposal stage = iota // by the leader, before the command is written to the log
	onApply                 // by every replica
)

// checkGates returns the gate that rejects c in a cluster at version v, or nil. Only onProposal
// modifies the command.
func (v Version) checkGates(c Command, at stage) *gate {
	if v >= version9 { // the last version that has gates
		return nil
	}
	relevant := gates
	if c.Acquire != nil && c.Actor == nil { // a valid command has one field
		relevant = acquireGates
	}
	for i := range relevant {
		switch g := &relevant[i]; {
		case v.has(g.feature), at == onApply && g.inHandler, !g.isSet(c):
		case at == onProposal && g.strip != nil:
			g.strip(c)
		default:
			return g
		}
	}
	return nil
}

// rejection returns the result of a command that the gate rejects at version v.
func (g *gate) rejection(v Version) Result { return needsVersion(g.subject, Version(g.feature), v) }

// needsVersion returns the result of a command that needs a later version than the one in force.
func needsVersion(subject string, needed, inForce Version) Result {
	return Result{Code: CodeVersion, Detail: fmt.Sprintf(
		"%s: needs version %d of the cluster's rules, and version %d is in force; "+
			"upgrade every member first", subject, needed, inForce)}
}

func hasKeep(returns []lease.Return) bool {
	return slices.ContainsFunc(returns, func(r lease.Return) bool { return r.Keep != 0 })
}

func stripKeep(returns []lease.Return) {
	for i := range returns {
		returns[i].Keep = 0
	}
}
