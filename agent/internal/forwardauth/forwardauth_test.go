package forwardauth

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/middleware"
	"github.com/leased-io/leased/internal/accountkey"
)

func subrequest(ctx context.Context, path string, headers ...string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, Prefix+path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return r
}

func TestConformance(t *testing.T) {
	start := func(t *testing.T, c admission.Config) admissiontest.Frontend {
		h := New(admissiontest.NewService(t, c), slog.Default())
		return admissiontest.Frontend{Check: func(
			ctx context.Context, r admissiontest.Request,
		) admission.Decision {
			w := admissiontest.Serve(h, subrequest(ctx, r.Budget+"/org=header:Org/team=header:Team",
				"Org", r.Labels["org"], "Team", r.Labels["team"], tokenHeader, r.Token))
			var problem struct{ Code, Detail string }
			d := admissiontest.DecodeHTTP(w.Code, w.Header())
			if _ = json.Unmarshal(w.Body.Bytes(), &problem); problem.Detail != "" {
				t.Errorf("the end user is told %q", problem.Detail)
			}
			if problem.Code == "forbidden" || problem.Code == "unauthenticated" {
				d.Outcome = admission.Forbidden // the status is 500, since the proxy's token is at fault
			}
			return d
		}}
	}
	admissiontest.Suite{Start: start, Authorizes: true}.Run(t)
}

var keyCases = []struct {
	path, want string
	headers    []string
}{
	{"a/key=ip", "2.2.2.2", []string{"X-Forwarded-For", "6.6.6.6, 2.2.2.2"}},
	{"a/key=ip/hops=2", "2.2.2.2", []string{"X-Forwarded-For", "6.6.6.6,2.2.2.2", "X-Forwarded-For",
		"10.0.0.1"}},
	{"a/key=ip", "2001:db8:0:1::/64", []string{"X-Forwarded-For", "[2001:db8:0:1:a::b]:443"}},
	{"a/key=ip", "2.2.2.2", []string{"X-Forwarded-For", "::ffff:2.2.2.2"}},
	{"a/key=ip", "must be an IP address", nil},
	{"a/b/key=header:k,ip", "header:2.2.2.2", []string{"K", "2.2.2.2"}},
	{"a%2Fb/key=header:k,ip", "%2:2.2.2.2", []string{"X-Forwarded-For", "2.2.2.2"}},
	{"a/key=header:k,ip", accountkey.Hash("%2:2.2.2.2"), []string{"K", "%2:2.2.2.2"}},
	{"a/key=header:k", "occurs 2 times", []string{"K", "a", "K", "b"}},
	{"a/key=header:k", "header K is missing", nil},
	{"a/key=ip", `in X-Forwarded-For is ""`, nil},
	{"a/key=header:authorization", accountkey.Hash("Bearer x"),
		[]string{"Authorization", "Bearer x"}},
	{"a/key=secret:k", accountkey.Hash("x"), []string{"K", "x"}},
	{"a/key=method+route", "GET|/login", []string{"X-Forwarded-Method", "GET",
		"X-Forwarded-Uri", "//x/../%6cogin/?next=1"}},
	{"a/key=host+value:v%7C", `a.example|v\|`, []string{"X-Forwarded-Host", "A.example"}},
	{"a/key=route", "/login", []string{"X-Forwarded-Uri", "/login#1"}},
	{"a/key=bearer", accountkey.Hash("Bearer x"), []string{"Authorization", "bearer  x"}},
	{"a/key=cookie:sid", accountkey.Hash("x"), []string{"Cookie", `a=1; sid="x"`}},
	{"a/key=ip:48/+/b/hops=2", "2001:db8:1::/48", []string{"X-Forwarded-For", "2001:db8:1:2::3, ::1"}},
	{"a/optional=value:v/exempt=value:v/key=value:labels", "labels", nil},
	{"a/key=secret:api-key", "must be spelled Api-Key", []string{"Api-Key", "a", "api_key", "b"}},
	{"a/key=header:api_key", "b", []string{"API_KEY", "b", "Other_Key", "c"}},
	{"a/key=ip:129", "prefix length: is", nil},
	{"a/key=ip/optional=yes", "must be true or false", nil},
	{"a/optional=true", "has no key", nil},
	{"a/key=ip/+", "names no budget", nil},
	{"a/hops=1/+/b/hops=2", "with a new name", nil},
	{"a" + strings.Repeat("/+/a", 16), "has 17 limits", nil},
	{"a/exempt.network=10.0.0.0/8/b", `the network is "10.0.0.0/8/b"`, nil},
	{"a/key=value:v/exempt.network=10.0.0.0%2F8,::1/128/", "v", nil},
	{"a/exempt.path=health", "exempt: the path is", nil},
	{"a/exempt.host=x", "must be exempt.network", nil},
	{"", "names no budget", nil},
	{"a/key=cookie", "key: the source is", nil},
	{"a/key=ip/key=ip", "with a new name", nil},
	{"a/key=ip/b", "must be name=value", nil},
	{"a/cost=-1", "cost: is", nil},
	{"a/key=ip/hops=0", "hops: is", nil},
	{"a/proxy=apache", "proxy: is", nil},
}

func TestKeys(t *testing.T) {
	cluster := clienttest.NewCoordinator() // it has no shadow budget
	t.Cleanup(cluster.Close)
	service := admissiontest.NewService(t, admission.DefaultConfig(cluster.Client()))
	for _, c := range keyCases {
		r := subrequest(t.Context(), c.path, c.headers...)
		var labels map[string]string
		var requests []admission.Request
		rule, err := parseRule(r.URL.EscapedPath())
		if err == nil {
			requests, err = rule.requests(service, r, nil)
		}
		if err == nil {
			labels = requests[0].Labels
		}
		if err == nil && labels["key"] != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %q: got %q, %v; want %q", c.path, c.headers, labels, err, c.want)
		}
	}
}

