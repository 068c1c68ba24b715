package httpapi

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

var plainChecks = []string{
	`{"budget":"api","key":"alice"}`, `{"budget":"api"}`, `{"key":"","cost":0,"key":"b"}`,
	"\t{\"budget\": \"a/b\", \"key\" : \"x y\",\r\n \"cost\": 120 }\n",
	`{"cost": {"a":1, "b" : 922337203685477581,"a":0} }`,
	`{"limit":{"amount":5,"per":"1m","kind":"window","first_hit":true,"count_denied":true}}`,
	`{"limit": {"amount": 922337203685477581}, "limit": {"per": ""}}`,
}

// agreesWithJSON fails the test if a text is a plain check that encoding/json reads differently.
func agreesWithJSON(t *testing.T, text string) (plain bool) {
	t.Helper()
	got, plain := parsePlainCheck(text)
	if !plain {
		return false
	}
	var want checkRequest
	if err := decode(strings.NewReader(text), &want); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%q: got %+v, want %+v, %v", text, got, want, err)
	}
	if cost, ok := parsePlainCost(string(got.Cost)); ok {
		var want map[string]int64
		if err := json.Unmarshal(got.Cost, &want); err != nil || !maps.Equal(cost, want) {
			t.Errorf("%q: got the cost %v, want %v, %v", text, cost, want, err)
		}
	}
	return true
}

// Each plain check is also tried with every byte inserted, replaced and removed at every position.
func TestPlainChecksAreReadAsByEncodingJSON(t *testing.T) {
	for _, text := range plainChecks {
		if !agreesWithJSON(t, text) {
			t.Errorf("%q is not read as a plain check", text)
		}
		for i := range len(text) {
			agreesWithJSON(t, text[:i])
			agreesWithJSON(t, text[:i]+text[i+1:])
			for c := range 256 {
				agreesWithJSON(t, text[:i]+string([]byte{byte(c)})+text[i:])
				agreesWithJSON(t, text[:i]+string([]byte{byte(c)})+text[i+1:])
			}
		}
	}
}

func TestPlainResultsAreWrittenAsByEncodingJSON(t *testing.T) {
	q := &quota{Limit: budget.MaxAmount, Reset: 1500, Budget: "a/b:c", Metric: "requests"}
	for _, c := range []struct {
		result
		plain bool
	}{
		{result{Allowed: true, quota: q}, true},
		{result{Allowed: true}, false},
		{result{quota: q}, false},
		{result{Allowed: true, quota: q, Shadowed: true}, false},
		{result{Allowed: true, quota: q, ID: "id"}, false},
		{result{Allowed: true, quota: &quota{Budget: "a&b"}}, false},
		{result{Allowed: true, quota: &quota{Metric: `"`}}, false},
	} {
		var want bytes.Buffer
		if err := json.NewEncoder(&want).Encode(&c.result); err != nil {
			t.Fatal(err)
		}
		got := plainResult(&c.result)
		if c.plain != (got != nil) || c.plain && string(got) != want.String() {
			t.Errorf("got %q for %s", got, &want)
		}
	}
}

type discardWriter struct{ header http.Header }

func (w discardWriter) Header() http.Header       { return w.header }
func (discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (discardWriter) WriteHeader(status int)      { panic(http.StatusText(status)) }

// BenchmarkCheck measures the handler for a key that holds credits.
func BenchmarkCheck(b *testing.B) {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 1 << 40, Per: time.Hour}}})
	b.Cleanup(cluster.Close)
	mux := newMux(b, admission.DefaultConfig(cluster.Client()))
	body, w := strings.NewReader(""), discardWriter{http.Header{}}
	r := post(b.Context(), "check", plainChecks[0])
	r.Body = io.NopCloser(body)
	b.ReportAllocs()
	for b.Loop() {
		body.Reset(plainChecks[0])
		mux.ServeHTTP(w, r)
	}
}
