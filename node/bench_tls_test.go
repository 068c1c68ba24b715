package node

import (
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/test/certstest"
)

// BenchmarkTLS is what TLS adds to a grant, on the way from the client and between the nodes. Plain
// text is measured in the same run.
func BenchmarkTLS(b *testing.B) {
	dir := certstest.Member(b)
	store, err := certs.Open(dir, true, nil)
	if err != nil {
		b.Fatal(err)
	}
	for _, way := range []struct {
		name, dir string
		client    credentials.TransportCredentials
	}{
		{"plain", "", insecure.NewCredentials()},
		{"tls", dir, certs.ForClient(store)},
	} {
		b.Run(way.name, func(b *testing.B) {
			n := benchCluster(b, 3, func(c *Config) {
				c.TLSDir, c.TLSOptional = way.dir, way.dir != "" // sessions are opened in plain text
			})
			s := openSessions(b, n, 64)
			conns := dialNode(b, n, way.client)
			each(b, "grants", []int{1, 64}, func(b *testing.B, callers int) {
				bearLoad(b, callers, 1, "grants", func(i int) error {
					return s[i:i+1].acquire(b.Context(), conns[i%benchConns], false)
				})
			})
		})
	}
}
