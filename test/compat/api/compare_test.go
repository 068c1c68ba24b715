package api

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

// TestBreaks changes a package in each way that stops programs from compiling, and in the ways
// that do not.
func TestBreaks(t *testing.T) {
	for _, tt := range []struct {
		name, before, after string
		want                string // the line that no longer holds, if any
	}{
		{"function removed", `func F() {}`, ``, "func client.F()"},
		{"parameter added", `func F() {}`, `func F(n int) {}`, "func client.F()"},
		{"parameter renamed", `func F(n int) {}`, `func F(m int) {}`, ""},
		{
			"result changed",
			`func F() int { return 0 }`,
			`func F() int64 { return 0 }`,
			"func client.F() int",
		},
		{"type removed", `type T int`, ``, "type client.T int"},
		{
			"field removed",
			`type T struct{ A, B int }`,
			`type T struct{ B int }`,
			"field (client.T) A int",
		},
		{
			"field's type changed",
			`type T struct{ A int }`,
			`type T struct{ A uint }`,
			"field (client.T) A int",
		},
		{
			"struct no longer embedded",
			`type E struct{ A int }; type T struct{ E }`,
			`type E struct{ A int }; type T struct{ E E }`,
			"field (client.T) A int",
		},
		{"field added", `type T struct{ A int }`, `type T struct{ A, B int }`, ""},
		{
			"values no longer compare",
			`type T struct{ A int }`,
			`type T struct{ A int; b []int }`,
			"type client.T comparable",
		},
		{
			"values without exported fields no longer compare", // as trace.Reader, unnoticed
			`type T struct{ a int }`,
			`type T struct{ a int; b []int }`,
			"type client.T comparable",
		},
		{"method removed", `type T int; func (T) M() {}`, `type T int`, "method (client.T) M()"},
		{
			"method taken from values",
			`type T int; func (T) M() {}`,
			`type T int; func (*T) M() {}`,
			"method (client.T) M()",
		},
		{
			"method given to values",
			`type T int; func (*T) M() {}`,
			`type T int; func (T) M() {}`,
			"",
		},
		{
			"method moved into an embedded type",
			`type T struct{}; func (T) M() {}`,
			`type t struct{}; type T struct{ t }; func (t) M() {}`,
			"",
		},
		{"constant changed", `const C = 1`, `const C = 2`, "const client.C untyped int = 1"},
		{"constant typed", `const C = 1`, `const C int = 1`, "const client.C untyped int = 1"},
		{"variable removed", `var V error`, ``, "var client.V error"},
		{
			"interface grown",
			`type I interface{ M() }`,
			`type I interface{ M(); N() }`,
			"type client.I interface { M }",
		},
		{
			"closed interface grown",
			`type I interface{ M(); m() }`,
			`type I interface{ M(); m(); N() }`,
			"",
		},
		{
			"type renamed, alias kept",
			`type T struct{ A *T }`,
			`type U struct{ A *U }; type T = U`,
			"",
		},
		{
			"type renamed, alias of another kept",
			`type T struct{ A *T }`,
			`type U struct{ B int }; type T = U`,
			"field (client.T) A *client.T",
		},
		{
			"type moved, alias kept",
			`type T struct{ A int }; func (T) M() T { panic(0) }`,
			`import "github.com/leased-io/leased/core/budget"; type T = budget.T`,
			"",
		},
		{
			"type moved, constant lost",
			`type T struct{ A int }; const C = 1`,
			`import "github.com/leased-io/leased/core/budget"; type T = budget.T`,
			"const client.C untyped int = 1",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			earlier := source(t, tt.before).Lines()
			broken, _ := source(t, tt.after).Compare(earlier)
			if (tt.want != "" || len(broken) > 0) && !slices.Equal(broken, []string{tt.want}) {
				t.Errorf("got %q, want %q", broken, tt.want)
			}
		})
	}
}

// TestGeneratedClientMustNotGrow: leasedv1.ClusterClient gained methods unnoticed, because the
// check exempted generated interfaces. That broke the programs that implement it.
func TestGeneratedClientMustNotGrow(t *testing.T) {
	before, after := imports{}, imports{}
	before.check(t, "transport/leasedv1", `type ClusterClient interface{ Status() }`)
	after.check(t, "transport/leasedv1", `type ClusterClient interface{ Status(); Overview() }`)
	broken, _ := describe(after).Compare(describe(before).Lines())
	want := []string{"type transport/leasedv1.ClusterClient interface { Status }"}
	if !slices.Equal(broken, want) {
		t.Errorf("got %q, want %q", broken, want)
	}
}

// source describes a package client of that text.
func source(t *testing.T, text string) *Surface {
	t.Helper()
	packages := imports{}
	packages.check(t, "core/budget", `type T struct{ A int }; func (T) M() T { panic(0) }`)
	packages.check(t, "client", text)
	return describe(packages)
}

type imports map[string]*types.Package

func (i imports) check(t *testing.T, path, text string) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, "package "+filepath.Base(path)+";"+text, 0)
	if err != nil {
		t.Fatal(err)
	}
	config := types.Config{Importer: i}
	if i[path], err = config.Check(module+"/"+path, fset, []*ast.File{file}, nil); err != nil {
		t.Fatal(err)
	}
}

// Import implements types.Importer. Only core/budget is ever imported.
func (i imports) Import(string) (*types.Package, error) { return i["core/budget"], nil }
