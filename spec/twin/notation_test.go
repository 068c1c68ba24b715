package twin_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// The tests write traces in this notation, with one event on each line:
//
//	TIME [@RECORDER] KIND FIELD=VALUE ...
//
// Kinds and fields are those of spec/trace-format.md, with the defaults below. A number may be
// written as a duration, and a field without a value is true. TIME is both the cluster time and the
// reading of every clock, from noon of 1 January 2030. An event of the log is a new entry on all
// nodes, unless it has "+" in place of TIME. A client's event goes to c1. Recorders whose names
// begin with "n" are nodes, with "c" clients, and with "s" nodes of a successor. There are also:
//
//	acquire, decide, ...      a request, its grant, and the client's receipt: see exchanges
//	header                    changes the header of a recorder's file; a node's has version=1
//	rotate, crash             ends a file, such as n1.1, and begins n1.2; or omits the end line
//	options                   has no TIME, and sets from, to, slack, or a file to omit
var (
	clientDefaults = map[string]string{
		"send":          "session=1 seq=$seq",
		"accept":        "session=1 seq=$seq lease=$lease ttl=10s",
		"admit":         "session=1 lease=$lease first=$now last=$now",
		"repay":         "session=1 lease=$lease",
		"refund":        "session=1 lease=$lease",
		"release":       "session=1 lease=$lease",
		"give_up":       "session=1 lease=$lease",
		"expire":        "session=1 lease=$lease",
		"owe":           "session=1",
		"batch_send":    "session=1 serial=$seq",
		"batch_admit":   "session=1 serial=$seq ttl=10s",
		"parts_accept":  "session=1 seq=$seq limit=1 per=1m ttl=10m",
		"parts_admit":   "session=1 limit=1 first=$now last=$now",
		"parts_release": "session=1 limit=1",
		"fail_open":     "session=1 budget=api first=$now last=$now",
		"shadow":        "session=1 budget=api first=$now last=$now",
	}
	nodeDefaults = map[string]string{
		"entry":          "index=$index epoch=1 ok",
		"checkpoint":     "index=$index t=$now version=9 session=1 lease=$lease",
		"preamble":       "index=$index t=$now version=10 session=1 lease=$lease",
		"credit":         "limit=1",
		"batch":          "session=1 serial=$seq",
		"restore":        "index=$index t=$now",
		"limit":          "limit=1 budget=api metric=requests per=1m",
		"session":        "session=1 budget=api",
		"session_end":    "session=1",
		"grant":          "session=1 seq=$seq limit=1 lease=$lease ttl=10s",
		"return":         "session=1 limit=1 lease=$lease ok",
		"spent":          "session=1 limit=1 lease=$lease ok",
		"decision":       "session=1 serial=$seq ok",
		"charge":         "limit=1 ttl=10s",
		"unused":         "session=1 serial=$seq limit=1 ok",
		"parts":          "session=1 seq=$seq limit=1 per=1m ttl=10m ok",
		"parts_cooldown": "session=1 limit=1",
	}
	// In an exchange, the line's fields go to the events with an asterisk.
	exchanges = map[string][]string{
		"acquire": {"send", "grant *", "accept *"},
		"share":   {"send", "parts *", "parts_accept *"},
		"central": {"batch_send", "batch", "+ charge *", "batch_admit *"}, // in format 2
		"decide":  {"batch_send", "decision", "+ charge *", "batch_admit *"},
	}
	outsideLog = []string{"checkpoint", "preamble", "downtime", "gap", "restore"}
	noon       = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
)

// recording is the files of a trace, and the options of its check.
type recording struct {
	t       testing.TB
	files   map[string][]trace.Event
	current map[string]string // the open file of each recorder
	options twin.Options
	omitted []string

	now, clusterTime  int64
	index, seq, lease uint64
}

func record(t testing.TB, text string) *recording {
	r := &recording{t: t, files: map[string][]trace.Event{}, current: map[string]string{}}
	r.file("n1")
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
		case words[0] == "options":
			r.setOptions(words[1:])
		case words[0] == "+":
			r.line(words[1:], true)
		default:
			r.now = r.number(words[0])
			r.line(words[1:], false)
		}
	}
	for recorder := range r.current {
		r.add(recorder, trace.Event{Kind: trace.KindEnd, At: r.now})
	}
	return r
}

func (r *recording) line(words []string, sameEntry bool) {
	recorder := ""
	if words[0][0] == '@' {
		recorder, words = words[0][1:], words[1:]
	}
	kind, fields := words[0], strings.Join(words[1:], " ")
	switch {
	case exchanges[kind] != nil:
		for _, step := range exchanges[kind] {
			step, sameEntry := strings.CutPrefix(step, "+")
			r.line(strings.Fields(strings.Replace(step, "*", fields, 1)), sameEntry)
		}
	case kind == "header":
		r.set(&r.files[r.file(recorder)][0], fields)
	case kind == "crash":
		delete(r.current, recorder)
	case kind == "rotate":
		h := r.files[r.file(recorder)][0]
		h.Wall, h.At, h.Segment = h.Wall+r.now-h.At, r.now, h.Segment+1
		r.add(recorder, trace.Event{Kind: trace.KindEnd, At: r.now, Segment: h.Segment})
		r.begin(h)
	case clientDefaults[kind] != "" || strings.HasPrefix(recorder, "c"):
		if strings.HasSuffix(kind, "send") {
			r.seq++
		}
		e := r.event(kind, clientDefaults[kind]+" "+fields)
		if strings.HasSuffix(kind, "accept") {
			e.Life = cmp.Or(e.Life, e.TTL)
		} else if e.Last != 0 {
			e.Count = cmp.Or(e.Count, e.N)
		}
		r.add(cmp.Or(recorder, "c1"), e)
	default:
		r.nodeEvent(recorder, kind, fields, sameEntry)
	}
}

