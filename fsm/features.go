package fsm

// feature is a change to the rules of the state machine. Its value is the cluster version that
// introduced it. The rules without it only replay older logs. Other files call Version.has and
// never compare versions. The list is closed: see "Changing the rules" in the package comment.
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

	// Version 5.
	featureSpentReports  = feature(version5) // sliding limits count from the time of use
	featureAccessControl = feature(version5) // permissions and session owners: access.go
	featureRefillTime    = feature(version5) // a denial says when buckets refill

	// Version 6.
	featureAccountQuotas = feature(version6) // accounts are counted per client: account_quota.go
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
	featureDirectDecisions  = feature(version8) // decisions without a lease: decide.go
	featurePacedBuckets     = feature(version8) // any burst at any rate: budget.Limit.Paced
	featureRegions          = feature(version8) // limiters outlast a partition: budget.Regional

	featureAdoptByZone          = feature(version8) // a blocked limit keeps its own amount
	featureUnambiguousOverrides = feature(version8) // an edit cannot make an override ambiguous

	// Version 9.
	featureCountedLeases  = feature(version9) // leaps wait only for outstanding leases: calendar.go
	featureDeferredExpiry = feature(version9) // a wrong wall clock deletes no usage: usage.go
	featureSplitDays      = feature(version9) // daily usage is split at a quota's local midnight
	featureWindowPhases   = feature(version9) // restored windows keep their ends: TakeOver.WindowTime
	featureSources        = feature(version9) // budgets and keys record their sources: sources.go

	featureCallerNames    = feature(version9) // settings apply by name and network: keymatch
	featureNamedAccounts  = feature(version9) // a key inherits only its own usage: template.go
	featureResizedBuckets = feature(version9) // a larger burst adds tokens: v9_bucket_resize.go
	featureDefaultMetric  = feature(version9) // edits keep the meaning of a default cost
	featureLevelModes     = feature(version9) // each level has its own mode: shadow_levels.go
	featureUncertainty    = feature(version9) // unconfirmed credits are marked: usage_meter.go
	featureCompactUsage   = feature(version9) // finished usage is packed: usage/compact.go
	featureReservedParts  = feature(version9) // reserved parts go to no other session: parts.Terms
	featureCompactCharges = feature(version9) // accounts have a bounded size: v9_compact.go
	featureAccountMemory  = feature(version9) // capacity is in bytes, by budget: capacity.go

	featureRecordedAmounts = feature(version9) // accounts record a request's own amount
	featureFirstPeriod     = feature(version9) // demand spans two windows: Tenant.TrackFirstPeriod
	featureSmoothedDemand  = feature(version9) // demand falls gradually: Tenants.SmoothDemand
)

// has reports whether a cluster at version v has a feature.
func (v Version) has(f feature) bool { return v >= Version(f) }

// CanServe reports whether a cluster at version v may decide requests: see MinServingVersion.
func (v Version) CanServe() bool { return v >= MinServingVersion }
