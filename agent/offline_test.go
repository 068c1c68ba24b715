package agent

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
)

// startInOutage starts an agent with an operator's token while its cluster is down. Only the caller
// "web" may lease.
func (f *fixture) startInOutage() {
	write(f.t, f.path(), budgetsOf("open=4 degraded: open, keys: {spam: {blocked: true}}",
		"share=4 degraded: {share: 4}", "trial=4 mode: shadow", "closed=4")+
		"- {name: jobs, degraded: open, limits: [{metric: jobs, kind: slots, amount: 1, per: 1m}]}\n")
	f.putAccess(access.Client{Name: "web", Lease: []access.Scope{{Budget: "*"}}})
	f.options = []client.Option{client.WithToken("ops"), client.TokenInPlainText()}
	f.cluster.Stop()
	f.start()
}

const failedOpen = `"failed_open":true`

var asWeb = []string{"Authorization", "Bearer web"}

func waitOf(name string) string {
	return fmt.Sprintf(`{"budget": %q, "key": "ann", "timeout_ms": 60000}`, name)
}

// An agent with credentials, such as that of the sidecar manifest, once responded with 503.
func TestColdStartWithCredentialsFollowsTheFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.startInOutage()
		began := time.Now()
		for _, path := range []string{"/v1/peek", "/v1/check", "/v1/reserve"} {
			f.want(429, "blocked", path, checkOf("open", "spam"))
			f.want(200, failedOpen, path, checkOf("open", "ann"), asWeb...)
			f.want(200, `"shadowed":true`, path, checkOf("trial", "ann"))
			f.want(503, "unavailable", path, checkOf("closed", "ann"))
			f.want(503, "unavailable", path, checkOf("unknown", "ann"))
		}
		both := `{"checks": [` + checkOf("open", "ann") + "," + checkOf("share", "ann") + `]}`
		f.want(200, failedOpen, "/v1/check-all", both)
		f.want(503, "unavailable", "/v1/check-all", both)
		f.want(200, "", "/v1/auth/open/key=value:ann", "")
		f.want(200, `"shadowed":true`, "/v1/wait", waitOf("trial"))
		f.want(200, failedOpen, "/v1/reserve", `{"budget": "open", "key": "a", "local": true, "id": "x"}`)
		f.want(200, "", "/v1/settle", `{"id": "local:x", "used": 1}`)
		if took := time.Since(began); took != 0 {
			t.Errorf("a known outage took %s", took)
		}
		f.want(200, failedOpen, "/v1/wait", waitOf("open"))
		if took := time.Since(began) + remoteStartTimeout; took < client.DefaultMaxInterruption {
			t.Errorf("a waiting request failed open after %s", took)
		}
		write(t, f.path(), budgetsOf("closed=4 degraded: open"))
		sleep(reloadTime)
		f.want(200, failedOpen, "/v1/check", checkOf("closed", "ann"))
	})
}

func TestUnverifiedCallersSpendNothingInTheCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.startInOutage()
		var slot struct{ ID string }
		_, text := f.send("/v1/acquire", `{"budget": "jobs", "ttl_ms": 60000}`, asWeb...)
		must(t, json.Unmarshal([]byte(text), &slot))
		handle := fmt.Sprintf(`{"id": %q}`, slot.ID)
		f.want(200, "", "/v1/renew", handle, asWeb...)
		f.want(200, failedOpen, "/v1/check", checkOf("open", "ann"))
		f.want(200, failedOpen, "/v1/reserve",
			`{"budget": "open", "key": "a", "local": true, "id": "x"}`, asWeb...)
		// Another caller cannot settle it, and only the cluster knows whether it has such an ID.
		f.want(503, "", "/v1/settle", `{"id": "local:x", "used": 1}`)
		var waits sync.WaitGroup
		waits.Go(func() { f.want(401, "", "/v1/wait", waitOf("closed")) })
		waits.Go(func() { f.want(200, "", "/v1/wait", waitOf("closed"), asWeb...) })
		sleep(10 * time.Second)
		f.cluster.Start()
		waits.Wait()
		sleep(10 * time.Second)
		f.want(401, "", "/v1/check", checkOf("open", "ann"))
		f.want(200, `"remaining":3`, "/v1/check", checkOf("open", "ann"), asWeb...)
		f.want(200, `"remaining":2`, "/v1/check", checkOf("closed", "ann"), asWeb...)
		f.want(200, "", "/v1/renew", handle, asWeb...)
		f.want(200, failedOpen, "/v1/reserve", // a retry
			`{"budget": "open", "key": "a", "local": true, "id": "x"}`, asWeb...)
		for range 2 { // the owner's name was not known when it reserved
			f.want(200, "", "/v1/settle", `{"id": "local:x", "used": 1}`, asWeb...)
		}

		f.cluster.Stop() // the agent now knows that callers need permission
		sleep(5 * time.Second)
		f.want(401, "", "/v1/check", checkOf("open", "ann"))
		f.want(503, "", "/v1/check", checkOf("open", "ann"), "Authorization", "Bearer other")
	})
}

func TestColdStartWithRequiredTokensAdmitsNobody(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.config.Admission.RequireToken = true
		f.startInOutage()
		f.want(401, "", "/v1/check", checkOf("open", "ann"))
		f.want(503, "cannot authorize", "/v1/check", checkOf("open", "ann"), asWeb...)
		f.cluster.Start()
		sleep(10 * time.Second)
		f.want(200, `"remaining":3`, "/v1/check", checkOf("open", "ann"), asWeb...)
	})
}

func TestUnverifiedCallersCanOnlyDecide(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.startInOutage()
		for path, body := range map[string]string{
			"/v1/reset":     checkOf("open", "ann"),
			"/v1/status":    checkOf("open", "ann"),
			"/v1/refund":    checkOf("open", "ann"),
			"/v1/reset-all": `{"budget": "open"}`,
			"/v1/declare": `{"budget": {"name": "open", ` +
				`"limits": [{"metric": "requests", "amount": 9, "per": "1m"}]}}`,
		} {
			f.want(503, "unavailable", path, body)
		}
	})
}

// Envoy admits a request after an error, so a block must not depend on the cluster.
func TestColdStartWithCredentialsKeepsEnvoyBlocks(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.config.EnvoyDir = t.TempDir()
		write(t, f.config.EnvoyDir+"/edge.yaml", "domain: edge\ndescriptors:\n"+
			"- {key: user, rate_limit: {unit: minute, requests_per_unit: 0}}\n")
		f.startInOutage()
		f.want(429, "OVER_LIMIT", "/json",
			`{"domain": "edge", "descriptors": [{"entries": [{"key": "user", "value": "ann"}]}]}`)
	})
}
