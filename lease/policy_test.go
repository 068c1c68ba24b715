package lease

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// The compiler lets any code of a package reach any field, so a test keeps the policy to its view.
func TestPolicyCannotTouchLeases(t *testing.T) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	forbidden := map[string]bool{"state": true, "limitState": true, "heldLease": true, "Holder": true}
	policies := map[string]bool{"leasePolicy": true, "stock": true, "peakDemand": true}
	files, checked := token.NewFileSet(), 0
	for _, name := range names {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			used := identifiers(decl)
			if len(used) < 2 || !policies[used[0].Name] && !policies[used[1].Name] {
				continue // neither the type nor one of its methods
			}
			checked++
			for _, id := range used {
				if forbidden[id.Name] {
					t.Errorf("%v: the policy uses %s", files.Position(id.Pos()), id.Name)
				}
			}
		}
	}
	if checked < 2 {
		t.Errorf("found %d declarations of leasePolicy, want the type and its methods", checked)
	}
}

func identifiers(root ast.Node) (all []*ast.Ident) {
	ast.Inspect(root, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok {
			all = append(all, id)
		}
		return true
	})
	return all
}
