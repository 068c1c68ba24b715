//go:build integration

// Package enums checks the enumerations that index arrays.
package enums

import (
	"go/constant"
	"go/types"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// TestEnumerationsFitTheirArrays finds the constants of each enumeration that indexes an array, and
// checks that the array has an entry for each. A verdict was once added behind the end of one, and
// the first decision with it crashed the program.
func TestEnumerationsFitTheirArrays(t *testing.T) {
	named := func(name string) bool { return name != "" && !strings.ContainsAny(name, "0123456789") }
	for enum, fits := range map[string]func(v uint8) bool{
		"client.Verdict": func(v uint8) bool { return named(client.Verdict(v).String()) },
		"lease.Verdict":  func(v uint8) bool { return named(lease.Verdict(v).String()) },
		"fsm.Reason":     func(v uint8) bool { return named(fsm.Reason(v).String()) },
		"fsm.Code": func(v uint8) bool { // the node's metrics count up to LastCode
			return named(fsm.Code(v).String()) && fsm.Code(v) <= fsm.LastCode
		},
		"client/llm/dialect.Class": func(v uint8) bool { // the gateway counts up to Session
			return named(dialect.Class(v).String()) && dialect.Class(v) <= dialect.Session
		},
		"client/llm/dialect.Format": func(v uint8) bool { return named(dialect.Format(v).String()) },
		"client/llm/dialect.Reason": func(v uint8) bool {
			status, _, _ := dialect.OpenAI.Refuse(dialect.Denial{Reason: dialect.Reason(v)})
			return status >= 400
		},
	} {
		typ, found := lookupType(t, enum), 0
		for _, name := range typ.Pkg().Scope().Names() {
			c, is := typ.Pkg().Scope().Lookup(name).(*types.Const)
			if !is || !c.Exported() || !types.Identical(c.Type(), typ.Type()) {
				continue
			}
			found++
			if v, _ := constant.Uint64Val(c.Val()); !fits(uint8(v)) {
				t.Errorf("%s has no entry in an array that %s indexes", name, enum)
			}
		}
		if found == 0 {
			t.Errorf("%s has no constants", enum)
		}
	}
}

// lookupType returns the type of a name such as "client/llm/dialect.Class".
func lookupType(t *testing.T, name string) types.Object {
	t.Helper()
	path, typeName, _ := strings.CutLast(name, ".")
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes},
		"github.com/leased-io/leased/"+path)
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("loading %s: %v", path, err)
	}
	return loaded[0].Types.Scope().Lookup(typeName)
}
