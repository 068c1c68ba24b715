//go:build integration && sdkclients

package frontends

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

// TestJourney follows the rollout guide behind each proxy and in each framework, with the shipped
// files and the manual's snippets. The examples that have their limits in code take the guide's
// support steps.
func TestJourney(t *testing.T) {
	runParallel(t, map[string]func(*testing.T){
		"nginx/rollout":            rollout(nginx.behindLoadBalancer),
		"nginx/load balancer":      nginx.testLoadBalancer,
		"nginx/direct clients":     nginx.testDirectClients,
		"nginx/fail open":          nginx.testFailOpen,
		"nginx/hung agent":         nginx.testHungAgent,
		"nginx/internal redirects": testInternalRedirects,

		"Caddy/rollout":        rollout(caddy.behindLoadBalancer),
		"Caddy/load balancer":  caddy.testLoadBalancer,
		"Caddy/direct clients": caddy.testDirectClients,
		"Caddy/fail open":      caddy.testFailOpen,
		"Caddy/hung agent":     caddy.testHungAgent,

		"Flask/rollout":        rollout(flaskWithBudgetFile),
		"Flask/middleware":     flaskMiddleware.testSupport,
		"Flask/several limits": flaskSeveralLimits.testSupport,
		"Flask/Flask-Limiter":  flaskLimiter.testSupport,
		"FastAPI/middleware":   fastAPIMiddleware.testSupport,
		"Django/middleware":    djangoMiddleware.testSupport,

		"Flask/direct clients":         flaskMiddleware.testDirectClients,
		"Flask-Limiter/direct clients": flaskLimiter.testDirectClients,
		"FastAPI/direct clients":       fastAPIMiddleware.testDirectClients,
		"Django/direct clients":        djangoMiddleware.testDirectClients,
		"Express/direct clients":       expressMiddleware.testDirectClients,

		"Express/rollout":    rollout(expressWithBudgetFile),
		"Express/middleware": expressMiddleware.testSupport,
		"Express/store":      expressStore.testSupport,
	})
}

func runParallel(t *testing.T, tests map[string]func(*testing.T)) {
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tests[name](t)
		})
	}
}

// The callers that the guide names.
const (
	user          = "192.0.2.44"
	scraper       = "203.0.113.99"
	blockedByFile = "203.0.113.50"
)

// rollout returns the test that follows the whole guide. Its oracle is leased replay. All traffic
// falls within one window of the budget, so the logs give every request the same timestamp.
func rollout(connect func(*deployment) service) func(*testing.T) {
	return func(t *testing.T) {
		d, traffic := newDeployment(t), busiestMinutes(t)
		budgets := readFile(t, "examples/replay/budgets.yaml")
		writeFile(t, d.dir, "budgets.yaml", budgets)
		predicted := d.replay(traffic)
		// The partner exceeds the budget's amount, but not its plan's.
		wantDenials(t, "the replay", predicted, denials{scraper: 63, user: 6})

		budgets = d.edit("Start in shadow mode", budgets)
		s := connect(d)
		wantDenials(t, "in shadow mode", s.sendAll(t, traffic), denials{})
		var reported denials
		testcluster.Eventually(t, "the shadow report has every request", func() bool {
			var requests int
			requests, reported = d.report("Read the shadow report")
			return requests >= len(traffic)
		})
		wantDenials(t, "the shadow report", reported, predicted)

		// Accounts keep their usage, so the prediction is what a second burst adds to the first.
		budgets = d.edit("Enforce the limit", budgets)
		s.await(t, http.StatusTooManyRequests, scraper)
		second := d.replay(slices.Concat(traffic, traffic))
		for key, n := range predicted {
			second[key] -= n
		}
		wantDenials(t, "when enforced", s.sendAll(t, traffic), second)

		checkThrottled(t, d.step("Find a throttled caller"), 30)
		d.step("Reset the account")
		s.await(t, s.admitted, user)
		wantDenials(t, "after the reset", s.sendAll(t, burst(30, user)), denials{user: 1})
		d.step("Block a caller")
		if s.apiKeyHeader != "" {
			d.checkAPIKey(s, "api")
		}
		d.editAndRollBack(s, budgets)
	}
}

