package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
)

type object = map[string]any

func newMux(t testing.TB, c admission.Config) *http.ServeMux {
	mux := http.NewServeMux()
	Register(mux, admissiontest.NewService(t, c))
	return mux
}

func post(ctx context.Context, path, body string) *http.Request {
	return httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/"+path, strings.NewReader(body))
}

// spec validates bodies against the schemas of the OpenAPI document.
type spec struct{ schemas map[string]*jsonschema.Schema }

func loadSpec(t testing.TB) spec {
	t.Helper()
	var document struct{ Components struct{ Schemas object } }
	if err := yaml.Unmarshal(OpenAPI, &document); err != nil {
		t.Fatal(err)
	}
	s, compiler := spec{map[string]*jsonschema.Schema{}}, jsonschema.NewCompiler()
	root := object{"components": object{"schemas": document.Components.Schemas}}
	if err := compiler.AddResource("api.json", root); err != nil {
		t.Fatal(err)
	}
	for name := range document.Components.Schemas {
		s.schemas[name] = compiler.MustCompile("api.json#/components/schemas/" + name)
	}
	return s
}

func (s spec) validate(schema string, body []byte) error {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return err
	}
	return s.schemas[schema].Validate(value)
}

// TestConformance also checks every response, and every accepted request, against the document.
func TestConformance(t *testing.T) {
	api := loadSpec(t)
	start := func(t *testing.T, c admission.Config) admissiontest.Frontend {
		mux := newMux(t, c)
		call := func(ctx context.Context, path, schema, token string, body object) admission.Decision {
			text, _ := json.Marshal(body)
			r := post(ctx, path, string(text))
			r.Header.Set("Authorization", "Bearer "+token)
			w := admissiontest.Serve(mux, r)
			if err := api.validate("Result", w.Body.Bytes()); err != nil {
				t.Errorf("%s: response %s: %v", path, w.Body, err)
			}
			if err := api.validate(schema, text); err != nil && w.Code == http.StatusOK {
				t.Errorf("%s: request %s: %v", path, text, err)
			}
			var got struct{ ID, Code, Detail string }
			_ = json.Unmarshal(w.Body.Bytes(), &got)
			d := admissiontest.DecodeHTTP(w.Code, w.Header())
			d.Handle, d.Err = admission.Handle(got.ID), fmt.Errorf("%s", got.Detail)
			if got.Code == "unknown_id" {
				d.Outcome = admission.Invalid
			}
			return d
		}
		op := func(path, schema string) func(context.Context, admissiontest.Request) admission.Decision {
			return func(ctx context.Context, r admissiontest.Request) admission.Decision {
				body := object{"budget": r.Budget, "labels": r.Labels, "cost": r.Cost}
				if path == "wait" {
					r.MaxWait = max(r.MaxWait, time.Millisecond)
				}
				if path != "check" && path != "peek" {
					body["timeout_ms"] = r.MaxWait.Milliseconds()
				}
				if path == "reserve" || path == "acquire" {
					body["ttl_ms"] = r.TTL.Milliseconds()
				}
				if path == "reserve" {
					body["id"], body["local"] = r.ID, r.Local
				}
				return call(ctx, path, schema, r.Token, body)
			}
		}
		return admissiontest.Frontend{Check: op("check", "Check"), Peek: op("peek", "Check"),
			Wait: op("wait", "Wait"), Reserve: op("reserve", "Reserve"), Acquire: op("acquire", "Acquire"),
			CheckAll: checkAllThrough(t, api, mux),
			Settle: func(ctx context.Context, h admission.Handle, used client.Cost) admission.Decision {
				return call(ctx, "settle", "Settle", "", object{"id": string(h), "used": used})
			},
			Renew: func(ctx context.Context, token string, h admission.Handle) admission.Decision {
				return call(ctx, "renew", "Handle", token, object{"id": string(h)})
			},
			Release: func(ctx context.Context, h admission.Handle) admission.Decision {
				return call(ctx, "release", "Handle", "", object{"id": string(h)})
			}}
	}
	admissiontest.Suite{Start: start, Authorizes: true, SelectsBudget: true}.Run(t)
}

func usersMux(t testing.TB) *http.ServeMux {
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "users", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 2, Per: time.Minute}}})
	t.Cleanup(cluster.Close)
	return newMux(t, admission.DefaultConfig(cluster.Client()))
}

const ann = `{"budget": "users", "key": "ann"`

// aligned starts a check with an inline limit, up to its calendar unit.
const aligned = ann + `, "limit": {"amount": 1, "align": `

