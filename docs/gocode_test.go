//go:build integration

package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/leased-io/leased/"

// exampleImports are the packages that a Go example may use without an import statement.
var exampleImports = []string{
	"context", "net/http", "time", module + "budget", module + "client", module + "client/clienttest",
	module + "client/llm", module + "client/llm/dialect", module + "client/metrics",
	module + "client/middleware", module + "client/tracing", module + "trace",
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

// TestGoExamples type-checks the Go code blocks of the manual against the current API.
func TestGoExamples(t *testing.T) {
	loaded, err := packages.Load(
		&packages.Config{Mode: packages.NeedName | packages.NeedTypes}, exampleImports...)
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("loading the packages: %v", err)
	}
	importer := exampleImporter{}
	for _, p := range loaded {
		importer[p.PkgPath] = p.Types
	}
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