// editAndRollBack takes the guide's last two steps. The user and the scraper have used 30 each.
func (d *deployment) editAndRollBack(s service, budgets string) {
	t := d.t
	d.edit("Edit the limit", budgets)
	s.await(t, s.admitted, user)
	wantDenials(t, "after the edit", s.sendAll(t, slices.Concat(burst(6, user), burst(2, scraper))),
		denials{user: 1, scraper: 2})
	// The two IPv6 addresses share an account, and the third is in another /64.
	traffic := slices.Concat(burst(20, "2001:db8::1"), burst(20, "2001:db8::2"),
		burst(1, "2001:db8:0:1::1"), burst(2, blockedByFile))
	predicted := d.replay(traffic)
	wantDenials(t, "the edit's replay", predicted, denials{"2001:db8::/64": 4, blockedByFile: 2})
	wantDenials(t, "new callers after the edit", s.sendAll(t, traffic), predicted)

	writeFile(t, d.dir, "budgets.yaml", budgets)
	d.step("Roll back")
	s.await(t, s.admitted, blockedByFile)
	traffic = burst(40, "192.0.2.250")
	wantDenials(t, "after the rollback", s.sendAll(t, traffic), d.replay(traffic))
	if out := d.shell("leased key get api " + scraper); !strings.Contains(out, "blocked") {
		t.Errorf("the rollback lifted the operator's block:\n%s", out)
	}
}

// checkThrottled checks the output of the guide's commands that find a throttled caller.
func checkThrottled(t *testing.T, out string, used int) {
	t.Helper()
	// The columns are METRIC, KIND, AMOUNT, PER, SOURCE, USED and LEFT. The cluster does not know
	// what is left if each request carries its limit.
	row := regexp.MustCompile(fmt.Sprintf(`(?m)^requests .* %d +(0|\(by request\)) `, used))
	if !strings.Contains(out, "\nTHROTTLED") || !row.MatchString(out) {
		t.Fatalf("want a throttled caller that has used %d, got:\n%s", used, out)
	}
}

// checkAPIKey checks that a budget's usage history does not show an API key, and that the guide's
// command blocks it.
func (d *deployment) checkAPIKey(s service, budget string) {
	const secret, address = "example-secret", "198.51.100.200"
	t := d.t
	s.await(t, s.admitted, address, s.apiKey(secret)...)
	testcluster.Eventually(t, "the usage history has the API key's hash", func() bool {
		usage := d.shell("leased usage " + budget)
		if strings.Contains(usage, secret) {
			t.Fatalf("the usage history shows the API key:\n%s", usage)
		}
		return regexp.MustCompile(`%[0-9a-f]{32}`).MatchString(usage)
	})
	block := replace(t, d.commands("Block an API key"), " api ", " "+budget+" ")
	// A secret of more than 256 bytes, such as a JWT, is too long for a key even before it is hashed.
	for _, leaked := range []string{secret, strings.Repeat(secret, 20)} {
		writeFile(t, d.dir, "leaked.token", leaked+"\n")
		d.checkBlock(s, block, address, s.apiKey(leaked)...)
	}
}

// checkBlock runs a command that blocks a caller with credits left. It then lifts the block, which
// shows that the denial did not come from an exhausted limit.
func (d *deployment) checkBlock(s service, command, address string, headers ...string) {
	d.t.Helper()
	d.shell(command)
	s.await(d.t, http.StatusTooManyRequests, address, headers...)
	d.shell(replace(d.t, command, "key block", "key unblock"))
	s.await(d.t, s.admitted, address, headers...)
}
