package audit

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/quote"
)

// Access is the configuration of access control.
type Access struct {
	Enabled bool
	Clients []access.Client
}

// AccessChanges returns a record if access control was enabled or disabled, followed by the records
// of each changed client, in order of name.
func AccessChanges(before, after Access) (records []Record) {
	if after.Enabled != before.Enabled {
		r := Record{Category: CategoryAccess, Action: "access.disable"}
		if after.Enabled {
			r.Action = "access.enable"
		}
		r.addChange("enabled", strconv.FormatBool(before.Enabled), strconv.FormatBool(after.Enabled))
		records = append(records, r)
	}
	clients := map[string][2]access.Client{} // the old and the new version, by name
	for i, list := range [][]access.Client{before.Clients, after.Clients} {
		for _, c := range list {
			pair := clients[c.Name]
			pair[i] = c
			clients[c.Name] = pair
		}
	}
	for _, name := range slices.Sorted(maps.Keys(clients)) {
		records = appendClientChanges(records, name, clients[name][0], clients[name][1])
	}
	return records
}

// appendClientChanges describes the change of a client. A version without a name does not exist.
// Tokens are only counted, so that the log has no hashes.
func appendClientChanges(
	records []Record, name string, old, next access.Client,
) []Record {
	r := Record{Category: CategoryAccess, Target: name,
		Action: lifecycleAction("client", old.Name != "", next.Name != "")}
	records = appendDiff(records, r, clientFields(old), clientFields(next))
	kept := 0
	for _, t := range old.Tokens {
		if slices.Contains(next.Tokens, t) {
			kept++
		}
	}
	tokens := func(action string, before, after int) {
		r.Action = action
		records = appendDiff(records, r, fields{"tokens": strconv.Itoa(before)},
			fields{"tokens": strconv.Itoa(after)})
	}
	tokens("token.revoke", len(old.Tokens), kept)
	tokens("token.create", kept, len(next.Tokens))
	return records
}

// clientFields returns a client's fields, with one for each budget pattern in its permissions.
func clientFields(c access.Client) fields {
	f := fields{"name": c.Name}
	if c.Operate {
		f["operate"] = "true"
	}
	if c.Backup {
		f["backup"] = "true"
	}
	add := func(permission string, scopes []access.Scope) {
		for _, scope := range scopes {
			text := permission
			if len(scope.Labels) > 0 {
				text += "{" + formatLabels(budget.LabelsOf(scope.Labels)) + "}"
			}
			f.extend("permissions."+scope.Budget, text)
		}
	}
	add("lease", c.Lease)
	add("change", c.Change)
	add("read", c.Read)
	add("credit", c.Credit)
	return f
}

// VirtualKeyChanges returns a record for each virtual key that was created or revoked or, if there
// are more than maxListedKeys, a batch.
func VirtualKeyChanges(keys []access.VirtualKey, created bool) (records []Record) {
	r := Record{Category: CategoryVirtualKey, Action: "virtualkey.revoke"}
	if created {
		r.Action = "virtualkey.create"
	}
	var batch []Change
	for _, k := range keys {
		before, after := virtualKeyFields(k), fields(nil)
		if created {
			before, after = after, before
		}
		if len(keys) > maxListedKeys {
			batch = append(batch, newChange(batchKeyPrefix+k.Name, before.String(), after.String()))
			continue
		}
		r.Target = k.Name
		records = appendDiff(records, r, before, after)
	}
	if len(batch) > 0 {
		return batchRecords(r, "count", batch)
	}
	return records
}

// virtualKeyFields omits the hash, and the creation time, which is the time of the record.
func virtualKeyFields(k access.VirtualKey) fields {
	f := fields{"name": k.Name, "labels": formatLabels(budget.LabelsOf(k.Labels)),
		"models": strings.Join(k.Models, ",")}
	if k.ExpiresUnix != 0 {
		f["expires"] = time.Unix(k.ExpiresUnix, 0).UTC().Format(time.RFC3339)
	}
	if k.LowPriority {
		f["priority"] = "batch"
	}
	if k.AllowFiles {
		f["allow_files"] = "true"
	}
	if k.AllowBatches {
		f["allow_batches"] = "true"
	}
	return f
}

func formatLabels(labels budget.Labels) string {
	pairs := make([]string, len(labels))
	for i, l := range labels {
		pairs[i] = l.Name + "=" + quote.String(l.Value)
	}
	return strings.Join(pairs, ",")
}
