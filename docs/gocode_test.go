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
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/leased-io/leased/"

// promisedPackages are the packages whose documented names stay: see reference/compatibility.md.
var promisedPackages = []string{
	module + "budget", module + "budget/access", module + "budget/backup", module + "client",
	module + "client/admin", module + "client/admin/restorecheck", module + "client/clienttest",
	module + "client/llm", module + "client/llm/dialect", module + "client/llm/tokens",
	module + "client/metrics", module + "client/middleware", module + "client/tracing",
	module + "gateway", module + "node", module + "trace",
}

// fragmentImports are the packages that a fragment may use without an import statement.
var fragmentImports = slices.Concat(promisedPackages, []string{
	module + "spec/twin", "context", "fmt", "net/http", "testing", "time", "google.golang.org/grpc",
	"github.com/prometheus/client_golang/prometheus", "go.opentelemetry.io/otel",
})

// programImports are the other packages that the complete programs import.
var programImports = []string{
	"errors", "flag", "io", "log", "log/slog", "os", "os/signal", "path/filepath", "syscall",
}

// fragmentParameters are what a fragment may take from the surrounding text or the reader's code.
// Each needs a type, because nothing is checked about a value of an unknown type.
const fragmentParameters = `
	ctx context.Context,
	t *testing.T,
	endpoints []string,
	c *client.Client,
	limiter, jobs, tokens, global, deployment *client.Limiter,
	users, teams, keyed *client.KeyedLimiter,
	decision client.Decision,
	limit *middleware.Limiter,
	mux *http.ServeMux,
	userID string,
	tenantOf, teamOf, userOf func(context.Context) string,
	work func(<-chan struct{}),
	call func(context.Context) (struct{ Usage struct{ TotalTokens int64 } }, error),
	openai struct{ NewClient func(...any) any },
	option struct{ WithHTTPClient func(*http.Client) any },
`

var (
	goBlock = regexp.MustCompile("(?s)\n```go\n(.*?)\n```")
	elision = regexp.MustCompile(`(?m)^\s*\.\.\..*$`)
	// packageClause tells a complete program from a fragment.
	packageClause = regexp.MustCompile(`(?m)^package \w+$`)
	// fragmentError matches what is wrong with an example only because it is a fragment. It must
	// not match an undefined name, which would hide every use of that name.
	fragmentError = regexp.MustCompile(
		`^(declared and not used: \w+|"\S+" imported (as \w+ )?and not used|missing return)$`)
)

// api has the types of fragmentImports and programImports, by import path.
type api map[string]*types.Package

var loadedAPI = sync.OnceValues(func() ([]*packages.Package, error) {
	return packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes},
		slices.Concat(fragmentImports, programImports)...)
})

func loadAPI(t *testing.T) api {
	t.Helper()
	loaded, err := loadedAPI()
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("loading the packages: %v", err)
	}
	a := api{}
	for _, p := range loaded {
		a[p.PkgPath] = p.Types
	}
	return a
}

// Import implements types.Importer.
func (a api) Import(path string) (*types.Package, error) {
	if a[path] == nil {
		return nil, fmt.Errorf("%s is in neither fragmentImports nor programImports", path)
	}
	return a[path], nil
}

// check returns the syntax and type errors of an example, which is a program or a fragment. A
// fragment becomes the body of the function "example" in the returned package.
func (a api) check(example string) (checked *types.Package, problems []error) {
	isFragment := !packageClause.MatchString(example)
	if isFragment {
		example = wrapFragment(example)
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "example", example, 0)
	if err != nil {
		return nil, []error{err}
	}
	config := types.Config{Importer: a, Error: func(err error) {
		_, text, _ := strings.Cut(err.Error(), ": ")
		if !isFragment || !fragmentError.MatchString(text) {
			problems = append(problems, err)
		}
	}}
	checked, _ = config.Check("example", files, []*ast.File{file}, nil) // Error has the errors
	return checked, problems
}

func wrapFragment(fragment string) string {
	var source strings.Builder
	source.WriteString("package example\n")
	for _, path := range fragmentImports {
		fmt.Fprintf(&source, "import %q\n", path)
	}
	// The inner block lets the fragment declare the names of parameters again.
	fmt.Fprintf(&source, "func example(%s) error {{\n//line example:1\n%s\n}}\n",
		fragmentParameters, elision.ReplaceAllString(fragment, ""))
	return source.String()
}

// goBlocks returns the Go code blocks of a page.
func goBlocks(t *testing.T, page string) (blocks []string) {
	t.Helper()
	for _, m := range goBlock.FindAllStringSubmatch(read(t, page), -1) {
		blocks = append(blocks, m[1]+"\n")
	}
	return blocks
}

// examplePrograms returns the paths of the programs in examples/.
func examplePrograms(t *testing.T) []string {
	t.Helper()
	paths, err := filepath.Glob(root + "/examples/*/main.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found the programs %v: %v", paths, err)
	}
	return paths
}

// TestGoExamples type-checks the Go code blocks of the manual against the current API. A complete
// program must be a copy of one in examples/, where it is built, linted and tested.
func TestGoExamples(t *testing.T) {
	a, checked := loadAPI(t), 0
	var programs []string
	for _, path := range examplePrograms(t) {
		programs = append(programs, read(t, path))
	}
	for _, page := range pages(t) {
		for _, block := range goBlocks(t, page) {
			checked++
			_, problems := a.check(block)
			for _, problem := range problems {
				t.Errorf("%s: %v\n%s", page, problem, block)
			}
			isCopy := func(program string) bool { return strings.HasSuffix(program, block) }
			if packageClause.MatchString(block) && !slices.ContainsFunc(programs, isCopy) {
				t.Errorf("%s has a program that differs from those in examples/", page)
			}
		}
	}
	if checked < 15 {
		t.Errorf("only %d Go examples were found", checked)
	}
}

func TestGoExampleCheckFindsMissingNames(t *testing.T) {
	a := loadAPI(t)
	const program = "package main\nimport %q\nfunc main() { _ = %s }\n"
	if _, problems := a.check("unused := limiter.Allow()"); len(problems) > 0 {
		t.Fatalf("the check rejects a valid fragment: %v", problems)
	}
	for _, wrong := range []string{
		"if {",
		"client.Missing()",
		"limiter.Missing()",
		"var _ = client.Request{Missing: 1}",
		`d := users.For("k").Decide(ctx, 1)`,
		"unknown.Allow()",
		"fmt.Println(decision.Quota().Missing)",
		"grpc.ChainUnaryInterceptor(limit.Missing())",
		"prometheus.MustRegister(metrics.Missing(c))",
		"unused := 1\nunused2, err := c.Missing(ctx)",
		fmt.Sprintf(program, module+"client", "client.Missing"),
		fmt.Sprintf(program, module+"missing", "missing.Name"),
	} {
		if _, problems := a.check(wrong); len(problems) == 0 {
			t.Errorf("the check accepts %s", wrong)
		}
	}
}
