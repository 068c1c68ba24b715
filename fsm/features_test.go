package fsm

import (
	_ "embed"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/tier"
)

// listedFields returns the versions in testdata/command_fields.list by field. A field is a path
// from Command, and "Path=value" is one value of an enumeration.
var listedFields = sync.OnceValue(func() map[string]Version {
	listed := map[string]Version{}
	for line := range strings.Lines(commandFields) {
		var version Version
		var field string
		if _, err := fmt.Sscan(line, &version, &field); err == nil { // otherwise a comment
			listed[field] = version
		}
	}
	return listed
})

//go:embed testdata/command_fields.list
var commandFields string

// screenedFields returns the fields that leaders kept out of the log before their versions, without
// those that are only as new as the field around them. Apply handles the others at any version.
var screenedFields = sync.OnceValue(func() map[string]Version {
	screened := maps.Clone(listedFields())
	maps.DeleteFunc(screened, func(field string, version Version) bool {
		outer := field[:max(0, strings.LastIndexAny(field, ".="))]
		return version <= max(version1, listedFields()[outer]) || slices.Contains([]string{
			"TakeOver.Cluster", "TakeOver.Removed", "Acquire.Ended", "Acquire.Returns.Keep",
			"Return.Returns.Keep", "Reserve.Whom.Client"}, field)
	})
	return screened
})

// dropUnloggable replaces each command of an entry that bypasses the leader by one that is invalid,
// and so changes nothing. v is the version before the entry. It reports whether there was any.
func dropUnloggable(v Version, commands []Command) (dropped bool) {
	for i, c := range commands {
		if c.Upgrade != nil && c.invalidReason() == "" {
			v = max(v, c.Upgrade.Version)
		}
		if bypassesLeader(v, c) {
			commands[i], dropped = Command{}, true
		}
	}
	return dropped
}

// bypassesLeader reports whether c is a valid command that no leader could have logged at version
// v, which is too old to serve. What Apply does with such a command is undefined.
func bypassesLeader(v Version, c Command) bool {
	if v.CanServe() || c.invalidReason() != "" {
		return false
	}
	if c.PutBudget != nil && c.PutBudget.Budget.Paced() && !v.has(featurePacedBuckets) ||
		c.SetKeys != nil && c.SetKeys.Fields&budget.KeyRecord != 0 {
		return true
	}
	command := reflect.ValueOf(&c)
	for field, version := range screenedFields() {
		if v < version && isSetAt(command, field) {
			return true
		}
	}
	return false
}

// isSetAt reports whether a value has a non-zero field at a path, in the form of listedFields.
func isSetAt(v reflect.Value, field string) bool {
	switch {
	case field == "" || v.IsZero():
		return !v.IsZero()
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			if isSetAt(v.Index(i), field) {
				return true
			}
		}
		return false
	}
	name, rest, _ := strings.Cut(field, ".")
	name, value, isEnum := strings.Cut(name, "=")
	v = reflect.Indirect(v).FieldByName(name)
	if isEnum {
		return fmt.Sprint(v) == value
	}
	return isSetAt(v, rest)
}

// TestCommandFieldsAreListed fails for a command, a field at any depth or a value of an enumeration
// that testdata/command_fields.list lacks, and for one of version 10 that is not tested as such.
func TestCommandFieldsAreListed(t *testing.T) {
	listed := maps.Clone(listedFields())
	for _, field := range fieldsOf(reflect.TypeFor[Command](), "", newSources(t)) {
		tested := false
		for added := range version10Commands() {
			tested = tested || isWithin(field, added)
		}
		if version, ok := listed[field]; !ok {
			t.Errorf("%s is new: handle it in PrepareProposal, and list it with version 10", field)
		} else if tested != (version == version10) {
			t.Errorf("%s is of version %d; it is in version10Commands: %t", field, version, tested)
		}
		delete(listed, field)
	}
	if len(listed) > 0 {
		t.Errorf("old logs have fields that no longer exist: %q", slices.Sorted(maps.Keys(listed)))
	}
}

// isWithin reports whether a path, in the form of listedFields, is outer or lies below it.
func isWithin(path, outer string) bool {
	return strings.HasPrefix(strings.ReplaceAll(path, "=", ".")+".",
		strings.ReplaceAll(outer, "=", ".")+".")
}

