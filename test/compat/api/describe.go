// Package api describes what the module exports to the programs that use it, one line a fact, and
// compares that with the description of earlier releases in api.txt.
//
// A program that compiles against a release uses only facts of its description, so it compiles
// for as long as each of those lines still holds. New lines never break it.
package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/leased-io/leased"

// unpromised are the top-level directories that hold no product: tests, benchmarks and their tools.
var unpromised = []string{"bench", "docs", "test"}

// promised reports whether programs may rely on a package, given by its path in the module and its
// name. That is every package of the product that another module can import.
func promised(path, name string) bool {
	parts := strings.Split(path, "/")
	return name != "main" && !slices.Contains(parts, "internal") &&
		!slices.Contains(unpromised, parts[0])
}

// growing are the constants that name the newest of something. Their values are not promised.
var growing = []string{"budget/zones.Version", "fsm.LastCode", "fsm.LatestVersion"}

// Surface is what the module exports at one commit.
type Surface struct {
	packages map[string]*types.Package // by path in the module
	lines    map[string]bool
	seen     map[*types.TypeName]bool
}

// Load compiles the module in dir, as far as the go command has not done so before, and
// describes its promised packages.
func Load(ctx context.Context, dir string) (*Surface, error) {
	exports, err := compile(ctx, dir)
	if err != nil {
		return nil, err
	}
	imp := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	packages := map[string]*types.Package{}
	for path := range exports {
		if short, ours := strings.CutPrefix(path, module+"/"); ours {
			if packages[short], err = imp.Import(path); err != nil {
				return nil, fmt.Errorf("api: import %s: %w", path, err)
			}
		}
	}
	return describe(packages), nil
}

func describe(packages map[string]*types.Package) *Surface {
	s := &Surface{packages: packages, lines: map[string]bool{}, seen: map[*types.TypeName]bool{}}
	for path, p := range packages {
		if promised(path, p.Name()) {
			for _, object := range p.Scope().Names() {
				s.object(p.Scope().Lookup(object))
			}
		}
	}
	return s
}

// compile returns the file of export data of each promised package, and of all that they import.
func compile(ctx context.Context, dir string) (map[string]string, error) {
	all, err := list(ctx, dir, "./...")
	if err != nil {
		return nil, err
	}
	args := []string{"-export", "-deps"}
	for _, p := range all {
		if promised(strings.TrimPrefix(p.ImportPath, module+"/"), p.Name) {
			args = append(args, p.ImportPath)
		}
	}
	compiled, err := list(ctx, dir, args...)
	exports := map[string]string{}
	for _, p := range compiled {
		exports[p.ImportPath] = p.Export
	}
	return exports, err
}

type listed struct{ ImportPath, Name, Export string }

