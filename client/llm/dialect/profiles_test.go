package dialect

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

func TestProfilesOverrideProviders(t *testing.T) {
	profiles, err := LoadProfiles(strings.NewReader(`
profiles:
  - name: bedrock
    output_weights: {"claude-opus-6*": 20}
  - {name: azure, keeps_reservation: false}
  - name: local
    extends: compatible
    key_header: X-Token
    request_stream_usage: false
    bills_abandoned: true
    reserves_cap: false
    counts_cache_reads: false
    counts_output: false
    counts_items: true
    default_output_tokens: 2_000
    image_tokens: 300
    page_tokens: 400
    families: {"prod-*": llama}
    routes:
      - {path: tokenize, class: counting}
      - {path: "*/embed", class: metered, format: gemini, output: vectors, streams: true}
`))
	if err != nil {
		t.Fatal(err)
	}
	named := func(name string) *Provider {
		p, err := profiles.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	want := &Provider{
		Name: "compatible", Key: Key{Header: "X-Token"}, BillsAbandoned: true,
		Charge:   Charge{InputOnly: true, Items: true, Output: 2000, Picture: 300, Page: 400},
		Families: map[string]string{"prod-*": "llama"},
		Routes: []Route{
			{Path: "tokenize", Class: Counting},
			{Path: "*/embed", Class: Metered, Format: Gemini, Makes: Vectors, Streams: true},
		},
	}
	named("local").Families["prod-*"] = "changed in a copy"
	if got := named("local"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	call := named("local").Call(httptest.NewRequest(http.MethodPost, "/v1/m/embed", nil))
	if call.Class != Metered || call.Model != "m" {
		t.Errorf("the added route classifies a request as %s for model %q", call.Class, call.Model)
	}
	if p := named("bedrock"); p.OutputWeight("claude-opus-6") != 20 ||
		p.OutputWeight("claude-opus-4") != 5 || !p.BillsAbandoned {
		t.Errorf("bedrock is %+v, want the built-in provider with one more weight", p)
	}
	if named("azure").Charge.Keeps || provider(t, "bedrock").OutputWeight("claude-opus-6") != 1 {
		t.Error("a profile must change its own copy of a built-in provider, and only that")
	}
	if _, err := profiles.Named("locl"); err == nil || !strings.Contains(err.Error(), "local") {
		t.Errorf("got %v, want an error that lists the profiles", err)
	}
}

func TestInvalidProfilesAreRejected(t *testing.T) {
	for profile, want := range map[string]string{
		``:                                   "1 or more profiles",
		`{}`:                                 "profiles[0].name",
		`{name: "a b", extends: openai}`:     "profiles[0].name",
		`{name: opnai}`:                      "profiles[0].extends",
		`{name: x, extends: opnai}`:          "did you mean openai?",
		`{name: groq}, {name: groq}`:         "each profile at most once",
		`{name: groq, reserve_cap: true}`:    "did you mean reserves_cap?",
		`{name: groq, reserves_cap: 1}`:      "true or false",
		`{name: groq, image_tokens: 0}`:      "1..1000000",
		`{name: groq, key_header: "a:"}`:     "HTTP header",
		`{name: groq, key_prefix: "a\n"}`:    "printable",
		`{name: groq, families: {"a*b": c}}`: "a prefix followed by *",
		`{name: groq, families: {a: ""}}`:    "1 to 128 bytes",
		`{name: groq, routes: [{path: a}]}`:  "routes[0].class",

		`{name: groq, output_weights: {a: 1.5}}`:            "1..1000",
		`{name: groq, routes: [{path: a, class: ""}]}`:      "routes[0].class",
		`{name: groq, routes: [{path: "", class: free}]}`:   "routes[0].path",
		`{name: groq, routes: [{path: "/a", class: free}]}`: "without a leading slash",
	} {
		_, err := LoadProfiles(strings.NewReader("profiles: [" + profile + "]"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", profile, err, want)
		}
	}
	large := "profiles: [{name: groq}]\n" + strings.Repeat("#\n", maxProfileBytes/2)
	if _, err := LoadProfiles(strings.NewReader(large)); err == nil {
		t.Error("a file above the size limit was accepted")
	}
}
