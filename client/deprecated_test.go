package client

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestForwardersAreDeprecated: an exported name that only forwards to package admin or to a Key is
// marked as deprecated, so that the package reference folds it away. The count is fixed, because a
// new feature needs no second name.
func TestForwardersAreDeprecated(t *testing.T) {
	forwards := regexp.MustCompile(`^(admin\.|\w+\.Admin\(\)\.|\w+\.For\()`)
	found := 0
	check := func(name *ast.Ident, target ast.Expr, doc *ast.CommentGroup) {
		if !name.IsExported() || name.Name == "Admin" || !forwards.MatchString(types.ExprString(target)) {
			return
		}
		found++
		if !strings.Contains(doc.Text(), "\n\nDeprecated: use ") {
			t.Errorf("%s forwards to %s, but is not deprecated", name, types.ExprString(target))
		}
	}
	paths, _ := filepath.Glob("*.go") // the pattern is valid
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			switch d := decl.(type) {
			case *ast.FuncDecl:
				for _, statement := range d.Body.List[:min(1, len(d.Body.List))] {
					if r, ok := statement.(*ast.ReturnStmt); ok && len(r.Results) == 1 {
						check(d.Name, r.Results[0], d.Doc)
					}
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if s, ok := spec.(*ast.TypeSpec); ok {
						check(s.Name, s.Type, d.Doc)
					} else if s, ok := spec.(*ast.ValueSpec); ok && len(s.Values) == 1 {
						check(s.Names[0], s.Values[0], d.Doc)
					}
				}
			}
		}
	}
	if found != 37 {
		t.Errorf("found %d forwarders, want 37", found)
	}
}
