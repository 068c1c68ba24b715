//go:build linux

package process

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/leased-io/leased/internal/certs"
)

// TestChangeAuthority: whoever has read the files of a step trusts whoever has read them, and
// whoever is a step behind. In the end nobody trusts the first CA any more.
func TestChangeAuthority(t *testing.T) {
	c := credentials{scratch: t.TempDir()}
	node, caller := filepath.Join(c.scratch, "node"), filepath.Join(c.scratch, "caller")
	for dir, member := range map[string]bool{node: true, caller: false} {
		if err := c.equip(dir, filepath.Base(dir), member); err != nil {
			t.Fatal(err)
		}
	}
	first := readPair(t, node, caller)
	before, steps := first, 0
	err := c.changeAuthority(func() error {
		steps++
		after := readPair(t, node, caller)
		for _, trusts := range []bool{before.trusts(after), after.trusts(before), after.trusts(after)} {
			if !trusts {
				t.Errorf("step %d: somebody is not trusted", steps)
			}
		}
		before = after
		return nil
	})
	if err != nil || steps != 3 || before.trusts(first) || len(c.holders) != 2 {
		t.Errorf("%d steps, %v; the first CA is trusted: %t", steps, err, before.trusts(first))
	}
}

// pair is what a node and a caller have read.
type pair struct {
	leaves []*x509.Certificate
	roots  []*x509.CertPool
}

func readPair(t *testing.T, dirs ...string) (p pair) {
	t.Helper()
	for _, dir := range dirs {
		own, err := tls.LoadX509KeyPair(filepath.Join(dir, certs.CertFile),
			filepath.Join(dir, certs.KeyFile))
		if err != nil {
			t.Fatal(err)
		}
		trusted, err := os.ReadFile(filepath.Join(dir, certs.CAFile))
		roots := x509.NewCertPool()
		if err != nil || !roots.AppendCertsFromPEM(trusted) {
			t.Fatalf("%s has no CA: %v", dir, err)
		}
		p.leaves, p.roots = append(p.leaves, own.Leaf), append(p.roots, roots)
	}
	return p
}

// trusts reports whether all of p take all of other's certificates.
func (p pair) trusts(other pair) bool {
	for _, roots := range p.roots {
		for _, leaf := range other.leaves {
			_, err := leaf.Verify(x509.VerifyOptions{Roots: roots,
				KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
			if err != nil {
				return false
			}
		}
	}
	return true
}
