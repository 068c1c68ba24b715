package revision

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/leased-io/leased/transport/wire"
)

// The revisions of releases that predate wire.RevisionHeader.
const (
	Release5ca54ca  Revision = 1
	ReleaseAd3b822  Revision = 2
	Release88e7013e Revision = 3
)

// Latest is the revision of this release.
var Latest = Revision(wire.APIRevision())

// added lists the fields of the messages that carry stored data, by the revision that added them.
// The entry of a released revision never changes. Tests fail for a field that is not listed.
var added = map[Revision]map[protoreflect.Name]string{
	Release5ca54ca: {
		"Budget":         "name keyed limits weights key_template parent rules sharing",
		"Limit":          "metric kind amount per_nanos slots burst lease_nanos align zone",
		"Weight":         "metric cost times",
		"Rules":          "mode degraded share unlimited",
		"Sharing":        "by weights guaranteed reserved",
		"Portion":        "tenant n",
		"BackupResponse": "last budgets cluster_time_nanos applied_index digest",
		"Override":       "limit key amount burst ends_in_nanos",
		"Counters":       "session lease limit revision",
	},
	ReleaseAd3b822: {
		"Limit":          "blocked",
		"Override":       "blocked",
		"BackupResponse": "cluster_id removed access",
		"RemovedLimit":   "budget metric out_nanos",
		"AccessClient":   "name tokens operate lease change read",
		"AccessScope":    "budget labels",
	},
	Release88e7013e: {
		"Budget":       "plans history",
		"Plan":         "name limits",
		"LimitAmount":  "metric per_nanos kind amount burst",
		"History":      "hours days keys",
		"AccessClient": "credit",
		"KeySettings":  "key plan blocked blocked_for_nanos overrides",
		"KeyOverride":  "limit for_nanos",
		"CarriedUsage": "limit key window credits for_nanos",
		"VirtualKey": "name hash labels models created_unix_seconds expires_unix_seconds " +
			"low_priority allow_files allow_batches",
	},
	4: {
		"AccessClient": "backup",
		"Budget":       "owner",
		"Limit":        "paced_burst",
		"Owner":        "source fleet digest created",
		"Rules":        "regional",
		"Regional":     "survive_nanos percent",
	},
	5: {
		"Budget":         "sources",
		"BackupResponse": "lineage_id",
		"BudgetSource":   "kind name version record",
		"KeySettings":    "record",
		"Limit":          "key_blocked first_hit",
		"Rules":          "default_metric",
	},
}

// optional stands for a revision in exportedSince: an export may lack the field and its content.
const optional Revision = -1

// exportedSince has the fields for which exports need another revision than the one that added
// them.
var exportedSince = map[protoreflect.FullName]Revision{
	// These describe the cluster rather than its configuration, and a restore works without them.
	"leased.v1.BackupResponse.cluster_id": optional,
	"leased.v1.BackupResponse.lineage_id": optional,
	"leased.v1.BackupResponse.removed":    optional,
	// Budget files have no owners, and agents record them again after a restore.
	"leased.v1.Budget.owner": optional,
	// Nor do they have records. A source writes its records again if they are missing.
	"leased.v1.Budget.sources":     optional,
	"leased.v1.KeySettings.record": optional,
	// An edit may set this field implicitly, which must not make the backups of older clients fail.
	"leased.v1.Rules.default_metric": optional,
	// Release ad3b822 knows this field, but leaves it out of its backup files.
	"leased.v1.Limit.blocked": Release88e7013e,
}

// index has the content of added, by message and field.
var index = func() map[protoreflect.Name]map[protoreflect.Name]Revision {
	messages := map[protoreflect.Name]map[protoreflect.Name]Revision{}
	for r, fields := range added {
		for message, names := range fields {
			if messages[message] == nil {
				messages[message] = map[protoreflect.Name]Revision{}
			}
			for name := range strings.FieldsSeq(names) {
				messages[message][protoreflect.Name(name)] = r
			}
		}
	}
	return messages
}()

// addedIn returns the revision that added a field of stored data, which is Latest if the field is
// not listed. It returns 0 for the fields of other messages, such as requests.
func addedIn(field protoreflect.FieldDescriptor) Revision {
	fields, stored := index[field.ContainingMessage().Name()]
	if r, listed := fields[field.Name()]; listed || !stored {
		return r
	}
	return Latest
}

// exportedIn returns the first revision whose exports have a field.
func exportedIn(field protoreflect.FieldDescriptor) Revision {
	if r, ok := exportedSince[field.FullName()]; ok {
		return r
	}
	return addedIn(field)
}
