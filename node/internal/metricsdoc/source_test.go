package metricsdoc

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	metricName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	// notProduct has the names of directories without source code of the product.
	notProduct = []string{".git", "artifacts", "bench", "bin", "examples", "sdk", "test", "testdata"}
)

// compareWithSource requires that the catalog and the source code have the same metrics. So it
// fails if collect omits a collector, and also if declaration no longer recognizes a metric.
func compareWithSource(t *testing.T, all catalog) {
	undeclared := maps.Clone(all)
	for _, path := range sourceFiles(t) {
		ast.Inspect(must(parser.ParseFile(token.NewFileSet(), path, nil, 0)), func(n ast.Node) bool {
			suffix, help := declaration(n)
			if !metricName.MatchString(suffix) || !strings.HasSuffix(help, ".") {
				return true
			}
			found := false
			for name, m := range all {
				if strings.HasSuffix(name, suffix) && m.help == help {
					found = true
					delete(undeclared, name)
				}
			}
			if !found {
				t.Errorf("%s declares the metric %s, which collect does not return", path, suffix)
			}
			return true
		})
	}
	for name := range undeclared {
		t.Errorf("the declaration of %s was not found: its name and help must be literals", name)
	}
}

// sourceFiles returns the files of all packages that import the Prometheus library.
func sourceFiles(t *testing.T) (paths []string) {
	exports := map[string]bool{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(notProduct, entry.Name()):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			paths = append(paths, path)
			if bytes.Contains(must(os.ReadFile(path)), []byte("prometheus/client_golang")) {
				exports[filepath.Dir(path)] = true
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !exports[filepath.Dir(path)] })
}

// declaration returns the first two arguments of a call, or the fields Name and Help of a literal.
// The name may lack a prefix that the called function adds.
func declaration(node ast.Node) (name, help string) {
	fields := map[string]string{}
	switch n := node.(type) {
	case *ast.CallExpr:
		if len(n.Args) >= 2 {
			return literalText(n.Args[0]), literalText(n.Args[1])
		}
	case *ast.CompositeLit:
		for _, element := range n.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok {
				if key, ok := field.Key.(*ast.Ident); ok {
					fields[key.Name] = literalText(field.Value)
				}
			}
		}
	}
	return fields["Name"], fields["Help"]
}

// literalText returns the string literals of a concatenation.
func literalText(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			return must(strconv.Unquote(e.Value))
		}
	case *ast.BinaryExpr:
		return literalText(e.X) + literalText(e.Y)
	}
	return ""
}
