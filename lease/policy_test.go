package lease

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// The compiler lets any code of a package reach any field, so a test keeps the sizing of leases to
// reading amounts.
func TestPolicyCannotTouchLeases(t *testing.T) {
	forbidden := map[string]bool{"leases": true, "pledged": true, "heldLease": true, "Holder": true,
		"recorder": true}
	files := token.NewFileSet()
	for _, name := range []string{"prefetch.go", "burst_reserve.go", "demand.go", "peak_demand.go"} {
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			var written []ast.Expr
			switch n := n.(type) {
			case *ast.SelectorExpr:
				if forbidden[n.Sel.Name] {
					t.Errorf("%v: the policy uses %s", files.Position(n.Pos()), n.Sel.Name)
				}
			case *ast.StarExpr:
				if id, ok := n.X.(*ast.Ident); ok && forbidden[id.Name] {
					t.Errorf("%v: the policy uses %s", files.Position(n.Pos()), id.Name)
				}
			case *ast.AssignStmt:
				written = n.Lhs
			case *ast.IncDecStmt:
				written = []ast.Expr{n.X}
			}
			for _, e := range written {
				if strings.HasPrefix(types.ExprString(e), "l.") {
					t.Errorf("%v: the policy changes its limit", files.Position(e.Pos()))
				}
			}
			return true
		})
	}
}
