package envoy

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/budgetfile"
)

const rules = `domain: d
descriptors:
  - {key: user, rate_limit: &two {unit: Day, requests_per_unit: 2, name: users}}
  - {key: user, value: vip, rate_limit: {unlimited: yes, replaces: [{name: site}]}}
  - {key: user, value: bot, rate_limit: {unit: hour}}
  - {key: site, rate_limit: {<<: *two, requests_per_unit: 1_0, name: site}, metadata: {a: {b: 1}}}
  - {key: path, value: "/a/*/z*", share_threshold: true, rate_limit: *two}
  - {key: path, value: "/a/*", descriptors: [{key: code, value: 007, rate_limit: *two}]}
  - {key: trial, shadow_mode: true,
     rate_limit: {unit: minute, unit_multiplier: 5, requests_per_unit: 1}}
  - {key: model, quota_mode: true, rate_limit: {unit: second, requests_per_unit: 1}}
  - {key: huge, rate_limit: {unit: month, requests_per_unit: 4294967295}}
`

func parse(texts ...string) (*Config, error) {
	var files []budgetfile.File
	for i, text := range texts {
		files = append(files, budgetfile.File{Name: fmt.Sprint("f", i), Data: []byte(text)})
	}
	return Parse(files)
}

type world struct {
	*Server
	t       *testing.T
	cluster *clienttest.Coordinator
}

func newWorld(t *testing.T, settings Settings, change ...func(*admission.Config)) *world {
	cluster := clienttest.NewCoordinator()
	t.Cleanup(cluster.Close)
	c := admission.DefaultConfig(cluster.Client())
	for _, f := range change {
		f(&c)
	}
	w := &world{New(admissiontest.NewService(t, c), settings, slog.Default()), t, cluster}
	w.load(rules)
	return w
}

func (w *world) load(text string) {
	w.t.Helper()
	c, err := parse(text)
	if err != nil {
		w.t.Fatal(err)
	}
	if w.settings.ShadowMode {
		c.UseShadowBudgets()
	}
	for _, b := range c.Budgets() {
		w.cluster.Put(b)
	}
	w.SetConfig(c)
}

// requestOf parses descriptors that are separated by spaces. Their entries are separated by commas.
// The entries hits=N and limit=N set those fields, and daily=N is a limit with another unit.
func requestOf(text string) *rlsv3.RateLimitRequest {
	r := &rlsv3.RateLimitRequest{Domain: "d"}
	for descriptor := range strings.FieldsSeq(text) {
		d := &ratelimitv3.RateLimitDescriptor{}
		for e := range strings.SplitSeq(descriptor, ",") {
			key, value, _ := strings.Cut(e, "=")
			switch n, _ := strconv.ParseInt(value, 10, 64); key {
			case "hits":
				d.HitsAddend, d.IsNegativeHits = wrapperspb.UInt64(uint64(max(n, -n))), n < 0
			case "limit":
				d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: uint32(n),
					Unit: typev3.RateLimitUnit(min(n, 1) * int64(typev3.RateLimitUnit_HOUR))}
			case "daily":
				d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: uint32(n),
					Unit: typev3.RateLimitUnit_DAY}
			default:
				d.Entries = append(d.Entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: key, Value: value})
			}
		}
		r.Descriptors = append(r.Descriptors, d)
	}
	return r
}

// play sends each line's request, and compares the codes and the remaining hits with what follows
// " > ". A "!" marks OVER_LIMIT.
func (w *world) play(script string) {
	w.t.Helper()
	mark := map[rlsv3.RateLimitResponse_Code]string{codeOver: "!"}
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " > ")
		response, err := w.ShouldRateLimit(w.t.Context(), requestOf(request))
		got := mark[response.GetOverallCode()] + status.Code(err).String()
		for _, s := range response.GetStatuses() {
			got += fmt.Sprintf(" %s%d", mark[s.GetCode()], s.GetLimitRemaining())
		}
		if got != want {
			w.t.Errorf("%s: got %s (%v), want %s", request, got, err, want)
		}
	}
}

func TestMatchingAndCharging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{})
		w.play(`
			user=a user=a none=x > OK 1 0 0
			user=a site=s > !OK !0 9
			user=A user= > OK 1 1
			user=vip site=s > OK 4294967295 0
			user=bot > !OK !0
			user=b,more=c > OK 0
			path=/a/1/z path=/a//zz > OK 1 0
			path=/a/1/z,code=007 > OK 0
			path=/a/1,code=007 path=/a/1,code=7 path=/a/1 > OK 1 0 0
			site=t,hits=0 site=t,hits=7 site=t,hits=-3 > OK 10 3 3
			site=t,hits=4 site=t,hits=0 > !OK !0 !0
			site=u,hits=11 site=u > !OK !0 !0
			trial=x trial=x > OK 0 0
			model=a > OK 0
			model=a model=b > OK !0 0
			model=a model=b > !OK !0 !0
			huge=x,hits=4294967294 huge=x huge=x > !OK 1 0 !0
			huge=y,hits=9223372036854775807 > !OK !0
			user=a,limit=1 user=a,limit=1 > !OK 0 !0
			user=c user=c,limit=0 > !OK !0 !0
			user=c > OK 1`)
		w.load(strings.Replace(rules, "requests_per_unit: 2", "requests_per_unit: 3", 1))
		time.Sleep(200 * time.Millisecond) //nolint:forbidigo // in a bubble, for the notification
		w.play("user=a user=a > !OK 0 !0")
		if n := testutil.CollectAndCount(w.metrics.total); n != 9 {
			t.Errorf("got %d series, want one for each rule that was hit", n)
		}
		if got := testutil.ToFloat64(w.metrics.shadow.WithLabelValues("d", "trial", "")); got != 1 {
			t.Errorf("got %g shadow hits, want 1", got)
		}
	})
}

func TestRefundOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newWorld(t, Settings{RefundOthers: true}).play(`
			site=s user=a,hits=2 > OK 9 0
			site=s user=a > !OK 9 !0
			site=s user=a > !OK 9 !0
			site=s trial=x,hits=2 > OK 8 0
			site=s > OK 7`)
	})
}

// Envoy admits a request after an error, so only an outage may be one.
func TestOverloadRejectsAndOutageFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{}, func(c *admission.Config) { c.MaxInlineLimits = 1 })
		w.play("a=b,limit=5 > OK 4\n a=b,limit=9 > OK 7\n a=b,limit=2 > !OK !0")
		w.play("a=b,daily=6 > !OK !0\n user=a,hits=2 user=a > !OK 0 !0")
		w.cluster.Stop()
		w.play("user=new > Unavailable\n trial=new > OK 0\n user=new user=a > !OK 0 !0")
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		_, _ = w.ShouldRateLimit(ctx, requestOf("user=late"))
		if got := testutil.ToFloat64(w.metrics.late); got != 1 {
			t.Errorf("got %g late responses, want 1", got)
		}
	})
}

func TestHeadersAndMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := Settings{Headers: true, LimitHeader: "L", RemainingHeader: "R", ResetHeader: "T",
			DynamicMetadata: true}
		for _, shadow := range []bool{false, true} {
			settings.ShadowMode = shadow
			w := newWorld(t, settings)
			time.Sleep(1500 * time.Millisecond) //nolint:forbidigo // in a synctest bubble
			response, err := w.ShouldRateLimit(t.Context(), requestOf("site=s user=bot"))
			got := fmt.Sprint(response.GetOverallCode(), " ", err)
			for _, h := range response.GetResponseHeadersToAdd() {
				got += " " + h.GetKey() + "=" + h.GetValue()
			}
			metadata := response.GetDynamicMetadata().AsMap()
			got += fmt.Sprint(" ", metadata["metadata"], metadata["shadowOverLimit"])
			want := "OVER_LIMIT <nil> L=0 R=0 T=3599 Retry-After=3599 map[a:map[b:1]] <nil>"
			if shadow {
				want = "OK <nil> L=0 R=0 T=3597 map[a:map[b:1]] [map[entries:[user=bot]]]"
			}
			if got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	})
}

var badFiles = map[string]string{
	"":                                     "f1:1: domain: is missing",
	"domain: [":                            "f1: ",
	"domain: d\ndescriptors:\n- key: site": `f1:3: descriptor "site" is already defined at f0:6`,
	"domain: e\ndescriptors: [{value: v}]": "key: is missing",
	withRule("share_threshold: true"):      "share_threshold: needs",
	withRule("rate_limit: {unit: eon}"):    `unit: is "eon", must be second`,

	"domain: e\ndescriptor: []": `f1:2: unknown field "descriptor": did you mean descriptors?`,

	withRule("rate_limit: {unit: day, unlimited: true}"): "must be omitted with unlimited",

	withRule("rate_limit: {unit: year, unit_multiplier: 2}"):            "unit_multiplier: is 2",
	withRule("rate_limit: {unit: day, requests_per_unit: -1}"):          "-1",
	withRule("rate_limit: {unit: day, name: n, replaces: [{name: n}]}"): "must name another rule",
	"domain: e\ndescriptors: &loop [{key: k, descriptors: *loop}]":      "f1: ",
}

func withRule(fields string) string { return "domain: e\ndescriptors:\n- {key: k, " + fields + "}" }

func TestBadFilesAreRejected(t *testing.T) {
	for text, want := range badFiles {
		if _, err := parse(rules, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	c, err := parse(rules,
		"domain: d\ndescriptors:\n- {key: k, rate_limit: {unit: day, shadow_mode: true}}")
	if err != nil || fmt.Sprint(c.Warnings) != "[f1:3: shadow_mode has no effect at this level]" {
		t.Errorf("a domain in two files: got %v, %v", c, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(rules)
	f.Add("domain: " + strings.Repeat("ü", 99) + "\ndescriptors: [{key: " + strings.Repeat("k", 300) +
		", rate_limit: {unit: second, unit_multiplier: 30000000}}]")
	for text := range badFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parse(text)
		if err != nil {
			return
		}
		names := map[string]bool{}
		for _, b := range c.Budgets() {
			if err := b.Validate(); err != nil || names[b.Name] {
				t.Errorf("budget %q is invalid or repeated: %v", b.Name, err)
			}
			names[b.Name] = true
		}
	})
}

func FuzzJSON(f *testing.F) {
	const start = `{"domain": "d", "descriptors": [{"entries": [{"key": "user", "value": "\u0000"}]`
	for _, body := range []string{"", "{", `{"domain": "d"}`, start + "}]}",
		start + `, "limit": {}}]}`, start + `, "limit": {"unit": 99}}]}`,
		start + `, "limit": {"unit": "YEAR", "unitMultiplier": 1}}]}`} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		synctest.Test(t, func(t *testing.T) {
			mux := http.NewServeMux()
			newWorld(t, Settings{DynamicMetadata: true}).RegisterHTTP(mux)
			w := admissiontest.Serve(mux,
				httptest.NewRequest(http.MethodPost, "/json", strings.NewReader(body)))
			if w.Code >= 500 || (w.Code == 429) != (w.Header().Get("Retry-After") != "") {
				t.Errorf("got %d %v %s", w.Code, w.Header(), w.Body)
			}
		})
	})
}

func TestNewDescriptorsAreDecidedDirectly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{Headers: true})
		admissiontest.WantDirect(t, w.cluster, func(key string) { w.play("user=" + key + " > OK 1") })
	})
}
