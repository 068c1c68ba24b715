package yamlfile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spelling"
)

// Fields is one mapping of a file: its values by name, and where the mapping is.
type Fields struct {
	Path   string // such as "budgets[0].limits[1]"
	Pos    Place
	Values map[string]*yaml.Node
	reader *Reader
}

// At returns the path of a field.
func (f Fields) At(name string) string {
	if f.Path == "" {
		return name
	}
	return f.Path + "." + name
}

// PosOf returns the position of a field's value, or that of the mapping if it has no such field.
func (f Fields) PosOf(name string) Place {
	if n, ok := f.Values[name]; ok {
		return f.reader.Position(n)
	}
	return f.Pos
}

// Mapping reads n as a mapping. It refuses fields that are not known, and fields that occur twice.
func (r *Reader) Mapping(n *yaml.Node, path string, known ...string) (Fields, bool) {
	f := Fields{Path: path, Pos: r.Position(n), Values: map[string]*yaml.Node{}, reader: r}
	if !Is(n, yaml.MappingNode) {
		if path == "" {
			path = "file"
		}
		r.Refuse(f.Pos, path, Shown(n), "a mapping of "+strings.Join(known, ", "))
		return f, false
	}
	for i := 0; i+1 < len(n.Content) && !r.hasTooManyProblems(); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if !Is(key, yaml.ScalarNode) || !slices.Contains(known, key.Value) {
			r.unknownField(f, key, known)
			continue
		}
		if _, dup := f.Values[key.Value]; dup {
			r.Refuse(r.Position(key), f.At(key.Value), "a duplicate", "each field at most once")
		}
		f.Values[key.Value] = value
	}
	return f, true
}

// unknownField rejects a field that the mapping cannot have.
func (r *Reader) unknownField(f Fields, key *yaml.Node, known []string) {
	problem := FieldError{Field: f.At(budget.Quote(key.Value)), Value: "this field",
		Allowed: OneOf(key.Value, known)}
	advice := "unknown field: use " + problem.Allowed
	if home := r.hints().Homes[key.Value]; home != "" && spelling.Nearest(key.Value, known) == "" {
		advice = "misplaced field: move " + key.Value + " " + home
	} else if suggest(key.Value, known) != "" {
		advice = "unknown field: " + problem.Allowed
	}
	r.Advise(r.Position(key), problem, advice)
}

// Names reads n as a mapping whose keys are names that the file chooses, and calls each for every
// one.
func (r *Reader) Names(
	n *yaml.Node, path, what string, each func(name string, value *yaml.Node),
) {
	if !Is(n, yaml.MappingNode) {
		r.Refuse(r.Position(n), path, Shown(n), "a mapping of "+what)
		return
	}
	seen := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch {
		case !IsText(key):
			r.Refuse(r.Position(key), path, Shown(key), "names, quoted if they look like another type")
		case seen[key.Value]:
			r.Refuse(r.Position(key), path+"."+budget.PathName(key.Value), "a duplicate", "each name "+
				"at most once")
		default:
			seen[key.Value] = true
			each(key.Value, value)
		}
	}
}

// Require returns the value of a field, and refuses the mapping if it is missing.
func (r *Reader) Require(f Fields, name, allowed string) (*yaml.Node, bool) {
	n, ok := f.Values[name]
	if !ok {
		r.Refuse(f.Pos, f.At(name), "", allowed)
	}
	return n, ok
}

// List reads a field that must be there, and returns its items.
func (r *Reader) List(f Fields, name string) ([]*yaml.Node, bool) {
	allowed := r.withExample(name, "a list")
	n, ok := r.Require(f, name, allowed)
	if !ok {
		return nil, false
	}
	if !Is(n, yaml.SequenceNode) {
		r.Refuse(r.Position(n), f.At(name), Shown(n), allowed)
		return nil, false
	}
	return n.Content, true
}

// Text reads a field, and returns "" if it is missing or no text.
func (r *Reader) Text(f Fields, name string, required bool) string {
	if _, ok := f.Values[name]; !ok && !required {
		return ""
	}
	n, ok := r.Require(f, name, r.withExample(name, "text"))
	if !ok {
		return ""
	}
	return r.TextOf(n, f.At(name))
}

// TextOf reads a value that must be text.
func (r *Reader) TextOf(n *yaml.Node, path string) string {
	if !IsText(n) {
		r.Refuse(r.Position(n), path, Shown(n), "a string, quoted if it looks like another type")
		return ""
	}
	return n.Value
}

// Choice reads a field that has one of a few values. An empty text stands for a missing field, and
// for one that was refused.
func Choice[T ~string](r *Reader, f Fields, name string, known ...T) T {
	value := T(r.Text(f, name, false))
	if value == "" || slices.Contains(known, value) {
		return value
	}
	names := make([]string, len(known))
	for i, k := range known {
		names[i] = string(k)
	}
	r.Refuse(f.PosOf(name), f.At(name), budget.Quote(string(value)),
		OneOf(string(value), names))
	return ""
}

// Boolean reads a field, and returns false if it is missing. It takes the words of YAML 1.1, too.
func (r *Reader) Boolean(f Fields, name string) bool {
	n, ok := f.Values[name]
	if !ok {
		return false
	}
	if Is(n, yaml.ScalarNode) {
		switch strings.ToLower(n.Value) {
		case "true", "yes", "on":
			return true
		case "false", "no", "off":
			return false
		}
	}
	r.Refuse(r.Position(n), f.At(name), Shown(n), "true or false")
	return false
}

// Refuse adds a problem.
func (r *Reader) Refuse(pos Place, field, value, allowed string) {
	r.Problems = append(r.Problems,
		pos.Problem(&FieldError{Field: field, Value: value, Allowed: allowed}))
}

// Advise adds a problem whose text is the field's path and advice, which says what is wrong and
// what to write.
func (r *Reader) Advise(pos Place, problem FieldError, advice string) {
	p := pos.Problem(&problem)
	p.advice = problem.Field + ": " + advice
	r.Problems = append(r.Problems, p)
}

// at returns a place in the file that is being read.
func (r *Reader) at(line, column int) Place {
	if line == 1 {
		column = max(1, column-r.prefixLen)
	}
	return Place{r.file, line, column}
}

// Position returns where n begins. A block mapping begins at its first key.
func (r *Reader) Position(n *yaml.Node) Place { return r.at(n.Line, n.Column) }

// Is reports whether n is of a kind, and nothing that a file does without: an anchor, an alias or a
// tag.
func Is(n *yaml.Node, kind yaml.Kind) bool {
	return n.Kind == kind && n.Anchor == "" && n.Style&yaml.TaggedStyle == 0
}

// IsText reports whether n can be read as text: any value but null, true and false. A number is the
// text that stands in the file.
func IsText(n *yaml.Node) bool {
	return Is(n, yaml.ScalarNode) && !isNull(n) && n.ShortTag() != "!!bool"
}

func isNull(n *yaml.Node) bool { return Is(n, yaml.ScalarNode) && n.ShortTag() == "!!null" }

// Shown returns what n is, for an error.
func Shown(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.AliasNode || n.Anchor != "":
		return "an anchor or alias"
	case n.Style&yaml.TaggedStyle != 0:
		return "a tag"
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case isNull(n):
		return "null"
	case n.ShortTag() == "!!str":
		return budget.Quote(n.Value)
	default:
		return fmt.Sprintf("%.40s", n.Value)
	}
}