var exchanges = []struct {
	path, body string
	status     int
	want       string
}{
	{"check", ``, 400, "body: is empty"},
	{"check", `[]`, 400, "body: is array, must be an object"},
	{"check", ann, 400, "body: unexpected EOF"},
	{"check", ann + `} {}`, 400, "data follows"},
	{"check", ann + `, "timeout_ms": 5}`, 400, `unknown field \"timeout_ms\"`},
	{"check", ann + `, "labels": {}}`, 400, "key: must be omitted"},
	{"check", ann + `, "cost": "two"}`, 400, `cost: is \"two\", must be`},
	{"check", ann + `, "cost": true}`, 400, `{"allowed":false,`},
	{"check", ann + `, "cost": 1.5}`, 400, "cost: is"},
	{"check", ann + `, "cost": {"requests": null}}`, 400, "cost: is"},
	{"check", ann + `, "cost": 99999999999999999999}`, 400, "cost: is"},
	{"check", ann + `, "limit": {"per": "1m"}}`, 400, "limit.amount: is missing"},
	{"check", ann + `, "limit": {"amount": 1, "per": "soon"}}`, 400, "limit.per: is"},
	{"check", aligned + `"year"}}`, 400, `limit.align: \"year\" is not allowed`},
	{"check", aligned + `"day", "kind": "bucket"}}`, 400, "needs a fixed window"},
	{"check", aligned + `"day", "per": "1h"}}`, 400, "limit.per: 1h conflicts with align day"},
	{"check", `{"budget": "x", "limit": {"amount": 1, "per": "1d", "zone": "UTC"}}`, 400,
		"needs align"},
	{"check", `{"budget": "x", "limit": {"amount": 1, "per": "1h", "kind": "concurrency"}}`, 400,
		"must be 100ms..5m with kind concurrency"},
	{"check", `{"budget": "x", "limit": {"limit": 5, "window": "1m"}}`, 400,
		`"limit: unknown field \"limit\": did you mean amount? Valid names: amount, per, kind, `},
	{"wait", `{"budget": "x", "colour": 1}`, 400,
		`"body: unknown field \"colour\": use one of budget, key, labels, cost, limit, timeout_ms"`},
	{"check-all", `{"checks": [{"budget": "x"}, {"budget": "x", "limit": {"window": "1m"}}]}`, 400,
		`"checks[1].limit: unknown field \"window\": did you mean per?`},
	{"check", `{"budget": "x", "limit": {"amount": 1, "per": "month"}}`, 400, "or align: month"},
	{"check", `{"budget": "x", "limit": {"amount": 1, "per": 60}}`, 400, `string, such as \"1m\"`},
	{"check", `{"budget": "x", "limit": {"amount": 1}}`, 400, "limit.per: is missing, must be a"},
	{"check", `{"budget": "x", "limit": {"amount": 1, "per": "1m", "burst": 2}}`, 400,
		`limit.burst: 2 needs a token bucket: add \"kind\": \"bucket\"`},
	{"declare", `{"budget": {"name": "x", "limits": [{"limit": 5, "window": "1m"}]}}`, 400,
		`\nbudget.limits[0].\"window\": unknown field: did you mean per?`},
	{"declare", daily + `1, "keyed": true}]}}`, 400, `\"keyed\": misplaced field: move keyed`},
	{"check", aligned + `"day", "first_hit": true}}`, 400, "must be false with align"},
	{"check", aligned + `"day", "zone": "a b"}}`, 400, "limit.zone: "},
	{"check", aligned + `"day", "zone": "Mars/Olympus"}}`, 400, "Mars/Olympus"},
	{"check", aligned + `"", "per": "1d", "zone": "UTC"}}`, 400, "needs align"},
	// Each zone has its own count, which all amounts share.
	{"check", aligned + `"day"}}`, 200, `"budget":"users/window-per-day:inline"`},
	{"check", aligned + `"day", "zone": "UTC"}}`, 429, `"retry_after_ms":86`},
	{"check", aligned + `"day", "amount": 3}}`, 200, `"limit":3,"remaining":1`},
	{"check", aligned + `"day", "zone": "Etc/GMT+1"}}`, 200, `"reset_ms":3600000`},
	{"check", aligned + `"month", "amount": 0}}`, 429, `"code":"blocked"`},
	{"reset-all", `{"budget": "users", "limit": {"amount": 1, "align": "day", "zone": "Etc/GMT+1"}}`,
		200, `"keys":1`},
	// A reset selects the alignment too. Without a limit, it covers all zones.
	{"reset-all", `{"budget": "users", "limit": {"amount": 1, "per": "1d"}}`, 200, `"keys":0`},
	{"check", ann + `, "limit": {"amount": 1, "per": "1d"}}`, 200, `"remaining":0`},
	{"reset-all", `{"budget": "users", "limit": {"amount": 1, "align": "day"}}`, 200, `"keys":1`},
	{"check", ann + `, "limit": {"amount": 1, "per": "1d"}}`, 429, `"code":"denied"`},
	{"check", aligned + `"day", "zone": "Etc/GMT+1"}}`, 200, `"remaining":0`},
	{"reset-all", `{"budget": "users/Etc"}`, 200, `"keys":0`},
	{"reset-all", `{"budget": "users"}`, 200, `"allowed":true`},
	{"check", aligned + `"day", "zone": "Etc/GMT+1"}}`, 200, `"remaining":0`},
	{"check", `{"budget": "users", "key": ""}`, 400, "key"},
	{"check", `{"budget": "` + strings.Repeat("x", MaxBodyBytes) + `"}`, 413, "at most 262144 bytes"},
	{"wait", ann + `}`, 400, "timeout_ms: is 0, must be in 1..86400000"},
	{"reserve", `{"budget": 5}`, 400, `"budget: is number, must be a string`},
	{"acquire", ann + `, "ttl_ms": 9223372036854775807}`, 400, "ttl_ms: is"},
	{"settle", `{"id": "x", "used": "all"}`, 400, "used: is"},
	{"batch", `{"checks": []}`, 400, "checks: has 0 entries"},
	{"batch", `{"checks": [` + ann + `}, ` + ann + `, "cost": "1"}]}`, 400, "checks[1].cost: is"},
	// Nothing has been charged so far.
	{"check", ann + `, "cost": 0}`, 200, `"allowed":true`},
	{"check", ann + `, "cost": 3}`, 429, `"code":"too_large"`},
	{"batch", `{"checks": [` + ann + `}, ` + ann + `}, ` + ann + `}]}`, 200,
		`{"allowed":false,"results":[{"allowed":true,"limit":2,"remaining":1,`},
	{"check", ann + `}`, 429, `"violated-policies":["users"]`},
	{"check", ann + `, "limit": {"amount": 7, "per": "1h"}}`, 200, `"limit":7,"remaining":6`},
	{"renew", `{"id": "local:x"}`, 404, `expired id","code":"unknown_id"`},
	{"reserve", `{"budget": "users", "key": "bob", "local": true, "id": "x", "hold": true}`, 200,
		`"id":"local:x"`},
	{"reserve", ann + `, "hold": true}`, 400, "hold: is true"},
	{"acquire", ann + `, "hold": true, "ttl_ms": 5}`, 400, "must be omitted for a held slot"},
	{"status", ann + `, "cost": 1}`, 400, "cost: must be omitted"},
	{"status", `{"budget": "none"}`, 404, `"code":"unknown_budget"`},
	{"backlog", `{"client": "c", "queues": [` + ann + `, "waiting": 0}]}`, 200, `{"allowed":true}`},
	{"backlog", `{"client": "c", "queues": []}`, 400, "queues: has 0 entries, must have 1..256"},
	{"backlog", `{"client": "c", "queues": [` + ann + `}]}`, 400, "queues[0].waiting: is missing"},
	{"backlog", `{"client": "c", "queues": [` + ann + `, "waiting": -1}]}`, 400, "waiting: is -1"},
	{"backlog", `{"queues": [` + ann + `, "waiting": 1}]}`, 400, "1..64 printable ASCII"},
	{"status", ann + `}`, 200, `{"budget":"users","waiting":0,"limits":[{"limit":2,"remaining":0,`},
	{"status", ann + `, "limit": {"amount": 7, "per": "1h"}}`, 200,
		`"metric":"requests","kind":"window","per_ms":3600000}],"fleet_waiting":0,"queue_position":1}`},
	{"declare", `{}`, 400, "budget: must be an object"},
	{"declare", `{"budget": {"name": "a", "limit": 1}}`, 400, `"budget`},
	{"declare", daily + `-1}]}}`, 400, `"budget.limits[0].amount: -1 is not allowed`},
	{"declare", daily + `5}], "keys_file": "k.csv"}}`, 400, "budget.keys_file: is allowed only"},
	{"declare", daily + `5}], "parent": "none"}}`, 400, `none`},
	{"declare", daily + `5}]}}`, 200, `"created":true,"matches":true`},
	{"declare", daily + `5}]}}`, 200, `"created":false,"matches":true`},
	{"declare", daily + `6}]}}`, 200, `"created":false,"matches":true,"version":"`},
	{"declare", daily + `7}], "parent": "none"}}`, 200, `"matches":false,"reason":"the change was`},
	{"claim", `{"versions": {"a/b": "0123456789abcdef"}}`, 200, `{"allowed":true}`},
	{"claim", `{"versions": {"a/b": "1"}}`, 400, `versions: has \"1\" for budget`},
	{"declare", daily + `9007199254740992}]}, "update": true}`, 200, `"matches":true`},
	{"check", `{"budget": "a/b"}`, 200, `"limit":9007199254740992`},
}

