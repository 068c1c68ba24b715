package audit

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
)

// TestEveryNestedFieldIsAudited changes each field of a budget, a key's settings, a client and a
// virtual key, and fails unless a record would show the change.
func TestEveryNestedFieldIsAudited(t *testing.T) {
	// The names are in the record itself, and the cluster chooses Lease. Digest is a hash of the
	// fields that are audited, and so are sources and records. No definition has KeyBlocked.
	checkLeaves(t, definitionFields, ".Name", ".Limits.Lease", ".Limits.KeyBlocked", ".Owner.Digest",
		".Sources.Kind", ".Sources.Name", ".Sources.Version", ".Sources.Record")
	checkLeaves(t, keyFields, ".Key", ".Record")
	checkLeaves(t, clientFields, ".Tokens") // TestAuditRecords in fsm covers tokens
	checkLeaves(t, virtualKeyFields, ".Hash", ".CreatedUnix")
}

func TestRecordsOmitTheHashOfAVirtualKey(t *testing.T) {
	if !maps.Equal(virtualKeyFields(access.VirtualKey{Hash: access.HashToken("a")}),
		virtualKeyFields(access.VirtualKey{})) {
		t.Error("a record depends on the hash")
	}
}

func checkLeaves[T budget.Budget | budget.KeySettings | access.Client | access.VirtualKey](
	t *testing.T, fieldsOf func(T) fields, exempt ...string,
) {
	t.Helper()
	var base T
	for _, path := range fillLeaves(reflect.ValueOf(&base).Elem(), "", "") {
		var changed T
		fillLeaves(reflect.ValueOf(&changed).Elem(), "", path)
		visible := !maps.Equal(fieldsOf(base), fieldsOf(changed))
		if !visible && !slices.Contains(exempt, path) {
			t.Errorf("%T%s: a change of this field leaves no audit record", base, path)
		}
	}
}

// fillLeaves gives every leaf of v a value, and a second value to the leaf whose path is different.
// It returns the paths of the leaves.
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