func TestEndUserChoosesNeitherBudgetNorCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Amount: 5, Per: time.Minute}}})
		t.Cleanup(cluster.Close)
		h := New(admissiontest.NewService(t, admission.DefaultConfig(cluster.Client())),
			slog.Default())
		for _, want := range []string{"200 ", "200 ", "403 429"} {
			w := admissiontest.Serve(h, subrequest(t.Context(),
				"api/key=header:K/cost=2/proxy=nginx?cost=0&budget=other&key=x", "K", "ann", "Cost", "0"))
			if got := w.Result().Status[:4] + w.Header().Get(statusHeader); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestSeveralLimitsAndExemptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		perHour := func(name string, amount budget.Credits) budget.Budget {
			return budget.Budget{Name: name, Keyed: true,
				Limits: []budget.Limit{{Metric: "requests", Amount: amount, Per: time.Hour}}}
		}
		cluster := clienttest.NewCoordinator(perHour("web/ip", 3), perHour("user", 2))
		t.Cleanup(cluster.Close)
		h := New(admissiontest.NewService(t, admission.DefaultConfig(cluster.Client())),
			slog.Default())
		const rule = "web/ip/key=ip/exempt.method=OPTIONS/+/user/key=header:K/optional=true/cost=2/" +
			"exempt.network=10.0.0.0/8/exempt.path=/health,/static/*,/"
		for i, c := range []struct {
			status  int
			limit   string
			headers []string
		}{
			{200, `"user";r=0`, []string{"K", "ann"}},
			{429, `"user";r=0`, []string{"K", "ann"}}, // the address is not charged
			{400, "", []string{"K", "ann", "K", "bob"}},
			{200, `"web/ip";r=1`, nil},
			{200, `"web/ip";r=0`, nil},
			{429, `"web/ip";r=0`, []string{"K", "bob"}},
			{200, `"user";r=0`, []string{"K", "bob", "X-Forwarded-For", "192.0.2.2"}},
			{200, "", []string{"X-Forwarded-For", "10.0.0.1"}},
			{429, `"web/ip";r=0`, []string{"X-Forwarded-For", "10.0.0.1, 192.0.2.1"}},
			{200, "", []string{methodHeader, "OPTIONS"}},
			{429, `"web/ip";r=0`, []string{methodHeader, "OPTIONS", methodHeader, "GET"}},
			{200, "", []string{targetHeader, "/health?full=1"}},
			{200, "", []string{targetHeader, "/static/a.css"}},
			{200, "", []string{targetHeader, "/"}},
			{429, `"web/ip";r=0`, []string{targetHeader, "/api/../health"}},
			{429, `"web/ip";r=0`, []string{targetHeader, "/health#/../api"}},
			{429, `"web/ip";r=0`, []string{targetHeader, `/static/..\api`}},
			{429, `"web/ip";r=0`, []string{targetHeader, "/health", targetHeader, "/api"}},
		} {
			w := admissiontest.Serve(h, subrequest(t.Context(), rule,
				append([]string{"X-Forwarded-For", "192.0.2.1"}, c.headers...)...))
			limit, _, _ := strings.Cut(w.Header().Get("RateLimit"), ";t=")
			if w.Code != c.status || limit != c.limit {
				t.Errorf("request %d: got %d %s, want %+v", i, w.Code, limit, c)
			}
		}
		w := admissiontest.Serve(h, subrequest(t.Context(), "user/key=bearer/optional=true"))
		if w.Code != http.StatusOK {
			t.Errorf("no limit applies: got %d", w.Code)
		}
	})
}

func FuzzRule(f *testing.F) {
	for _, c := range keyCases {
		f.Add(c.path, strings.Join(c.headers, ","))
	}
	f.Fuzz(func(t *testing.T, path, value string) {
		rule, err := parseRule(Prefix + path)
		if err != nil {
			return
		}
		labels, _ := middleware.Labels(rule.limits[0].keys, originalRequest(
			subrequest(t.Context(), "a", "K", value, "X-Forwarded-For", value, "X-Forwarded-Uri", value)))
		for _, key := range labels {
			if err := budget.ValidateKey(true, key); err != nil {
				t.Error(err)
			}
		}
	})
}

// Behind a load balancer, a proxy that dropped the header put all clients in one account silently.
func TestTooFewHopsAreLoggedOncePerMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator()
		defer cluster.Close()
		var log bytes.Buffer
		h := New(admissiontest.NewService(t, admission.DefaultConfig(cluster.Client())),
			slog.New(slog.NewTextHandler(&log, nil)))
		for i, c := range []struct {
			rule, forwarded string
			after           time.Duration
			warnings        int
		}{
			{"a/key=ip/hops=2", "192.0.2.1, 10.0.0.1", 0, 0},
			{"a/key=host/hops=2", "10.0.0.1", 0, 0},
			{"a/key=bearer,ip/hops=2", "10.0.0.1", 0, 1},
			{"a/key=ip/hops=2", "10.0.0.1", 0, 1},
			{"a/key=ip/hops=2", "10.0.0.1", time.Minute, 2},
		} {
			time.Sleep(c.after) //nolint:forbidigo // virtual time in a synctest bubble
			admissiontest.Serve(h, subrequest(t.Context(), c.rule, "X-Forwarded-For", c.forwarded))
			if got := strings.Count(log.String(), "trustForwardHeader"); got != c.warnings {
				t.Errorf("request %d: got %d warnings, want %d", i, got, c.warnings)
			}
		}
	})
}
