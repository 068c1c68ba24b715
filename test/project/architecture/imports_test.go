package architecture

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"testing/fstest"
)

// treeRow matches a folder of the tree on the architecture page.
var treeRow = regexp.MustCompile(`(?m)^([a-z]+)/ `)

// readOrder returns the top-level folders from the highest to the lowest. The architecture page is
// the only place that lists them.
func readOrder(t *testing.T) (order []string) {
	page, err := os.ReadFile("../../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range treeRow.FindAllStringSubmatch(string(page), -1) {
		order = append(order, row[1])
	}
	return order
}

// checkOrder returns the files outside tests that import a folder above their own, and the files in
// folders that the order lacks.
func checkOrder(order []string, files []sourceFile) (problems []string) {
	for _, file := range files {
		own := slices.Index(order, folderOf(file.name))
		if own < 0 {
			problems = append(problems, file.name+" is in a folder that the tree lacks")
		}
		for _, pkg := range file.projectImports() {
			if !file.isTest() && slices.Index(order, folderOf(pkg)) < own {
				problems = append(problems, fmt.Sprintf("%s imports %s, which is above it", file.name, pkg))
			}
		}
	}
	return problems
}

// checkShared returns the libraries in internal that only one other top-level folder imports.
func checkShared(files []sourceFile) (problems []string) {
	users := map[string][]string{}
	for _, file := range files {
		for _, pkg := range file.projectImports() {
			if folder := folderOf(file.name); pkg != file.pkg() && !slices.Contains(users[pkg], folder) {
				users[pkg] = append(users[pkg], folder)
			}
		}
	}
	for pkg, folders := range users {
		if folderOf(pkg) == "internal" && len(folders) == 1 && folders[0] != "internal" {
			problems = append(problems, fmt.Sprintf("%s is not shared; move it to %s", pkg, folders[0]))
		}
	}
	slices.Sort(problems)
	return problems
}

// pureRoots are the packages that must compute the same result on every machine.
var pureRoots = []string{"budget", "lease", "fsm", "spec/twin/explore"}

// impure are the standard packages that do I/O or differ between processes. The clock is in package
// time, which the core needs, so the linter forbids its functions.
var impure = []string{"os", "net", "syscall", "log", "math/rand", "crypto/rand", "hash/maphash"}

// checkPurity returns the impure imports of the pure core and of the project packages that it
// imports. It skips package trace: the core only fills its event types.
func checkPurity(files []sourceFile) (problems []string) {
	var core []string
	for _, file := range files {
		if isWithin(file.pkg(), pureRoots) && !slices.Contains(core, file.pkg()) {
			core = append(core, file.pkg())
		}
	}
	for i := 0; i < len(core); i++ { // the loop appends to core
		for _, file := range files {
			if file.pkg() != core[i] || file.isTest() {
				continue
			}
			for _, imported := range file.imports {
				if isWithin(imported, impure) && imported != "net/netip" { // netip only parses
					problems = append(problems, fmt.Sprintf("%s is pure, but imports %s", file.name, imported))
				}
			}
			for _, pkg := range file.projectImports() {
				if pkg != "trace" && !slices.Contains(core, pkg) {
					core = append(core, pkg)
				}
			}
		}
	}
	return problems
}

func check(order []string, files []sourceFile) []string {
	return slices.Concat(checkOrder(order, files), checkShared(files), checkPurity(files))
}

func TestImports(t *testing.T) {
	for _, problem := range check(readOrder(t), parseTree(t, os.DirFS("../../.."))) {
		t.Errorf("%s; see docs/internals/architecture.md", problem)
	}
}

// TestViolationsAreReported plants each kind of violation in a small tree.
func TestViolationsAreReported(t *testing.T) {
	importing := func(pkg string) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, "package p\nimport %q\n", pkg)}
	}
	tree := fstest.MapFS{
		"client/client.go":        importing(module + "fsm"),
		"fsm/state.go":            importing(module + "internal/keys"),
		"fsm/state_test.go":       importing(module + "client"),
		"fsm/state_windows.go":    importing(module + "client/admin"),
		"fsm/testdata/ignored.go": importing("os"),
		"internal/keys/keys.go":   importing("math/rand/v2"),
		"other/other.go":          importing("os"),
	}
	want := []string{
		"fsm/state_windows.go imports client/admin, which is above it",
		"other/other.go is in a folder that the tree lacks",
		"internal/keys is not shared; move it to fsm",
		"internal/keys/keys.go is pure, but imports math/rand/v2",
	}
	got := check([]string{"client", "fsm", "internal"}, parseTree(t, tree))
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
