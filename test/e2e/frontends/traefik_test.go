//go:build integration && sdkclients && nightly

package frontends

import (
	"net/http"
	"os"
	"testing"
)

// probeRouter responds with status 418, without a call of the agent that would be charged.
const probeRouter = "    probe: {rule: 'Path(`/probe`)', priority: 1000, service: noop@internal}\n"

// traefik returns the example for Traefik, with further flags.
//
// The example must not be named traefik.yaml. Traefik loads a file of that name in its working
// directory or in XDG_CONFIG_HOME as its static configuration, and then ignores its flags.
func traefik(flags ...string) proxy {
	return proxy{
		file: "traefik-dynamic.yaml",
		command: func(t *testing.T, dir, config, address string) []string {
			example, err := os.ReadFile(config)
			if err != nil {
				t.Fatal(err)
			}
			config = writeFile(t, dir, "with-probe.yaml",
				replace(t, string(example), "  routers:\n", "  routers:\n"+probeRouter))
			return append([]string{"traefik", "--entrypoints.web.address=" + address,
				"--providers.file.filename=" + config, "--global.checknewversion=false"}, flags...)
		},
		// Traefik responds with 404 until it has loaded its routes.
		ready: func(address string) bool {
			return get("http://"+address+"/probe").StatusCode == http.StatusTeapot
		},
		loadBalancer: []string{"optional=true", "optional=true/hops=2"},
		hops:         2,
	}
}

// TestTraefik is TestJourney for Traefik, which must be on the PATH. Debian has no package of it.
func TestTraefik(t *testing.T) {
	trusting := traefik("--entrypoints.web.forwardedheaders.trustedips=127.0.0.1/32")
	runParallel(t, map[string]func(*testing.T){
		"rollout":        rollout(trusting.behindLoadBalancer),
		"load balancer":  trusting.testLoadBalancer,
		"direct clients": traefik().testDirectClients,
	})
}
