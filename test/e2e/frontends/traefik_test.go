//go:build integration && sdkclients && nightly

package frontends

import (
	"net/http"
	"testing"
)

// traefik returns the example for Traefik, with further flags.
//
// The example must not be named traefik.yaml. Traefik loads a file of that name in its working
// directory or in XDG_CONFIG_HOME as its static configuration, and then ignores its flags.
func traefik(flags ...string) proxy {
	return proxy{
		file: "traefik-dynamic.yaml",
		command: func(_ *testing.T, _, config, address string) []string {
			return append([]string{"traefik", "--entrypoints.web.address=" + address,
				"--providers.file.filename=" + config, "--global.checknewversion=false"}, flags...)
		},
		// Traefik responds with 404 until it has loaded its routes. The agent rejects this spelling
		// of the header, and charges nothing.
		ready: func(address string) bool {
			return get("http://"+address, "X_Api_Key", "a").StatusCode == http.StatusBadRequest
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
