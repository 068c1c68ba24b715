package certs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestIntermediateAuthority: certificates of an intermediate CA lacked its certificate, so peers
// that trust the root rejected them, and they could outlive the root.
func TestIntermediateAuthority(t *testing.T) {
	root := certify(nil, caTemplate("root"), year/2, nil)
	for name, form := range keyForms() {
		middle := certify(root, caTemplate("middle"), 2*year, form.key)
		a, err := OpenAuthority(directory(t,
			map[string][]byte{CAFile: bundle(root, middle), CAKeyFile: form.pem}))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		dir := issue(t, a, member("n1"))
		if err := write(filepath.Join(dir, CAFile), bundle(root), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := open(t, dir, true, discard).now().own.Leaf.NotAfter; !got.Equal(root.NotAfter) {
			t.Errorf("%s: expires at %s, want %s", name, got, root.NotAfter)
		}
	}
}

// TestConstrainedAuthority: certificates that the CA's name constraints exclude were issued, and
// failed only in the handshake.
func TestConstrainedAuthority(t *testing.T) {
	template := caTemplate("root")
	template.PermittedDNSDomains = []string{"prod"}
	root := certify(nil, template, 2*year, nil)
	a := must(OpenAuthority(directory(t,
		map[string][]byte{CAFile: bundle(root), CAKeyFile: root.keyPEM()})))
	open(t, issue(t, a, member("n1")), true, discard)
	dir := filepath.Join(t.TempDir(), "s1")
	err := a.Issue(dir, Subject{Name: "s1", Cluster: ClusterName("staging"), Valid: year})
	if _, written := os.Stat(dir); !errors.Is(err, ErrNameConstraint) || written == nil {
		t.Errorf("got %v and directory %v, want ErrNameConstraint and none", err, written)
	}
}

// TestIncompleteAuthority: a CA that lacked one file counted as absent, and was overwritten.
func TestIncompleteAuthority(t *testing.T) {
	root := certify(nil, caTemplate("root"), year, nil)
	for name, data := range map[string][]byte{CAFile: bundle(root), CAKeyFile: root.keyPEM()} {
		_, err := OpenAuthority(directory(t, map[string][]byte{name: data}))
		if err == nil || errors.Is(err, ErrNoAuthority) {
			t.Errorf("only %s: got %v", name, err)
		}
	}
}
