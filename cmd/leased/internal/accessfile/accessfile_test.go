package accessfile

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/leased-io/leased/budget/access"
)

const plain = `clients:
  - name: ops
    operate: true
  - name: web
    lease: [llm, {budget: users, key: acme}]
    read: ["*"]
`

// read returns the clients of some files.
func read(files ...string) ([]access.Client, error) {
	r := NewReader()
	for i, file := range files {
		r.Read(string(rune('a'+i)), []byte(file))
	}
	return r.Clients()
}

// TestForms: one file as people and programs write it. Of several documents, all but the first one
// were once dropped.
func TestForms(t *testing.T) {
	want := []access.Client{{Name: "ops", Operate: true}, {Name: "web",
		Lease: []access.Scope{{Budget: "llm"},
			{Budget: "users", Labels: map[string]string{"key": "acme"}}},
		Read: []access.Scope{{Budget: "*"}}}}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	if err != nil {
		t.Fatal(err)
	}
	change := func(pairs ...string) []string {
		return []string{strings.NewReplacer(pairs...).Replace(plain)}
	}
	first, second, _ := strings.Cut(plain, "  - name: web")
	second = "clients:\n  - name: web" + second
	for name, files := range map[string][]string{
		"as documented":     {plain},
		"UTF-16":            {utf16},
		"a mark":            {"\ufeff" + plain},
		"Windows lines":     change("\n", "\r\n"),
		"documents":         {"---\n---\n" + first + "---\n" + second},
		"files":             {first, second},
		"other words":       change("true", "yes", `["*"]`, `"*"`),
		"labels":            change("key: acme", "labels: {key: acme}"),
		"no blank":          change("budget: users, key: acme", "budget:users,key:acme"),
		"a version of YAML": {"%YAML 1.2\n---\n" + plain},
		"JSON": {`{"clients":[{"name":"ops","operate":true},{"name":"web","lease":["llm",` +
			`{"budget":"users","key":"acme"}],"read":["*"]}]}`},
	} {
		if got, err := read(files...); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// TestEscapes: JSON writes some characters as two escape sequences, which YAML does not know.
func TestEscapes(t *testing.T) {
	got, err := read(`{"clients": [{"name": "\ud83d\ude00 \u00e9 \\ud83d\\ude00"}]}`)
	if err != nil || got[0].Name != `😀 é \ud83d\ude00` {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestProblems: what is wrong with a file is told with its place.
func TestProblems(t *testing.T) {
	for text, want := range map[string]string{
		"":            `a: clients: missing; want 1 or more clients`,
		"clients: []": `a:1:10: clients: an empty list is not allowed; use 1 or more clients`,
		"client: []": "a:1:1: \"client\": unknown field: did you mean clients? Valid " +
			"names: clients\na:1:1: clients: missing; want a list",
		"clients: web": `a:1:10: clients: "web" is not allowed; use a list`,
		"clients: [{name: web, leases: [a]}]": "a:1:23: clients[0].\"leases\": unknown field: did you " +
			"mean lease? Valid names: name, operate, lease, change, read, credit, " +
			"backup",
		"clients: [{lease: [a]}]": `a:1:11: clients[0].name: missing; want the name in a ` +
			`certificate, or any name for a token`,
		"clients: [{name: ''}]": `a:1:18: clients[0].name: "" is not allowed; use a string, or omit ` +
			`the ` +
			`field`,
		"clients:\n- name: web\n  lease: [a, 'b*c']": `a:3:14: clients[0].lease[1].budget: "b*c" is ` +
			`not allowed; use a budget's name, or the beginning of names and then *`,
		"clients:\n- name: web\n  read: *": "a:3:10: YAML: a string that starts with * or & must be " +
			"quoted, such as \"*\"",
		"clients:\n- name: web\n\tread: a": "a:3:1: found a tab: indent YAML with spaces only",
		"clients:\n- name:web\n":           "a:2:7: missing space after the colon: name: web",
		"clients: [{name: a}, {name: a}]": `a:1:29: clients[1].name: "a" is repeated: use each client ` +
			`once`,
		"clients: [{name: a, operate: maybe}]": `a:1:30: clients[0].operate: "maybe" is not allowed; ` +
			`use ` +
			`true or false`,
		"clients: [{name: a, read: {budget: u, key: 1, key: 2}}]": "a:1:47: clients[0].read[0].key: is " +
			"repeated: use each field at most once",
		"clients: [{name: a, read: {budget: u, labels: 1}}]": `a:1:47: clients[0].read[0].labels: 1 ` +
			`is not allowed; use a mapping of labels`,
		"clients: [{name: a, read: {budget: u, labels: {}}}]": `a:1:47: clients[0].read[0].labels: ` +
			`none is not allowed; use 1 or more labels, or omit the field`,
		"clients: [{name: a, read: {budget: u, key:}}]": "a:1:43: clients[0].read[0].key: null is not " +
			"allowed; use a string, quoted if it looks like another type",
		"clients: [{name: a, read: {key: u}}]": `a:1:27: clients[0].read[0].budget: missing; want a ` +
			`budget name`,
	} {
		if _, err := read(text); fmt.Sprint(err) != want {
			t.Errorf("%q:\ngot  %v\nwant %s", text, err, want)
		}
	}
	if _, err := read(plain, "clients: [{name: new}, {name: web}]"); err == nil ||
		err.Error() != `b:1:31: clients[1].name: "web" is repeated: use each client once` {
		t.Errorf("a client in two files: got %v", err)
	}
}

// FuzzRead: what is read is valid, and each problem is one line.
func FuzzRead(f *testing.F) {
	f.Add(plain)
	f.Add("clients: [{name: a, change: {budget: u, labels: {a: b}}}]\n---\nclients: [{name: '*'}]")
	f.Fuzz(func(t *testing.T, file string) {
		clients, err := read(file[:min(len(file), 4096)]) // the YAML parser is slow
		if err == nil {
			err = access.Validate(clients)
			if len(clients) == 0 || err != nil {
				t.Errorf("%+v was read: %v", clients, err)
			}
			return
		}
		for _, p := range err.(interface{ Unwrap() []error }).Unwrap() {
			if text := p.Error(); text == "" || strings.Contains(text, "\n") {
				t.Errorf("a problem is told in no line or several: %q", text)
			}
		}
	})
}
