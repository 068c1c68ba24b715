package fsm

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
)

// describeAccess makes one record for each client that changes, and one if access control is
// enabled or disabled.
func (s *State) describeAccess() describer {
	old := s.access
	return func(Result) (records []AuditRecord) {
		if enabled := s.access.rights != nil; enabled != (old.rights != nil) {
			r := AuditRecord{Category: AuditAccess, Action: "access.disable"}
			if enabled {
				r.Action = "access.enable"
			}
			r.addChange("enabled", strconv.FormatBool(!enabled), strconv.FormatBool(enabled))
			records = append(records, r)
		}
		clients := map[string][2]access.Client{} // the old and the new one
		for i, list := range [][]access.Client{old.Clients, s.access.Clients} {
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
}

// appendClientChanges describes the change of a client, which has no name where it does not exist.
// Tokens are only counted: the history has no hashes.
func appendClientChanges(
	records []AuditRecord, name string, old, next access.Client,
) []AuditRecord {
	r := AuditRecord{Category: AuditAccess, Target: name,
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
		records = appendDiff(records, r, auditFields{"tokens": strconv.Itoa(before)},
			auditFields{"tokens": strconv.Itoa(after)})
	}
	tokens("token.revoke", len(old.Tokens), kept)
	tokens("token.create", kept, len(next.Tokens))
	return records
}

// clientFields has one field for each budget pattern that a client has permissions on.
func clientFields(c access.Client) auditFields {
	f := auditFields{"name": c.Name}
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

// extend appends an item to a field's comma-separated list.
func (f auditFields) extend(name, item string) {
	if f[name] != "" {
		item = f[name] + ", " + item
	}
	f[name] = item
}

func formatLabels(labels budget.Labels) string {
	pairs := make([]string, len(labels))
	for i, l := range labels {
		pairs[i] = l.Name + "=" + strconv.Quote(l.Value)
	}
	return strings.Join(pairs, ",")
}

// AuditViewOf returns the AuditQuery.View of a reader. Operators see everything. Others see the
// records of the budgets and keys that they may read, and addresses only if they may read all
// budgets.
func AuditViewOf(g access.Grants) func(AuditRecord) (AuditRecord, bool) {
	readsAll := g.MayReadAll()
	return func(r AuditRecord) (AuditRecord, bool) {
		if !readsAll {
			r.Actor.Address = ""
		}
		switch {
		case r.Category == AuditAccess, r.Category == AuditCluster:
			return r, g.Operates()
		case r.Category == AuditVirtualKey:
			return r, g.MayRead(access.VirtualKeys, nil)
		case r.Key != "":
			return r, g.MayRead(r.Budget, budget.Labels{{Name: "key", Value: r.Key}})
		}
		return r, g.MayRead(r.Budget, nil)
	}
}