func (r *recording) nodeEvent(recorder, kind, fields string, sameEntry bool) {
	switch {
	case kind == "entry":
		r.index++
	case !sameEntry && !slices.Contains(outsideLog, kind):
		r.nodeEvent(recorder, "entry", "", false)
	}
	if kind == "grant" {
		r.lease++
	}
	e := r.event(kind, nodeDefaults[kind]+" "+fields)
	if kind == "preamble" {
		r.index = e.Index
	}
	if kind == "restore" || kind == "preamble" {
		r.clusterTime = e.T
	}
	if kind == "entry" {
		e.Stamp = cmp.Or(e.Stamp, r.now)
		r.clusterTime = cmp.Or(e.T, max(r.clusterTime, e.Stamp))
		e.T = r.clusterTime
		if r.index == 1 {
			e.Version = cmp.Or(e.Version, 9)
		}
		r.add(cmp.Or(recorder, "n1"), trace.Event{Kind: trace.KindPropose, Epoch: e.Epoch,
			Stamp: e.Stamp, First: min(r.now, e.Stamp), At: r.now})
	}
	if recorder != "" {
		r.add(recorder, e)
		return
	}
	for name := range r.current {
		if name[0] == 'n' {
			r.add(name, e)
		}
	}
}

func (r *recording) event(kind, fields string) trace.Event {
	e := trace.Event{Kind: trace.Kind(kind), At: r.now}
	r.set(&e, strings.NewReplacer("$now", fmt.Sprint(r.now), "$index", fmt.Sprint(r.index),
		"$seq", fmt.Sprint(r.seq), "$lease", fmt.Sprint(r.lease)).Replace(fields))
	return e
}

func (r *recording) set(e *trace.Event, fields string) {
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, "=")
		name = strings.ReplaceAll(name, "_", "")
		v := reflect.ValueOf(e).Elem().FieldByNameFunc(func(goName string) bool {
			return strings.EqualFold(goName, name)
		})
		switch v.Kind() {
		case reflect.Invalid:
			r.t.Fatalf("an event has no field %q", name)
		case reflect.String:
			v.SetString(value)
		case reflect.Bool:
			v.SetBool(value != "false")
		default:
			v.Set(reflect.ValueOf(r.number(value)).Convert(v.Type()))
		}
	}
}

func (r *recording) number(text string) int64 {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		r.t.Fatal(err)
	}
	return int64(d)
}

func (r *recording) setOptions(options []string) {
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "from":
			r.options.From = noon.Add(time.Duration(r.number(value)))
		case "to":
			r.options.To = noon.Add(time.Duration(r.number(value)))
		case "slack":
			r.options.Slack = time.Duration(r.number(value))
		case "omit":
			r.omitted = append(r.omitted, value)
		default:
			r.t.Fatalf("there is no option %q", name)
		}
	}
}

// file returns the name of a recorder's open file. Each recorder has its own clock.
func (r *recording) file(recorder string) string {
	if r.current[recorder] == "" {
		h := trace.Event{Kind: trace.KindHeader, Version: 1,
			Run: "test", Recorder: recorder, Role: trace.RoleNode, Clock: recorder,
			Stream: recorder, Segment: 1, At: r.now, Wall: noon.UnixNano() + r.now}
		if recorder[0] == 'c' {
			h.Role, h.Version = trace.RoleFleet, trace.Version
		}
		r.begin(h)
	}
	return r.current[recorder]
}

func (r *recording) begin(header trace.Event) {
	name := fmt.Sprintf("%s.%d", header.Recorder, header.Segment)
	r.current[header.Recorder], r.files[name] = name, []trace.Event{header}
}

func (r *recording) add(recorder string, e trace.Event) {
	name := r.file(recorder)
	r.files[name] = append(r.files[name], e)
}

// write writes the files into a directory, and returns the arguments of twin.Check.
func (r *recording) write(dir string) (paths []string, options twin.Options) {
	options = r.options
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		var text []byte
		for _, e := range r.files[name] {
			line, err := json.Marshal(e)
			if err != nil {
				r.t.Fatal(err)
			}
			text = append(append(text, line...), '\n')
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			r.t.Fatal(err)
		}
		switch {
		case slices.Contains(r.omitted, name):
		case name[0] == 's':
			options.Successor = append(options.Successor, path)
		default:
			paths = append(paths, path)
		}
	}
	return paths, options
}
