// Package certstest makes certificates for tests.
package certstest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/certs"
)

// Member returns a directory with the certificate of a cluster's member and that of its CA, which
// each call makes anew. Hosts are names and addresses of the member.
func Member(tb testing.TB, hosts ...string) (dir string) {
	tb.Helper()
	dir = filepath.Join(tb.TempDir(), "n1")
	authority, err := certs.NewAuthority(time.Hour)
	if err == nil {
		err = authority.Issue(dir, certs.Subject{
			Name: "n1", Cluster: certs.ClusterName("test"), Hosts: hosts, Valid: time.Hour})
	}
	if err != nil {
		tb.Fatal(err)
	}
	return dir
}
