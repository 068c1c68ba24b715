// Package accessfile reads the YAML files that say who may do what with a cluster.
package accessfile

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/yamlfile"
)

// MaxBytes is the largest size of a file, in bytes: all that a cluster takes fits, with comments.
const MaxBytes = 1 << 20

var form = yamlfile.NewForm("clients", MaxBytes, "name", "operate", "lease", "change",
	"read", "credit", "backup", "budget", "key", "labels")

// Reader reads the clients of some files, which count as one.
type Reader struct {
	*yamlfile.Reader
	clients []access.Client
	sources []source // of each client
}

// source says where a client is in its file.
type source struct {
	path   string                    // such as "clients[0]"
	places map[string]yamlfile.Place // by paths within it, such as ".lease[1].budget"
}

// NewReader returns a reader that has read no file.
func NewReader() *Reader {
	r := &Reader{}
	r.Reader = form.NewReader(r.client, func() *yamlfile.Reader { return NewReader().Reader })
	return r
}

// Clients returns the clients of all files, or every problem with its place.
func (r *Reader) Clients() ([]access.Client, error) {
	if len(r.Problems) == 0 {
		r.validate()
	}
	if err := yamlfile.Join(r.Problems); err != nil {
		return nil, err
	}
	return r.clients, nil
}

// validate adds what is wrong with the clients together, or with what a field holds.
func (r *Reader) validate() {
	for _, p := range access.Problems(r.clients) {
		var at yamlfile.Place // of the file as a whole
		number, field, ofClient := strings.Cut(strings.TrimPrefix(p.Field, "clients["), "]")
		if i, err := strconv.Atoi(number); ofClient && err == nil {
			from := r.sources[i]
			at, p.Field = from.placeOf(field), from.path+field
		}
		r.Refuse(at, p.Field, p.Value, p.Allowed)
	}
}

// placeOf returns where a field is, or what it is in.
func (s source) placeOf(field string) yamlfile.Place {
	for {
		if at, known := s.places[field]; known || field == "" {
			return at
		}
		field = field[:max(0, strings.LastIndexAny(field, ".["))]
	}
}

// client reads one client.
func (r *Reader) client(n *yaml.Node, path string) {
	f, ok := r.Mapping(n, path, "name", "operate", "lease", "change", "read", "credit", "backup")
	if !ok {
		return
	}
	from := source{path, map[string]yamlfile.Place{"": f.Pos, ".name": f.PosOf("name")}}
	c := access.Client{Operate: r.Boolean(f, "operate"), Backup: r.Boolean(f, "backup")}
	if name, ok := r.Require(f, "name", "the name in a certificate, or any name for a token"); ok {
		c.Name = r.filled(name, f.At("name"))
	}
	c.Lease = r.scopes(f, "lease", from)
	c.Change = r.scopes(f, "change", from)
	c.Read = r.scopes(f, "read", from)
	c.Credit = r.scopes(f, "credit", from)
	r.clients, r.sources = append(r.clients, c), append(r.sources, from)
}

// scopes reads a list of budgets, each a name or a mapping. One that stands alone is a list, too.
func (r *Reader) scopes(
	f yamlfile.Fields, name string, from source,
) (scopes []access.Scope) {
	n, ok := f.Values[name]
	if !ok {
		return nil
	}
	from.places["."+name] = r.Position(n)
	list := []*yaml.Node{n}
	if yamlfile.Is(n, yaml.SequenceNode) {
		list = n.Content
	}
	for i, one := range list {
		at := name + "[" + strconv.Itoa(i) + "]"
		from.places["."+at] = r.Position(one)
		scopes = append(scopes, r.scope(one, f.At(at)))
	}
	return scopes
}

func (r *Reader) scope(n *yaml.Node, path string) (s access.Scope) {
	if !yamlfile.Is(n, yaml.MappingNode) {
		return access.Scope{Budget: r.filled(n, path+".budget")}
	}
	f, _ := r.Mapping(n, path, "budget", "key", "labels")
	if of, ok := r.Require(f, "budget", "a budget name"); ok {
		s.Budget = r.filled(of, f.At("budget"))
	}
	key, hasKey := f.Values["key"]
	if hasKey {
		s.Labels = map[string]string{"key": r.filled(key, f.At("key"))}
	}
	labels, ok := f.Values["labels"]
	switch {
	case ok && hasKey:
		r.Refuse(r.Position(labels), f.At("labels"), "this", "a mapping of labels, instead of a key")
	case ok:
		s.Labels = map[string]string{}
		r.Names(labels, f.At("labels"), "labels", func(name string, value *yaml.Node) {
			s.Labels[name] = r.filled(value, f.At("labels")+"."+name)
		})
		if len(labels.Content) == 0 && yamlfile.Is(labels, yaml.MappingNode) {
			r.Refuse(r.Position(labels), f.At("labels"), "none", "1 or more labels, or omit the field")
		}
	}
	return s
}

// filled reads a text that must not be empty: it would stand for more than was meant.
func (r *Reader) filled(n *yaml.Node, path string) string {
	text := r.TextOf(n, path)
	if text == "" && yamlfile.IsText(n) {
		r.Refuse(r.Position(n), path, `""`, "a string, or omit the field")
	}
	return text
}
