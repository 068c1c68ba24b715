//go:build integration && nightly

package frontends

import "testing"

// TestTraefik needs traefik on the PATH. Debian has no package of it.
func TestTraefik(t *testing.T) {
	testProxy(t, "traefik.yaml", func(_ *testing.T, _, config, address string) []string {
		return []string{"traefik", "--entrypoints.web.address=" + address,
			"--providers.file.filename=" + config, "--global.checknewversion=false"}
	})
}