// fieldsOf returns the paths of all encoded fields in a type, and of the values of enumerations:
// the exported constants of a string or byte type.
func fieldsOf(typ reflect.Type, at string, src *sources) (paths []string) {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return fieldsOf(typ.Elem(), at, src)
	case reflect.Struct:
		for f := range typ.Fields() {
			name := strings.TrimPrefix(at+"."+f.Name, ".")
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("cbor") != "-" {
				paths = append(append(paths, name), fieldsOf(f.Type, name, src)...)
			}
		}
	case reflect.String, reflect.Uint8:
		if typ.PkgPath() == "" {
			return nil
		}
		pkg, _ := src.Import(typ.PkgPath())
		for _, name := range pkg.Scope().Names() {
			c, ok := pkg.Scope().Lookup(name).(*types.Const)
			if ok && c.Exported() && c.Type() == pkg.Scope().Lookup(typ.Name()).Type() {
				paths = append(paths, at+"="+strings.Trim(c.Val().ExactString(), `"`))
			}
		}
	}
	return paths
}

// TestVersionsAreComparedInOnePlace fails for a comparison of a Version with a constant outside
// features.go and replay_v9.go, in the packages that propose or apply commands. It plants one to
// test itself.
func TestVersionsAreComparedInOnePlace(t *testing.T) {
	tier.Long(t)
	src := newSources(t)
	src.parse(module+"transport", "planted.go",
		"package transport; func planted(s *Server) bool { return int(s.cluster.Status().Rules) < 3 }")
	var found []string
	for _, dir := range []string{"fsm", "transport", "node"} {
		_, _ = src.Import(module + dir)
		for _, file := range src.files[module+dir] {
			ast.Inspect(file, func(n ast.Node) bool {
				if n != nil && src.comparesVersion(n) {
					found = append(found, src.set.Position(n.Pos()).String())
				}
				return true
			})
		}
	}
	if len(found) != 1 || !strings.HasPrefix(found[0], "planted.go") {
		t.Errorf("versions are compared at %q, want planted.go only: use Version.before10", found)
	}
}

// comparesVersion reports whether a node switches on a Version or compares it with a constant.
// Range checks are allowed: comparisons with 0, which means unset, and "> LatestVersion".
func (s *sources) comparesVersion(n ast.Node) bool {
	hasVersion := func(x ast.Expr) bool {
		for part := range ast.Preorder(x) {
			if e, ok := part.(ast.Expr); ok && s.info.Types[e].IsValue() &&
				s.info.Types[e].Type.String() == module+"fsm.Version" {
				return true
			}
		}
		return false
	}
	isBound := func(x ast.Expr) bool {
		value := s.info.Types[x].Value
		return value != nil && value.Kind() == constant.Int && constant.Sign(value) != 0
	}
	switch n := n.(type) {
	case *ast.SwitchStmt:
		return n.Tag != nil && hasVersion(n.Tag)
	case *ast.BinaryExpr:
		rangeCheck := n.Op == token.GTR && types.ExprString(n.Y) == "LatestVersion"
		return n.Op.Precedence() == token.EQL.Precedence() && !rangeCheck &&
			!slices.Contains([]string{"features.go", "replay_v9.go"},
				filepath.Base(s.set.Position(n.Pos()).Filename)) &&
			(isBound(n.X) || isBound(n.Y)) && hasVersion(n)
	}
	return false
}

const module = "github.com/leased-io/leased/"

// sources type-checks packages of this module without the go tool. It treats all other packages as
// missing and ignores the resulting errors, which leaves the module's own types intact.
type sources struct {
	t        *testing.T
	set      *token.FileSet
	info     types.Info
	files    map[string][]*ast.File
	packages map[string]*types.Package
}

func newSources(t *testing.T) *sources {
	return &sources{t, token.NewFileSet(), types.Info{Types: map[ast.Expr]types.TypeAndValue{}},
		map[string][]*ast.File{}, map[string]*types.Package{}}
}

// parse adds a file to a package. If text is nil, it reads the file.
func (s *sources) parse(pkg, name string, text any) {
	file, err := parser.ParseFile(s.set, name, text, parser.SkipObjectResolution)
	if err != nil {
		s.t.Fatal(err)
	}
	s.files[pkg] = append(s.files[pkg], file)
}

// Import implements types.Importer.
func (s *sources) Import(pkg string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(pkg, module)
	if !ours {
		return nil, os.ErrNotExist
	}
	if s.packages[pkg] == nil {
		names, _ := filepath.Glob(filepath.Join("..", dir, "*.go")) // the pattern is valid
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				s.parse(pkg, name, nil)
			}
		}
		config := types.Config{Importer: s, Error: func(error) {}}
		s.packages[pkg], _ = config.Check(pkg, s.set, s.files[pkg], &s.info)
	}
	return s.packages[pkg], nil
}
