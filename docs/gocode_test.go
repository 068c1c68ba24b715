//go:build integration

package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/leased-io/leased/"

// exampleImports are the packages that a Go example may use without an import statement.
var exampleImports = []string{
	"context", "fmt", "net/http", "time", module + "budget", module + "client",
	module + "client/admin", module + "client/clienttest", module + "client/llm",
	module + "client/llm/dialect", module + "client/metrics", module + "client/middleware",
	module + "client/tracing", module + "gateway", module + "node", module + "spec/twin",
	module + "trace",
}

// exampleVariables are the variables that an example may take from the surrounding text.
const exampleVariables = `
var (
	ctx                   context.Context
	c                     *client.Client
	limiter, jobs, tokens *client.Limiter
	users                 *client.KeyedLimiter
	endpoints             []string
)
`

var (
	goBlock = regexp.MustCompile("(?s)\n```go\n(.*?)\n```")
	elision = regexp.MustCompile(`(?m)^\s*\.\.\..*$`)
	// qualifiedName matches a name in the text, such as `client.New` or `node.Config.Peers`.
	qualifiedName = regexp.MustCompile("`\\*?([a-z]+)\\.([A-Z]\\w*)(?:\\.([A-Z]\\w*))?")
	// fragmentError matches what is wrong with an example only because it is a fragment: it leaves
	// variables unused, or calls the reader's code or a third-party package.
	fragmentError = regexp.MustCompile(`and not used|^undefined: \w+$|^missing return$`)
)

// exampleImporter has the types of exampleImports.
type exampleImporter map[string]*types.Package

func (i exampleImporter) Import(path string) (*types.Package, error) { return i[path], nil }

// check returns the syntax and type errors of an example.
func (i exampleImporter) check(example string) (problems []error) {
	var source strings.Builder
	source.WriteString("package example\n")
	for _, path := range exampleImports {
		fmt.Fprintf(&source, "import %q\n", path)
	}
	fmt.Fprintf(&source, "%s\nfunc _() error {\n//line example:1\n%s\n}\n",
		exampleVariables, elision.ReplaceAllString(example, ""))
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", source.String(), 0)
	if err != nil {
		return []error{err}
	}
	config := types.Config{Importer: i, Error: func(err error) {
		if _, text, _ := strings.Cut(err.Error(), ": "); !fragmentError.MatchString(text) {
			problems = append(problems, err)
		}
	}}
	_, _ = config.Check("example", files, []*ast.File{file}, nil) // config.Error has the errors
	return problems
}

func loadExampleImports(t *testing.T) exampleImporter {
	t.Helper()
	loaded, err := packages.Load(
		&packages.Config{Mode: packages.NeedName | packages.NeedTypes}, exampleImports...)
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("loading the packages: %v", err)
	}
	importer := exampleImporter{}
	for _, p := range loaded {
		importer[p.PkgPath] = p.Types
	}
	return importer
}

// TestGoExamples type-checks the Go code blocks of the manual against the current API.
func TestGoExamples(t *testing.T) {
	importer := loadExampleImports(t)
	for _, wrong := range []string{
		"client.Missing()", "limiter.Missing()", `d := users.For("k").Decide(ctx, 1)`, "if {",
	} {
		if len(importer.check(wrong)) == 0 {
			t.Errorf("the check accepts %s", wrong)
		}
	}
	checked := 0
	for _, page := range pages(t) {
		for _, block := range goBlock.FindAllStringSubmatch(read(t, page), -1) {
			checked++
			for _, problem := range importer.check(block[1]) {
				t.Errorf("%s: %v\n%s", page, problem, block[1])
			}
		}
	}
	if checked < 15 {
		t.Errorf("only %d Go examples were found", checked)
	}
}

// TestGoNames checks that the Go names in the text of the manual exist. The changelog and the
// compatibility reference are left out, because they also list the names that were removed.
func TestGoNames(t *testing.T) {
	byName := map[string]*types.Package{}
	for _, p := range loadExampleImports(t) {
		byName[p.Name()] = p
	}
	checked := 0
	for _, page := range pages(t) {
		if name := filepath.Base(page); name == "CHANGELOG.md" || name == "compatibility.md" {
			continue
		}
		for _, m := range qualifiedName.FindAllStringSubmatch(strings.Join(lines(t, page), "\n"), -1) {
			p, name, member := byName[m[1]], m[2], m[3]
			// The pages for contributors also name tests, which the loaded packages lack.
			if p == nil || strings.HasPrefix(name, "Test") {
				continue
			}
			checked++
			found := p.Scope().Lookup(name)
			if found != nil && member != "" {
				found, _, _ = types.LookupFieldOrMethod(found.Type(), true, p, member)
			}
			if found == nil {
				t.Errorf("%s names %s`, which does not exist", page, m[0])
			}
		}
	}
	if checked < 15 {
		t.Errorf("only %d Go names were found", checked)
	}
}
