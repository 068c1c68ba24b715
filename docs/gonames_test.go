//go:build integration

package docs

import (
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// selector matches a name with a qualifier, such as client.New, node.Config.Peers,
	// Limiter.Status or decision.Err.
	selector = regexp.MustCompile(`(?:^|[^\w./])(\w+(?:\.[A-Z]\w*){1,2})`)
	// bareName matches a name without a qualifier, such as each of ErrBlocked, Hashed(Bearer()) and
	// For(id).WithAmount(500).
	bareName = regexp.MustCompile(`(?:^\*?|\(|\)\.)([A-Z]\w*)`)
)

// goNames returns what may be Go names in the text of a page, with and without a qualifier.
func goNames(t *testing.T, page string) (selectors, bare []string) {
	t.Helper()
	for _, span := range codeSpan.FindAllStringSubmatch(strings.Join(lines(t, page), "\n"), -1) {
		for _, m := range selector.FindAllStringSubmatch(span[1], -1) {
			selectors = append(selectors, m[1])
		}
		for _, m := range bareName.FindAllStringSubmatch(span[1], -1) {
			bare = append(bare, m[1])
		}
	}
	return selectors, bare
}

// isUserPage reports whether a page is user documentation, which the compatibility promise covers.
func isUserPage(page string) bool {
	path := strings.TrimPrefix(filepath.ToSlash(page), root+"/")
	return path == "README.md" || strings.HasPrefix(path, "sdk/") ||
		strings.HasPrefix(path, "docs/") && !strings.HasPrefix(path, "docs/internals/")
}

// has reports whether a full name exists. A full name begins with the path of its package in this
// module, such as client/llm.Transport or client/llm.Transport.MaxWait.
func (a api) has(fullName string) bool {
	parts := strings.Split(fullName, ".")
	p := a[module+parts[0]]
	if p == nil {
		return false
	}
	found := p.Scope().Lookup(parts[1])
	for _, member := range parts[2:] {
		if found != nil {
			found, _, _ = types.LookupFieldOrMethod(found.Type(), true, p, member)
		}
	}
	return found != nil
}

func fullName(object types.Object) string {
	return strings.TrimPrefix(object.Pkg().Path(), module) + "." + object.Name()
}

// candidates returns the full names that a selector may mean. Its qualifier is a package, a type of
// a promised package, or one of fragmentParameters. Other selectors have no candidates.
func (a api) candidates(selector string) (names []string) {
	qualifier, rest, _ := strings.Cut(selector, ".")
	for _, path := range fragmentImports {
		pkg, isOurs := strings.CutPrefix(path, module)
		if isOurs && a[path].Name() == qualifier {
			return []string{pkg + "." + rest}
		}
	}
	for _, path := range promisedPackages {
		named, isType := a[path].Scope().Lookup(qualifier).(*types.TypeName)
		if isType && named.Exported() {
			names = append(names, fullName(named)+"."+rest)
		}
	}
	example, _ := a.check("")
	params := example.Scope().Lookup("example").(*types.Func).Signature().Params()
	for param := range params.Variables() {
		typeName := strings.TrimPrefix(param.Type().String(), "*")
		name, isOurs := strings.CutPrefix(typeName, module)
		if isOurs && param.Name() == qualifier {
			names = append(names, name+"."+rest)
		}
	}
	return names
}

// unqualifiedPackages are the packages whose names the manual writes without a qualifier.
var unqualifiedPackages = []string{
	"client", "client/admin", "client/clienttest", "client/llm", "client/middleware",
}

// meanings returns the full names that a name without a qualifier may mean: the package-level names
// and methods, or else the fields.
func (a api) meanings(bare string) []string {
	var names, fields []string
	for _, pkg := range unqualifiedPackages {
		scope := a[module+pkg].Scope()
		if object := scope.Lookup(bare); object != nil {
			names = append(names, fullName(object))
		}
		for _, name := range scope.Names() {
			named, isType := scope.Lookup(name).(*types.TypeName)
			if !isType || !token.IsExported(name) {
				continue
			}
			member, _, _ := types.LookupFieldOrMethod(named.Type(), true, nil, bare)
			switch member.(type) {
			case *types.Func:
				names = append(names, fullName(named)+"."+bare)
			case *types.Var:
				fields = append(fields, fullName(named)+"."+bare)
			}
		}
	}
	if len(names) == 0 {
		return fields
	}
	return names
}

// TestGoNames checks that the qualified Go names in the text of the manual exist. The changelog and
// the compatibility reference are left out, because they also list the names that were removed.
func TestGoNames(t *testing.T) {
	a, checked := loadAPI(t), 0
	for _, page := range pages(t) {
		if name := filepath.Base(page); name == "CHANGELOG.md" || name == "compatibility.md" {
			continue
		}
		selectors, _ := goNames(t, page)
		for _, name := range selectors {
			// The pages for contributors also name tests, and the types of other packages.
			if !isUserPage(page) && (strings.Contains(name, ".Test") || token.IsExported(name)) {
				continue
			}
			candidates := a.candidates(name)
			if len(candidates) == 0 {
				continue
			}
			checked++
			if !slices.ContainsFunc(candidates, a.has) {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
	if checked < 15 {
		t.Errorf("only %d Go names were found", checked)
	}
}
