package mutants

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// Source is the module's source, parsed package by package as mutants ask for it. It is for one
// goroutine at a time.
type Source struct {
	root     string
	set      *token.FileSet
	packages map[string][]*file // by directory
}

// file is a parsed file.
type file struct {
	name string // below the module's root
	text string
	set  *token.FileSet
	tree *ast.File
}

// NewSource returns the source of the module at root.
func NewSource(root string) *Source {
	return &Source{root: root, set: token.NewFileSet(), packages: map[string][]*file{}}
}

// files returns the files of the package in a directory, without its tests.
func (s *Source) files(dir string) ([]*file, error) {
	if files, ok := s.packages[dir]; ok {
		return files, nil
	}
	names, err := filepath.Glob(filepath.Join(s.root, filepath.FromSlash(dir), "*.go"))
	if err != nil {
		return nil, err
	}
	var files []*file
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		tree, err := parser.ParseFile(s.set, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, &file{path.Join(dir, filepath.Base(name)), string(text), s.set, tree})
	}
	s.packages[dir] = files
	return files, nil
}

// declaration returns a function or type by its name after its package's directory, and the file
// that has it.
func (s *Source) declaration(in string) (*file, ast.Node, error) {
	slash := strings.LastIndex(in, "/") + 1
	dir, name, _ := strings.Cut(in[slash:], ".")
	files, err := s.files(in[:slash] + dir)
	if err != nil {
		return nil, nil, err
	}
	on, _, _ := strings.Cut(name, ".")
	var near []string // the methods of the same type, if it has any
	for _, f := range files {
		for _, d := range f.tree.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if nameOf(d) == name {
					return f, d, nil
				}
				if strings.HasPrefix(nameOf(d), on+".") {
					near = append(near, d.Name.Name)
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if t, ok := spec.(*ast.TypeSpec); ok && t.Name.Name == name {
						return f, t, nil
					}
				}
			}
		}
	}
	return nil, nil, fmt.Errorf("there is no such function or type; was it renamed? %s has %v",
		on, near)
}

// nameOf returns the name of a function, or of a method after its type's.
func nameOf(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	on := fn.Recv.List[0].Type
	for {
		switch t := on.(type) {
		case *ast.StarExpr:
			on = t.X
		case *ast.IndexExpr: // a type with a parameter
			on = t.X
		case *ast.IndexListExpr:
			on = t.X
		case *ast.Ident:
			return t.Name + "." + fn.Name.Name
		default:
			return fn.Name.Name
		}
	}
}

// offsets returns where a node begins and ends in its file.
func (f *file) offsets(n ast.Node) (start, end int) {
	return f.set.Position(n.Pos()).Offset, f.set.Position(n.End()).Offset
}

// find returns the file and the declaration of an edit, and what it replaces there.
func (s *Source) find(e Edit) (*file, ast.Node, []change, error) {
	f, decl, err := s.declaration(e.In)
	if err != nil {
		return nil, nil, nil, err
	}
	changes, err := f.find(decl, e)
	return f, decl, changes, err
}

// find returns what an edit replaces in a declaration of the file.
func (f *file) find(decl ast.Node, e Edit) ([]change, error) {
	var block ast.Node
	switch fn, ok := decl.(*ast.FuncDecl); {
	case ok:
		block = fn.Body
	case structOf(decl) != nil:
		block = structOf(decl)
	}
	switch {
	case e.At == Import:
		for _, i := range f.tree.Imports {
			if i.Path.Value == strconv.Quote(e.Do) {
				return nil, nil
			}
		}
		_, end := f.offsets(f.tree.Name)
		return []change{{end, end, "\nimport " + strconv.Quote(e.Do)}}, nil
	case e.At == Whole:
		return e.changes(f, decl)
	case e.At == Body && block != nil:
		start, end := f.offsets(block)
		pre, post, _ := strings.Cut(e.Do, "$")
		return []change{{start + 1, start + 1, pre}, {end - 1, end - 1, post}}, nil
	}
	at := decl
	for i, step := range strings.Split(e.At, " > ") {
		look := statements
		if i > 0 {
			look = expressions
		}
		within := at
		var err error
		at, err = f.pick(step, func(kind string) []ast.Node { return look(within, kind) })
		if err != nil {
			return nil, err
		}
	}
	return e.changes(f, at)
}

// Patch returns the files that the mutant changes, as they are then. It returns an error if the
// place of an edit is not there, or if an edit changes nothing: a mutant that the source has
// grown away from proves nothing.
func (m Mutant) Patch(source *Source) (map[string]string, error) {
	changed := map[*file][]change{}
	for _, e := range m.Edits {
		f, _, changes, err := source.find(e)
		if err != nil {
			return nil, fmt.Errorf("mutant %s: %s: %w", m.Name, e.In, err)
		}
		changed[f] = append(changed[f], changes...)
	}
	files := map[string]string{}
	for f, changes := range changed {
		text, err := apply(f.text, changes)
		if err == nil && text == f.text {
			err = fmt.Errorf("nothing is changed")
		}
		if err != nil {
			return nil, fmt.Errorf("mutant %s: %s: %w", m.Name, f.name, err)
		}
		files[f.name] = text
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("mutant %s: edits nothing", m.Name)
	}
	return files, nil
}

// Overlay writes the mutant's files under dir and returns the path of the file that lays them
// over the module at root, for go build -overlay.
func (m Mutant) Overlay(root, dir string) (string, error) {
	files, err := m.Patch(NewSource(root))
	if err != nil {
		return "", err
	}
	return writeOverlay(root, dir, files)
}

// writeOverlay writes files under dir, and returns the path of their description for -overlay.
func writeOverlay(root, dir string, files map[string]string) (string, error) {
	replace := map[string]string{}
	for file, text := range files {
		path := filepath.Join(dir, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(file))] = path
	}
	data, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, data, 0o600)
}
