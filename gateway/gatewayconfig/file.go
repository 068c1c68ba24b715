// Package gatewayconfig parses the configuration file of 'leased gateway --config'. It reads no
// other file and contacts no cluster. docs/reference/llm-gateway.md describes the format.
//
// The Go API of this package may change in any release.
package gatewayconfig

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/yamlfile"
)

// MaxBytes bounds the size of a file.
const MaxBytes = 1 << 20

var (
	topFields = []string{"listen", "tls", "metrics_listen", "access_log", "authentication", "labels",
		"overshoot", "max_wait", "pass_unknown", "prices", "profiles", "budgets", "deployments",
		"routes", "limits", "spend_alert_percent", "allow_unpriced", "object_ids",
		"legacy_object_teams"}
	// form omits upstream and key_env, because its hints show values, and theirs may be secrets.
	form = yamlfile.NewDocumentForm(MaxBytes, slices.Concat(topFields, []string{"cert_file",
		"key_file", "name", "provider", "apis", "aws", "credentials", "region", "forward_key", "budget",
		"rename", "response_timeout", "models", "strategy", "missing_label"})...)
)

// File is a parsed configuration file. Paths are joined to the file's directory, and omitted fields
// are zero.
type File struct {
	Server
	Overshoot                 string
	Prices, Profiles, Budgets string // paths
	Each                      gateway.Each
	MaxWait                   *time.Duration
	SpendAlertPercent         *int
	AllowUnpriced             []string
	PassUnknown               bool
	LegacyObjectTeams         []string

	Deployments []Deployment
	Routes      []gateway.Route
	Limits      []gateway.Limit

	name   string
	places map[string]yamlfile.Place // by field path
}

// Server has the settings that a reload cannot change.
type Server struct {
	Listen, MetricsListen string
	TLSCert, TLSKey       string
	AccessLog             string // stdout, off or a path
	VirtualKeys           bool
}

// reader collects the problems of one file.
type reader struct {
	*yamlfile.Reader
	file *File
}

// Parse parses a file. The error reports every unknown field and invalid value with its position.
// References between deployments, routes and limits are checked by gateway.Config.ValidateRouting.
func Parse(name string, data []byte) (*File, error) {
	r := newReader(name)
	r.Read(name, data)
	if err := yamlfile.Join(r.Problems); err != nil {
		return nil, err
	}
	return r.file, nil
}

func newReader(name string) *reader {
	r := &reader{file: &File{name: name, places: map[string]yamlfile.Place{}}}
	r.Reader = form.NewReader(func(n *yaml.Node, _ string) { r.document(n) },
		func() *yamlfile.Reader { return newReader(name).Reader })
	return r
}

func (r reader) document(body *yaml.Node) {
	if f, ok := r.mapping(body, "", topFields...); ok {
		r.server(f)
		r.settings(f)
		r.each(f, "deployments", true, r.deployment)
		r.each(f, "routes", false, r.route)
		r.each(f, "limits", false, r.limit)
	}
}

// Locate adds the file's name and position to each error that err joins. Their messages must begin
// with a field path and a colon, as in "routes[0].models: ...".
func (f *File) Locate(err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err
	}
	var problems []*yamlfile.ParseError
	for _, err := range joined.Unwrap() {
		path, _, _ := strings.Cut(err.Error(), ":")
		place, known := f.places[path]
		if !known {
			item, _, _ := strings.Cut(path, ".")
			place = f.places[item]
		}
		place.File = f.name
		problems = append(problems, place.Problem(err))
	}
	return yamlfile.Join(problems)
}

func (r reader) server(f yamlfile.Fields) {
	s := &r.file.Server
	s.Listen, s.MetricsListen = r.address(f, "listen"), r.address(f, "metrics_listen")
	if n, given := f.Values["tls"]; given {
		if tls, ok := r.mapping(n, "tls", "cert_file", "key_file"); ok {
			s.TLSCert = r.resolve(r.Text(tls, "cert_file", true))
			s.TLSKey = r.resolve(r.Text(tls, "key_file", true))
		}
	}
	if s.AccessLog = r.Text(f, "access_log", false); s.AccessLog != "stdout" && s.AccessLog != "off" {
		s.AccessLog = r.resolve(s.AccessLog)
	}
	s.VirtualKeys = yamlfile.Choice(r.Reader, f, "authentication", "virtual-keys", "none") != "none"
}

func (r reader) settings(f yamlfile.Fields) {
	file := r.file
	file.Overshoot = yamlfile.Choice(r.Reader, f, "overshoot", "bounded", "hard", "optimistic")
	file.Prices = r.filePath(f, "prices")
	file.Profiles = r.filePath(f, "profiles")
	file.Budgets = r.filePath(f, "budgets")
	r.each(f, "allow_unpriced", false, func(n *yaml.Node, path string) {
		kind := r.TextOf(n, path)
		if yamlfile.IsText(n) && !slices.Contains(prices.Kinds(), kind) {
			r.Refuse(r.Position(n), path, yamlfile.Shown(n), "one of "+strings.Join(prices.Kinds(), ", "))
		}
		file.AllowUnpriced = append(file.AllowUnpriced, kind)
	})
	file.PassUnknown = r.Boolean(f, "pass_unknown")
	if ids := r.Text(f, "object_ids", false); ids != "" && ids != "encrypted" {
		r.Advise(f.PosOf("object_ids"), yamlfile.FieldError{Field: "object_ids"},
			"new objects always get encrypted IDs: remove this field. Files and jobs with plain IDs stay "+
				"usable, but responses, threads and conversations need their teams in legacy_object_teams")
	}
	if _, given := f.Values["legacy_object_teams"]; given {
		teams, _ := r.List(f, "legacy_object_teams")
		for i, team := range teams {
			file.LegacyObjectTeams = append(file.LegacyObjectTeams,
				r.TextOf(team, fmt.Sprintf("legacy_object_teams[%d]", i)))
		}
	}
	if _, given := f.Values["max_wait"]; given {
		wait := r.duration(f, "max_wait")
		file.MaxWait = &wait
	}
	if n, given := f.Values["spend_alert_percent"]; given {
		percent, err := strconv.Atoi(strings.TrimSuffix(n.Value, "%"))
		if file.SpendAlertPercent = &percent; err != nil || percent < 0 || percent > 100 {
			r.refuse(f, "spend_alert_percent", "an integer in 0..100, such as 80")
		}
	}
	if n, given := f.Values["labels"]; given {
		r.labels(n)
	}
}