// daily starts a declaration, up to its amount.
const daily = `{"budget": {"name": "a\/b",
	"limits": [{"metric": "m", "align": "day", "zone": "Europe/Berlin", "amount": `

// resultSchemas has the schema of a successful response, if that is not Result.
var resultSchemas = map[string]string{
	"batch": "BatchResult", "status": "StatusResult", "declare": "DeclareResult",
	"claim": "ClaimResult", "reset-all": "ResetAllResult",
}

func TestExchanges(t *testing.T) {
	api := loadSpec(t)
	synctest.Test(t, func(t *testing.T) {
		mux := usersMux(t)
		for _, e := range exchanges {
			w := admissiontest.Serve(mux, post(t.Context(), e.path, e.body))
			if w.Code != e.status || !strings.Contains(w.Body.String(), e.want) {
				t.Errorf("%s %.80s: got %d %s, want %d with %s", e.path, e.body, w.Code, w.Body, e.status,
					e.want)
			}
			schema := "Result"
			if other, found := resultSchemas[e.path]; found && e.status == http.StatusOK {
				schema = other
			}
			isProblem := w.Header().Get("Content-Type") == "application/problem+json"
			if err := api.validate(schema, w.Body.Bytes()); err != nil || isProblem != (e.status != 200) {
				t.Errorf("%s %.80s: %v, headers %v", e.path, e.body, err, w.Header())
			}
		}
	})
}

func TestDeclareHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := usersMux(t)
		for _, e := range []struct{ header, rest, want string }{
			{"start", `5}]}}`, `"created":true`},
			{"compare", `6}]}}`, `"matches":false`},
			{"limits=1", `6}, {"metric": "n", "per": "1h", "amount": 1}]}, "update": true}`,
				`"matches":false`},
			{"compare", `5}, {"metric": "n", "per": "1h", "amount": 1}]}}`, `"matches":true`},
			{"limits=0", `6}]}}`, "X-Leased-Declare: is"},
			{"limits=1", `6}]}, "update": true}`, "X-Leased-Declare: is"},
			{"now", `6}]}}`, "X-Leased-Declare: is"},
		} {
			r := post(t.Context(), "declare", daily+e.rest)
			r.Header.Set(declareHeader, e.header)
			if w := admissiontest.Serve(mux, r); !strings.Contains(w.Body.String(), e.want) {
				t.Errorf("%s %s: got %d %s, want %s", e.header, e.rest, w.Code, w.Body, e.want)
			}
		}
	})
}

func TestBrowsersAndOtherMethodsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux, r := usersMux(t), post(t.Context(), "check", ann+"}")
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		if w := admissiontest.Serve(mux, r); w.Code != http.StatusForbidden {
			t.Errorf("a cross-site request: got %d", w.Code)
		}
		if r.Method = http.MethodGet; admissiontest.Serve(mux, r).Code != http.StatusMethodNotAllowed {
			t.Error("GET is not rejected")
		}
	})
}

// TestRetryAfterIsRoundedUp: a caller that obeys it is admitted.
func TestRetryAfterIsRoundedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := usersMux(t)
		check := func() *httptest.ResponseRecorder {
			return admissiontest.Serve(mux, post(t.Context(), "check", ann+`, "cost": 2}`))
		}
		check()
		time.Sleep(58_700 * time.Millisecond) //nolint:forbidigo // in a synctest bubble
		h := check().Header()
		got := fmt.Sprint(h["Retry-After"], h["Ratelimit"], h["Ratelimit-Policy"])
		if want := `[2] ["users";r=0;t=2] ["users";q=2;w=60]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func FuzzRequests(f *testing.F) {
	for _, e := range exchanges {
		f.Add(e.path, e.body[:min(len(e.body), 1000)])
	}
	api := loadSpec(f)
	f.Fuzz(func(t *testing.T, path, body string) {
		if !bytes.Contains(OpenAPI, []byte("  /v1/"+path+":\n")) || strings.ContainsAny(path, " \n") {
			path = "reserve"
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, disconnect := context.WithTimeout(t.Context(), 2*admission.MaxWait)
			defer disconnect()
			w := admissiontest.Serve(usersMux(t), post(ctx, path, body))
			if first, _, held := bytes.Cut(w.Body.Bytes(), []byte("\n\n")); held {
				w.Body.Truncate(len(first))
			}
			if err := api.validate("Result", w.Body.Bytes()); err != nil || w.Code >= 500 {
				t.Errorf("got %d %s: %v", w.Code, w.Body, err)
			}
		})
	})
}
