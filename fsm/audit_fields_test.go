package fsm

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// auditedFields lists the fields of each audited command. A record shows each field or its effect.
// A field in parentheses is exempt: it is a precondition, or the cluster's own bookkeeping.
var auditedFields = map[string]string{
	"PutBudget":    "Budget (Expect) (Documents) (Base) Edits",
	"DeleteBudget": "Name (Expect)",
	"SetLimit":     "Budget Metric Per Kind Zone Amount Burst Key For Clear (Expect) Block",
	"SetKeys":      "Budget Keys Fields (Expect) Edits",
	"Credit":       "ID Budget Key Labels Metric Per Kind Zone Amount Reset Refund",
	"PutAccess":    "Clients (Expect) (Open)",
	"TakeOver": "Backup (Last) Cluster (Removed) Access (Staged) Adopt (WindowTime) " +
		"(Lineage)",
	"Load":          "Backup (Budget) (Usage) Finish (Batch)",
	"Restore":       "(Upload) (Offset) (Data) Backup WaitForLeases",
	"Resume":        "Budget",
	"RecordCluster": "Members Upgraded",

	"CreateVirtualKeys": "Keys",
	"RevokeVirtualKeys": "Hashes",
}

// exemptCommands are limiters' traffic and housekeeping. A RecordCluster follows each Upgrade.
var exemptCommands = strings.Fields(`OpenSession Acquire Return Reserve Settle Decide Spend
	Calendar Upgrade AddObjectSecret SetObjectOwners Shadow Capacity`)

// TestEveryCommandIsAudited fails for a new command or field until it is audited or exempt.
func TestEveryCommandIsAudited(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), put("b", hourly(1)))
	s.budgets[""] = s.budgets["b"] // for commands without a budget's name
	for f := range reflect.TypeFor[Command]().Fields() {
		if f.Name == "Actor" {
			continue
		}
		var c Command
		reflect.ValueOf(&c).Elem().FieldByName(f.Name).Set(reflect.New(f.Type.Elem()))
		exempt := slices.Contains(exemptCommands, f.Name)
		if c.Administrative() == exempt || (s.describeCommand(&c) == nil) != exempt {
			t.Errorf("%s: add it to describeCommand, or to Administrative and exemptCommands", f.Name)
		}
		listed := strings.Fields(strings.NewReplacer("(", "", ")", "").Replace(auditedFields[f.Name]))
		for field := range f.Type.Elem().Fields() {
			if !exempt && !slices.Contains(listed, field.Name) {
				t.Errorf("%s.%s is new: record it or exempt it, and add it to auditedFields",
					f.Name, field.Name)
			}
		}
	}
}
