package mutants

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
)

// Compiling takes far longer than detecting most mutants, so one build contains many of them, and
// an environment variable selects one at run time. The technique is known as mutant schemata. A
// mutated function starts with a copy of its body for each mutant:
//
//	func (a *Account) Left() Credits {
//		if activeMutant == "name" {
//			return func() Credits { the mutated body }()
//		}
//		the original body
//	}
//
// Fields, imports and declarations that a mutant adds are always present, and otherwise unused.

// activeEnv is the environment variable that names the active mutant.
const activeEnv = "LEASED_MUTANT"

// switchable reports whether the mutant can share a build: outside function bodies it only adds.
func (m Mutant) switchable() bool {
	return !slices.ContainsFunc(m.Edits, func(e Edit) bool {
		return strings.HasPrefix(e.At, "field") || e.At == Whole && !strings.HasPrefix(e.Do, "$")
	})
}

// patchAll returns the changed and added files of a build that contains all switchable mutants.
func patchAll(source *Source, mutants []Mutant) (map[string]string, error) {
	changed := map[*file][]change{}
	for _, m := range mutants {
		if !m.switchable() {
			continue
		}
		if err := m.addSwitched(source, changed); err != nil {
			return nil, fmt.Errorf("mutant %s: %w", m.Name, err)
		}
	}
	files := map[string]string{}
	for f, changes := range changed {
		text, err := apply(f.text, changes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		files[f.name] = text
		files[path.Join(path.Dir(f.name), "active_mutant.go")] = fmt.Sprintf(
			"package %s\nimport \"os\"\nvar activeMutant = os.Getenv(%q)\n", f.tree.Name.Name, activeEnv)
	}
	return files, nil
}

// addSwitched adds the mutant's changes, in their switched form, to those of a shared build.
func (m Mutant) addSwitched(source *Source, changed map[*file][]change) error {
	type function struct {
		file *file
		decl *ast.FuncDecl
	}
	bodies := map[function][]change{}
	for _, e := range m.Edits {
		f, decl, changes, err := source.find(e)
		if err != nil {
			return fmt.Errorf("%s: %w", e.In, err)
		}
		if fn, ok := decl.(*ast.FuncDecl); ok && e.At != Whole && e.At != Import {
			bodies[function{f, fn}] = append(bodies[function{f, fn}], changes...)
			continue
		}
		for _, c := range changes {
			if !slices.Contains(changed[f], c) { // mutants may add the same field or import
				changed[f] = append(changed[f], c)
			}
		}
	}
	for fn, changes := range bodies {
		c, err := fn.file.switched(fn.decl, m.Name, changes)
		if err != nil {
			return err
		}
		changed[fn.file] = append(changed[fn.file], c)
	}
	return nil
}

// switched returns the change that makes a function run a mutated copy of its body while the
// mutant is active. Line directives attribute compiler errors and panics in the copy to the mutant.
func (f *file) switched(fn *ast.FuncDecl, mutant string, changes []change) (change, error) {
	start, end := f.offsets(fn.Body)
	text, err := apply(f.text[:end], changes)
	if err != nil {
		return change{}, err
	}
	body := fmt.Sprintf("/*line mutant-%s:1*/%s", mutant, text[start:])
	run := "func() " + body + "()\nreturn"
	if results := fn.Type.Results; results != nil {
		from, to := f.offsets(results)
		run = "return func() " + f.text[from:to] + " " + body + "()"
	}
	return change{start + 1, start + 1, fmt.Sprintf("\nif activeMutant == %q {\n%s\n}\n/*line %s:%d*/",
		mutant, run, path.Base(f.name), f.set.Position(fn.Body.Pos()).Line)}, nil
}
