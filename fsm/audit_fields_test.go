package fsm

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/core/budget"
)

// auditedFields lists the fields of each audited command. A record shows each field or its effect.
// A field in parentheses is exempt: it is a precondition, or the cluster's own bookkeeping.
var auditedFields = map[string]string{
	"PutBudget":     "Budget (Expect)",
	"DeleteBudget":  "Name (Expect)",
	"SetLimit":      "Budget Metric Per Kind Amount Burst Key For Clear (Expect) Block",
	"SetKeys":       "Budget Keys Fields (Expect)",
	"Credit":        "ID Budget Key Labels Metric Per Kind Amount Reset",
	"PutAccess":     "Clients (Expect) (Open)",
	"TakeOver":      "Backup (Last) Cluster (Removed) Access (Staged) Adopt",
	"Load":          "Backup (Budget) (Usage) Finish (Batch)",
	"Resume":        "",
	"RecordCluster": "Members Upgraded",

	"CreateVirtualKeys": "Keys",
	"RevokeVirtualKeys": "Hashes",
}

// exemptCommands are limiters' traffic and housekeeping. A RecordCluster follows each Upgrade.
var exemptCommands = strings.Fields("OpenSession Acquire Return Reserve Settle Calendar Upgrade")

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

// TestEveryNestedFieldIsAudited changes each field of a budget, a key's settings and a client, and
// fails unless a record would show the change.
func TestEveryNestedFieldIsAudited(t *testing.T) {
	// The names are in the record itself, and the cluster chooses Lease.
	checkLeaves(t, definitionFields, ".Name", ".Limits.Lease")
	checkLeaves(t, keyFields, ".Key")
	checkLeaves(t, clientFields, ".Tokens") // TestAuditRecords covers tokens
}

func checkLeaves[T budget.Budget | budget.KeySettings | access.Client | access.VirtualKey](
	t *testing.T, fields func(T) auditFields, exempt ...string,
) {
	t.Helper()
	var base T
	for _, path := range fillLeaves(reflect.ValueOf(&base).Elem(), "", "") {
		var changed T
		fillLeaves(reflect.ValueOf(&changed).Elem(), "", path)
		visible := !maps.Equal(fields(base), fields(changed))
		if !visible && !slices.Contains(exempt, path) {
			t.Errorf("%T%s: a change of this field leaves no audit record", base, path)
		}
	}
}

// fillLeaves gives every leaf of v a value, and the one at path different another value. It returns
// the paths of the leaves.
func fillLeaves(v reflect.Value, at, different string) (paths []string) {
	n := 1
	if at == different {
		n = 2
	}
	switch v.Kind() {
	case reflect.Struct:
		for f, field := range v.Fields() {
			paths = append(paths, fillLeaves(field, at+"."+f.Name, different)...)
		}
		return paths
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return fillLeaves(v.Elem(), at, different)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fillLeaves(v.Index(0), at, different)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{"label": strings.Repeat("x", n)}))
	case reflect.String:
		v.SetString(strings.Repeat("x", n))
	case reflect.Bool: // a blocked limit would hide its amount
		v.SetBool((n == 1) != (at == ".Limits.Blocked"))
	case reflect.Array:
		v.Index(0).SetUint(uint64(n))
	default:
		v.SetInt(int64(n))
	}
	return []string{at}
}
