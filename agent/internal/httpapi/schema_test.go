package httpapi

import (
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client/admission/admissiontest"
)

func TestOnlyCallersThatCanHoldSlotsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := usersMux(t)
		admissiontest.Serve(mux, post(t.Context(), "declare", `{"budget": {"name": "api", "limits": [
			{"metric": "requests", "amount": 9, "per": "1h"},
			{"metric": "jobs", "kind": "slots", "amount": 1, "per": "30s"}]}}`))
		for _, tt := range []struct {
			header http.Header
			want   string
		}{
			{http.Header{}, `"allowed":true`},
			{http.Header{"X-Leased-Can-Hold": {"slots"}}, "concurrency limit"},
			{http.Header{"X-Leased-Can-Hold": {"all"}}, `must be \"slots\"`},
		} {
			r := post(t.Context(), "check", `{"budget": "api"}`)
			maps.Copy(r.Header, tt.header)
			if w := admissiontest.Serve(mux, r); !strings.Contains(w.Body.String(), tt.want) {
				t.Errorf("%v: got %s, want %s", tt.header, w.Body, tt.want)
			}
		}
	})
}

func TestCallerFollowsTheSchema(t *testing.T) {
	const (
		complete, transient = "X-Leased-Cost: complete", "X-Leased-Slots: transient"

		parent = `{"budget": {"name": "org",
			"limits": [{"metric": "calls", "kind": "slots", "amount": 1, "per": "30s"}]}}`
		stored = `{"budget": {"name": "llm", "parent": "org", "weights": {"tokens": {"text": 2}},
			"keyed": true, "limits": [{"metric": "tokens", "amount": 900, "per": "1h"}]}}`
		other = `{"budget": {"name": "llm", "limits": [{"metric": "pages", "amount": 9, "per": "1h"}]}}`
		plain = `{"budget": {"name": "ocr", "limits": [{"metric": "pages", "amount": 9, "per": "1h"},
			{"metric": "requests", "amount": 9, "per": "1h"}]}}`
		pages = `{"budget": "ocr", "cost": {"pages": 1}`

		described = `"schema":{"costs":["text","calls"],"slots":["calls"],"labels":["key"],` +
			`"weights":{"tokens":{"text":2}}`
		partial = `{"budget": "llm", "key": "a", "cost": {"calls": 1}}`
		full    = `{"budget": "llm", "key": "a", "cost": {"calls": 1, "text": 1}}`
	)
	steps := []struct {
		path, header, body string
		status             int
		want               string
	}{
		{"declare", "", parent, 200, `"schema":{"costs":["calls"],"slots":["calls"]}`},
		{"declare", "", stored, 200, described + `}`},
		{"declare", "X-Leased-Declare: compare", other, 200, described + `,"ignored":["pages"]}`},

		{"acquire", complete, partial, 400, `cost: is incomplete, must name \"text\"`},
		{"peek", complete, partial, 400, "cost: is incomplete"},
		{"check-all", complete, `{"checks": [` + partial + `]}`, 400, "cost: is incomplete"},
		{"batch", complete, `{"checks": [` + partial + `]}`, 200, "cost: is incomplete"},
		{"declare", "", plain, 200, ""},
		{"reserve", complete, pages + `}`, 400, "cost: is incomplete"},
		{"reserve", complete, pages + `, "local": true}`, 400, "cost: is incomplete"},
		{"reserve", "", pages + `}`, 200, ""},
		{"check", "X-Leased-Cost: all", full, 400, `must be \"complete\"`},

		// There is one slot, so each admission shows that the previous one has released it.
		{"check", "X-Leased-Can-Hold: slots", full, 400, "concurrency limit"},
		{"check", transient, full, 200, ""},
		{"check-all", transient, `{"checks": [` + full + `]}`, 200, ""},
		{"acquire", complete, full, 200, ""},
		{"check", transient, full, 429, ""},
		{"check-all", transient, `{"checks": [` + full + `]}`, 429, ""},
	}
	synctest.Test(t, func(t *testing.T) {
		mux := usersMux(t)
		for i, step := range steps {
			r := post(t.Context(), step.path, step.body)
			if name, value, found := strings.Cut(step.header, ": "); found {
				r.Header.Set(name, value)
			}
			w := admissiontest.Serve(mux, r)
			if w.Code != step.status || !strings.Contains(w.Body.String(), step.want) {
				t.Errorf("step %d, %s: got %d %s, want %d with %s",
					i, step.path, w.Code, w.Body, step.status, step.want)
			}
			synctest.Wait()
		}
	})
}
