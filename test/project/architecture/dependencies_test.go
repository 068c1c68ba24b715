package architecture

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// dependencyRule bounds what a program compiles if it imports one of our packages.
type dependencyRule struct {
	pkg string
	// maxPackages bounds the packages of this module, including pkg and those of other platforms.
	maxPackages int
	// forbidden are the packages of this module that it must not reach, with those below them.
	forbidden []string
	// modules are the only other modules that those packages may import.
	modules []string
}

// clientModules are gRPC, the modules that gRPC needs anyway, and the compression of trace files.
// So a client program has no Raft, OpenTelemetry, Prometheus or YAML.
var clientModules = []string{
	"google.golang.org/grpc",
	"google.golang.org/protobuf",
	"google.golang.org/genproto/googleapis/rpc",
	"golang.org/x/sys",
	"golang.org/x/text",
	"github.com/klauspost/compress",
}

// clienttestModules are what the state machine, its server and the reading of budget files add. So
// a program's tests have no Raft or OpenTelemetry either.
var clienttestModules = []string{
	"github.com/fxamacker/cbor/v2",
	"github.com/hashicorp/golang-lru/v2",
	"go.yaml.in/yaml/v4",
	"golang.org/x/sync",
}

var dependencyRules = []dependencyRule{
	{pkg: "client", maxPackages: 42, forbidden: []string{"fsm", "node"}, modules: clientModules},
	{pkg: "client/clienttest", maxPackages: 78, forbidden: []string{"node"},
		modules: slices.Concat(clientModules, clienttestModules)},
}

func (r dependencyRule) allows(imported string) bool {
	if pkg, ours := strings.CutPrefix(imported, module); ours {
		return !isWithin(pkg, r.forbidden)
	}
	isStandard := !strings.Contains(folderOf(imported), ".")
	return isStandard || isWithin(imported, r.modules)
}

// check returns the violations of the rule, on any platform and with any build tags.
func (r dependencyRule) check(files []sourceFile) (problems []string) {
	reached := []string{r.pkg}
	for i := 0; i < len(reached); i++ { // the loop appends to reached
		for _, file := range files {
			if file.pkg() != reached[i] || strings.HasSuffix(file.name, "_test.go") {
				continue
			}
			for _, imported := range file.imports {
				pkg, ours := strings.CutPrefix(imported, module)
				if !r.allows(imported) {
					problems = append(problems, fmt.Sprintf(
						"%s must not depend on %s, which %s imports", r.pkg, pkg, file.name))
				} else if ours && !slices.Contains(reached, pkg) {
					reached = append(reached, pkg)
				}
			}
		}
	}
	if len(reached) > r.maxPackages {
		slices.Sort(reached)
		problems = append(problems, fmt.Sprintf(
			"%s compiles %d of our packages, want at most %d: %s",
			r.pkg, len(reached), r.maxPackages, strings.Join(reached, " ")))
	}
	return problems
}

func TestDependencies(t *testing.T) {
	files := parseTree(t, os.DirFS("../../.."))
	for _, rule := range dependencyRules {
		if !slices.ContainsFunc(files, func(f sourceFile) bool { return f.pkg() == rule.pkg }) {
			t.Errorf("package %s does not exist", rule.pkg)
		}
		for _, problem := range rule.check(files) {
			t.Error(problem)
		}
	}
}

// TestUnwantedDependenciesAreReported plants each kind of violation in a small tree.
func TestUnwantedDependenciesAreReported(t *testing.T) {
	importing := func(pkg string) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, "package p\nimport %q\n", pkg)}
	}
	tree := fstest.MapFS{
		"client/client.go":       importing(module + "lease"),
		"client/client_test.go":  importing(module + "node"),
		"client/dial.go":         importing("google.golang.org/grpc/codes"),
		"lease/holder.go":        importing("net/http"),
		"lease/holder_darwin.go": importing("github.com/hashicorp/raft"),
		"lease/state.go":         importing(module + "fsm/internal/ledger"),
	}
	want := []string{
		"client must not depend on github.com/hashicorp/raft, which lease/holder_darwin.go imports",
		"client must not depend on fsm/internal/ledger, which lease/state.go imports",
		"client compiles 2 of our packages, want at most 1: client lease",
	}
	rule := dependencyRule{pkg: "client", maxPackages: 1, forbidden: []string{"fsm"},
		modules: clientModules}
	got := rule.check(parseTree(t, tree))
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