// filePath reads a field that names a file, whose content users may write there instead.
func (r reader) filePath(f yamlfile.Fields, name string) string {
	if n, given := f.Values[name]; given && !yamlfile.IsText(n) {
		r.Refuse(r.Position(n), name, yamlfile.Shown(n),
			"the path of a separate file with the "+name)
		return ""
	}
	return r.resolve(r.Text(f, name, false))
}

// labels reads the labels that come from request headers.
func (r reader) labels(n *yaml.Node) {
	var items []string
	r.Names(n, "labels", "labels to header:NAME", func(name string, value *yaml.Node) {
		r.checkExact(value, "labels", name)
		switch source := r.exactOf(value, "labels."+name); {
		case name == "key" || name == "model" || name == "deployment":
			r.Refuse(r.Position(value), "labels", name, "a label that the gateway does not set itself")
		case !strings.HasPrefix(source, "header:") || strings.ContainsAny(name+source, ",="):
			r.Refuse(r.Position(value), "labels."+name, yamlfile.Shown(value), "header:NAME")
		default:
			items = append(items, name+"="+source)
		}
	})
	var err error
	if len(items) > 0 {
		if r.file.Each, err = gateway.ParseEach(strings.Join(items, ",")); err != nil {
			r.Problems = append(r.Problems, r.Position(n).Problem(fmt.Errorf("labels: %w", err)))
		}
	}
}

// mapping is Reader.Mapping, and records the positions of the fields for Locate.
func (r reader) mapping(n *yaml.Node, path string, known ...string) (yamlfile.Fields, bool) {
	f, ok := r.Mapping(n, path, known...)
	r.file.places[path] = f.Pos
	for name := range f.Values {
		r.file.places[f.At(name)] = f.PosOf(name)
	}
	return f, ok
}

// each calls read for each item of a list. A list that is given must not be empty.
func (r reader) each(f yamlfile.Fields, name string, required bool, read func(*yaml.Node, string)) {
	if _, given := f.Values[name]; !given && !required {
		return
	}
	items, ok := r.List(f, name)
	if ok && len(items) == 0 {
		r.Refuse(f.PosOf(name), f.At(name), "an empty list", "1 or more items")
	}
	for i, item := range items {
		read(item, fmt.Sprintf("%s[%d]", f.At(name), i))
	}
}

// texts reads each item of a list with read.
func (r reader) texts(
	f yamlfile.Fields, name string, required bool, read func(*yaml.Node, string) string,
) (texts []string) {
	r.each(f, name, required, func(n *yaml.Node, path string) {
		texts = append(texts, read(n, path))
	})
	return texts
}

// exactOf reads text that must equal a name outside the file, such as that of a model. With a
// pasted no-break space, it would silently match nothing.
func (r reader) exactOf(n *yaml.Node, path string) string {
	r.checkExact(n, path, n.Value)
	return r.TextOf(n, path)
}

// exact is exactOf for a field.
func (r reader) exact(f yamlfile.Fields, name string, required bool) string {
	text := r.Text(f, name, required)
	r.checkExact(f.Values[name], f.At(name), text)
	return text
}

// checkExact does not show the text, because a URL may contain a password.
func (r reader) checkExact(n *yaml.Node, path, text string) {
	if yamlfile.HasLookalike(text) {
		r.Refuse(r.Position(n), path, "this value",
			"text without invisible characters, non-standard spaces or typographic quotes")
	}
}

func (r reader) address(f yamlfile.Fields, name string) string {
	text := r.Text(f, name, false)
	if _, _, err := net.SplitHostPort(text); err != nil && text != "" {
		r.refuse(f, name, "host:port, such as 127.0.0.1:8080")
	}
	return text
}

func (r reader) duration(f yamlfile.Fields, name string) time.Duration {
	text := r.Text(f, name, false)
	d, err := budgetfile.ParsePer(text)
	if err == nil || text == "" {
		return d
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 { // 0 needs no unit
		return d
	}
	// What follows ErrPer names the readings of an ambiguous value.
	r.refuse(f, name, "a duration of 0 or more, such as 30s"+
		strings.TrimPrefix(err.Error(), budget.ErrPer.Error()))
	return 0
}

func (r reader) refuse(f yamlfile.Fields, name, allowed string) {
	r.Refuse(f.PosOf(name), f.At(name), yamlfile.Shown(f.Values[name]), allowed)
}

// resolve makes a path relative to the file's directory.
func (r reader) resolve(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(r.file.name), path)
}