// list runs go list in dir.
func list(ctx context.Context, dir string, args ...string) (all []listed, err error) {
	args = append([]string{"list", "-json=ImportPath,Name,Export"}, args...)
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("api: go list: %w", err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("api: go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// Lines returns the description in order.
func (s *Surface) Lines() []string { return slices.Sorted(maps.Keys(s.lines)) }

// object describes one name of a package.
func (s *Surface) object(o types.Object) {
	if !o.Exported() {
		return
	}
	name := nameOf(o)
	switch o := o.(type) {
	case *types.Const:
		value := " = " + o.Val().ExactString()
		if slices.Contains(growing, name) {
			value = ""
		}
		s.add(o.Type(), "const %s %s%s", name, text(o.Type()), value)
	case *types.Var:
		s.add(o.Type(), "var %s %s", name, text(o.Type()))
	case *types.Func:
		s.add(o.Type(), "func %s%s", name, signature(o.Type()))
	case *types.TypeName:
		s.typeName(o)
	}
}

// typeName describes a type with its fields and methods. An alias has those of its type.
func (s *Surface) typeName(o *types.TypeName) {
	if s.seen[o] {
		return
	}
	s.seen[o] = true
	name, t := nameOf(o), o.Type()
	switch u := t.Underlying().(type) {
	case *types.Struct:
		s.add(nil, "type %s struct", name)
		if types.Comparable(t) {
			s.add(nil, "type %s comparable", name)
		}
		s.fields(name, t, u)
	case *types.Interface:
		s.add(nil, "type %s interface%s", name, closed(u))
	default:
		s.add(u, "type %s %s", name, text(u))
	}
	s.methods(name, t)
}

// fields describes the exported fields of a type, among them those of embedded types, which are
// selected as if they were the type's own.
func (s *Surface) fields(name string, t types.Type, u *types.Struct) {
	for f := range u.Fields() {
		if found, _, _ := types.LookupFieldOrMethod(t, true, f.Pkg(), f.Name()); found != f {
			continue // hidden by a field of the same name further out
		}
		if f.Exported() {
			s.add(f.Type(), "field (%s) %s %s", name, f.Name(), text(f.Type()))
		}
		inner := f.Type().Underlying()
		if p, is := inner.(*types.Pointer); is {
			inner = p.Elem().Underlying()
		}
		if inner, is := inner.(*types.Struct); is && f.Embedded() {
			s.fields(name, t, inner)
		}
	}
}

// methods describes the methods of values, then those that only a pointer has.
func (s *Surface) methods(name string, t types.Type) {
	values := types.NewMethodSet(t)
	for m := range values.Methods() {
		if m.Obj().Exported() {
			s.add(m.Type(), "method (%s) %s%s", name, m.Obj().Name(), signature(m.Type()))
		}
	}
	if types.IsInterface(t) {
		return
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m.Obj().Exported() && values.Lookup(m.Obj().Pkg(), m.Obj().Name()) == nil {
			s.add(m.Type(), "method (*%s) %s%s", name, m.Obj().Name(), signature(m.Type()))
		}
	}
}

// closed lists the methods of an interface that programs can implement: one more method would
// break them. That includes the generated gRPC clients, which programs wrap and fake. Only an
// interface with an unexported method may grow.
func closed(u *types.Interface) string {
	var names []string
	for m := range u.Methods() {
		if !m.Exported() {
			return ""
		}
		names = append(names, m.Name())
	}
	return " { " + strings.Join(names, "; ") + " }"
}

// add writes a line down, and describes the module's types that t exposes.
func (s *Surface) add(t types.Type, format string, args ...any) {
	s.lines[s.hide(fmt.Sprintf(format, args...))] = true
	if t == nil {
		return
	}
	for _, name := range names.FindAllString(text(t), -1) {
		if o := s.lookup(name); o != nil && o.Exported() {
			s.typeName(o)
		}
	}
}

// hide blanks the names of unexported types: those may change.
func (s *Surface) hide(line string) string {
	return names.ReplaceAllStringFunc(line, func(name string) string {
		dot := strings.LastIndexByte(name, '.')
		if s.packages[name[:dot]] == nil || token.IsExported(name[dot+1:]) {
			return name
		}
		return name[:dot] + ".unexported"
	})
}

// names matches a name behind the path of its package in the module, such as lease.Grant or
// spec/twin.Report. It matches parts of other names, too, which lookup does not find.
var names = regexp.MustCompile(`\w[\w/]*\.\w+`)

// lookup returns the type of that name, or nil.
func (s *Surface) lookup(name string) *types.TypeName {
	dot := strings.LastIndexByte(name, '.')
	p := s.packages[name[:dot]]
	if p == nil {
		return nil
	}
	o, _ := p.Scope().Lookup(name[dot+1:]).(*types.TypeName)
	return o
}

func nameOf(o types.Object) string { return path(o.Pkg()) + "." + o.Name() }

func path(p *types.Package) string { return strings.TrimPrefix(p.Path(), module+"/") }

func text(t types.Type) string { return types.TypeString(bare(t), path) }

// signature writes parameters and results without the word func.
func signature(t types.Type) string { return strings.TrimPrefix(text(t), "func") }

// bare removes the names of parameters and results, which callers never use.
func bare(t types.Type) types.Type {
	switch t := t.(type) {
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, tuple(t.Params()), tuple(t.Results()), t.Variadic())
	case *types.Pointer:
		return types.NewPointer(bare(t.Elem()))
	case *types.Slice:
		return types.NewSlice(bare(t.Elem()))
	case *types.Map:
		return types.NewMap(bare(t.Key()), bare(t.Elem()))
	}
	return t
}

func tuple(t *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range t.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, nil, "", bare(v.Type())))
	}
	return types.NewTuple(vars...)
}
