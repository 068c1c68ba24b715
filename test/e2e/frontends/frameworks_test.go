//go:build integration && sdkclients

package frontends

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

// framework serves a snippet of the manual, to which it appends the application's routes.
type framework struct {
	language, file, routes string
	// command is a shell command, which runs in the file's directory with PORT set.
	command string
}

var (
	flask = framework{"python", "app.py", `app.add_url_rule("/", "index", lambda: "")`,
		"python3 -m flask run --port $PORT"}
	fastAPI = framework{"python", "app.py", `app.add_api_route("/", lambda: "")`,
		"python3 -m uvicorn app:app --no-proxy-headers --port $PORT"}
	django = framework{"python", "app.py", `from django.http import HttpResponse
from django.urls import path
urlpatterns = [path("", lambda _: HttpResponse())]`,
		"env DJANGO_SETTINGS_MODULE=settings python3 -m django runserver --noreload $PORT"}
	express = framework{"js", "app.mjs", `app.get("/", (_, response) => response.end());
app.get("/login", (_, response) => response.sendStatus(401));
app.listen(process.env.PORT, "127.0.0.1");`, "node app.mjs"}
)

const djangoSettings = `ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "app"
SECRET_KEY = "test"
WSGI_APPLICATION = "app.application"
`

// serve starts a development server, as a newcomer does, and returns its URL.
func (f framework) serve(d *deployment, snippet string) string {
	t, dir := d.t, d.t.TempDir()
	repository, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, f.file, snippet+f.routes)
	writeFile(t, dir, "settings.py", djangoSettings)
	if err := os.Mkdir(filepath.Join(dir, "node_modules"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, source := range map[string]string{"leased": "", "express": "node_modules/express",
		"express-rate-limit": "node_modules/express-rate-limit"} {
		target := filepath.Join(repository, "sdk/typescript", source)
		if err := os.Symlink(target, filepath.Join(dir, "node_modules", name)); err != nil {
			t.Fatal(err)
		}
	}
	address := testcluster.ReserveAddress(t)
	_, port, _ := net.SplitHostPort(address)
	start(t, []string{"PORT=" + port, "LEASED_URL=http://" + d.agent.http,
		"PYTHONPATH=" + dir + ":" + filepath.Join(repository, "sdk/python/src")},
		"bash", "-c", fmt.Sprintf("cd %q && exec %s >&2", dir, f.command))
	testcluster.Eventually(t, "the application listens", func() bool { return listens(address) })
	return "http://" + address
}

// trustOneProxy makes the edits that the manual describes for an application behind one proxy.
var trustOneProxy = strings.NewReplacer("trusted_hops=0", "trusted_hops=1",
	`"trust proxy", 0`, `"trust proxy", 1`, "limiter = Limiter(",
	`from werkzeug.middleware.proxy_fix import ProxyFix
app.wsgi_app = ProxyFix(app.wsgi_app, x_for=1)
limiter = Limiter(`).Replace

func flaskWithBudgetFile(d *deployment) service {
	url := flask.serve(d,
		trustOneProxy(snippets(d.t, rolloutGuide, "Connect the service", "python")[0]))
	return service{url: url, admitted: http.StatusOK, apiKeyHeader: "X-Api-Key"}
}

func expressWithBudgetFile(d *deployment) service {
	url := express.serve(d, trustOneProxy(snippets(d.t, rolloutGuide, "Connect the service", "js")[0]))
	return service{url: url, admitted: http.StatusOK}
}

// example is a snippet of the manual that has its limits in code.
type example struct {
	framework
	page     string
	headings []string // of the sections whose first snippets make up the program
	path     string   // of the limited route; "/" by default
	admitted int      // that route's status; 200 by default

	// budget limits each address to amount. For another library's store, it is empty, and store is
	// the row of the rollout guide's table that names the user's account.
	budget, store string
	amount        int
	// overcount is the usage above amount. The fixed window of limits counts one denied hit.
	overcount int
	// apiKeyBudget limits the API keys in apiKeyHeader, if the example has such a limit.
	apiKeyBudget, apiKeyHeader string
}

// apiKeyAmount is the limit of an API key in every example that has one.
const apiKeyAmount = 100

var (
	flaskMiddleware = example{framework: flask, page: pythonGuide, headings: []string{"Flask"},
		budget: "users", amount: 100}
	flaskSeveralLimits = example{framework: flask, page: pythonGuide,
		headings: []string{"Several limits and exemptions"}, budget: "addresses", amount: 600,
		apiKeyBudget: "tokens", apiKeyHeader: "Authorization"}
	fastAPIMiddleware = example{framework: fastAPI, page: pythonGuide,
		headings: []string{"FastAPI and Starlette"}, budget: "addresses", amount: 600,
		apiKeyBudget: "users", apiKeyHeader: "Api-Key"}
	djangoMiddleware = example{framework: django, page: pythonGuide, headings: []string{"Django"},
		budget: "addresses", amount: 600, apiKeyBudget: "users", apiKeyHeader: "Api-Key"}
	expressMiddleware = example{framework: express, page: typescriptGuide,
		headings: []string{"Install", "Several checks in one call"}, budget: "addresses", amount: 600,
		apiKeyBudget: "api-keys", apiKeyHeader: "X-Api-Key"}

	// These windows start at the first hit. key reset used to succeed without unlocking the user.
	flaskLimiter = example{framework: flask, page: pythonGuide,
		headings: []string{"Flask-Limiter, SlowAPI and limits"}, store: "Flask-Limiter", amount: 100,
		overcount: 1}
	expressStore = example{framework: express, page: typescriptGuide,
		headings: []string{"Install", "Several checks in one call", "express-rate-limit"},
		path:     "/login", admitted: http.StatusUnauthorized, store: "express-rate-limit", amount: 5}
)

// account returns the budget and key of an address, as arguments of a command.
func (e example) account(t *testing.T, address string) string {
	if e.store == "" {
		return e.budget + " " + address
	}
	row := regexp.MustCompile(`\| \[` + e.store + "].* \\| `(.+)` \\|")
	match := row.FindStringSubmatch(readFile(t, rolloutGuide))
	if match == nil {
		t.Fatalf("%s has no row for %s", rolloutGuide, e.store)
	}
	return replace(t, match[1], user, address)
}

// program returns the example's code.
func (e example) program(t *testing.T) (code string) {
	for _, heading := range e.headings {
		code += snippets(t, e.page, heading, e.language)[0]
	}
	// Client.local() would start an agent of its own.
	return strings.ReplaceAll(code, "Client.local()", "new Client()")
}

// testDirectClients runs an example as it is. A blocked client used to get a new account by sending
// X-Forwarded-For or an API key.
func (e example) testDirectClients(t *testing.T) {
	d := newDeployment(t)
	url := e.serve(d, e.program(t)) + e.path
	s := service{url, cmp.Or(e.admitted, http.StatusOK), cmp.Or(e.apiKeyHeader, "X-Api-Key")}
	s.await(t, s.admitted, user) // this creates the budget
	d.checkBlock(s, "leased key block "+e.account(t, "127.0.0.1"), user, s.apiKey("invented")...)
}

// testSupport runs an example as a newcomer does, and then takes the guide's support steps for a
// user behind a proxy.
func (e example) testSupport(t *testing.T) {
	d := newDeployment(t)
	url := e.serve(d, trustOneProxy(e.program(t))) + e.path
	s := service{url, cmp.Or(e.admitted, http.StatusOK), e.apiKeyHeader}
	// Examples that trust a proxy used to respond with 400 to a request without X-Forwarded-For.
	if got := get(url).StatusCode; got != s.admitted {
		t.Fatalf("the first request, without a proxy: got status %d, want %d", got, s.admitted)
	}
	left := e.amount
	if e.apiKeyHeader != "" {
		wantDenials(t, "one request too many for the API key",
			s.sendAll(t, burst(apiKeyAmount+1, user), s.apiKey("example-secret-2")...), denials{user: 1})
		left -= apiKeyAmount // both limits apply, and the denied request is charged to neither
	}
	wantDenials(t, "one request too many for the address",
		s.sendAll(t, append(burst(left+1, user), scraper)), denials{user: 1})
	h := get(url, "X-Forwarded-For", user).Header
	policy := fmt.Sprintf("%q;q=%d;w=60", e.budget, e.amount)
	if e.store == "" && (h.Get("RateLimit-Policy") != policy || h.Get("Retry-After") == "") {
		t.Errorf("a rejection has the headers %v, want Retry-After and the policy %s", h, policy)
	}

	checkThrottled(t, d.step("Find a throttled caller", "api "+user, e.account(t, user)),
		e.amount+e.overcount)
	d.step("Reset the account", "api "+user, e.account(t, user))
	s.await(t, s.admitted, user)
	d.checkBlock(s, replace(t, d.commands("Block a caller"), "api "+scraper,
		e.account(t, scraper)), scraper)
	if e.apiKeyHeader != "" {
		d.checkAPIKey(s, e.apiKeyBudget)
	}
}
