package architecture

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/leased-io/leased/"

// sourceFile is a Go file and its imports.
type sourceFile struct {
	name    string
	imports []string
}

// parseTree reads the imports of every Go file. Unlike go/packages, it covers all build tags,
// platforms and nested modules in one pass.
func parseTree(t *testing.T, tree fs.FS) (files []sourceFile) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && isIgnored(name):
			return fs.SkipDir
		case d.IsDir() || path.Ext(name) != ".go":
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			return err
		}
		file := sourceFile{name: name}
		for _, spec := range parsed.Imports {
			file.imports = append(file.imports, strings.Trim(spec.Path.Value, "\"`"))
		}
		files = append(files, file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// isIgnored reports whether a directory holds fixtures, installed tools or build output.
func isIgnored(dir string) bool {
	base := path.Base(dir)
	return base == "testdata" || base == "node_modules" || dir != "." && base[0] == '.' ||
		slices.Contains([]string{"artifacts", "bin", "release", "vendor"}, dir)
}

func (f sourceFile) pkg() string { return path.Dir(f.name) }

// isTest reports whether f is a test, or belongs to a package of test support, such as clitest.
func (f sourceFile) isTest() bool {
	return strings.HasSuffix(f.name, "_test.go") || strings.HasSuffix(f.pkg(), "test")
}

// projectImports returns the imported packages of this module, relative to its root.
func (f sourceFile) projectImports() (packages []string) {
	for _, imported := range f.imports {
		if pkg, ok := strings.CutPrefix(imported, module); ok {
			packages = append(packages, pkg)
		}
	}
	return packages
}

// folderOf returns the top-level folder of a package or file.
func folderOf(name string) string {
	folder, _, _ := strings.Cut(name, "/")
	return folder
}

// isWithin reports whether pkg is one of the given packages, or below one.
func isWithin(pkg string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		return strings.HasPrefix(pkg+"/", root+"/")
	})
}
