package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
)

// keyForms returns a key of each type in each of its encodings.
func keyForms() map[string]struct {
	key crypto.Signer
	pem []byte
} {
	ec := must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	rs := must(rsa.GenerateKey(rand.Reader, 2048))
	ed := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	pkcs8 := func(key any) []byte {
		return encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))
	}
	return map[string]struct {
		key crypto.Signer
		pem []byte
	}{
		"ECDSA in PKCS#8": {ec, pkcs8(ec)}, "RSA in PKCS#8": {rs, pkcs8(rs)}, "Ed25519": {ed, pkcs8(ed)},
		"PKCS#1": {rs, encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rs))},
		"SEC 1": {ec, append(encode("EC PARAMETERS", []byte{6}),
			encode("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(ec)))...)},
	}
}

func replacing(old, with string) func([]byte) []byte {
	return func(text []byte) []byte { return bytes.ReplaceAll(text, []byte(old), []byte(with)) }
}

// TestDeliveredFiles: a byte order mark or a missing newline hid certificates, and the leaf had to
// come first.
func TestDeliveredFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := certify(nil, caTemplate("root"), year, nil)
		unused := certify(nil, caTemplate("x"), year, nil)
		middle := certify(root, caTemplate("middle"), year, nil)
		node := leafTemplate("n1", ClusterName("prod"))
		leaf := certify(middle, node, year, nil)
		peer := NewGate(open(t, tlsDir(t, bundle(root), leaf, middle), true, discard), false, discard)
		works := func(name string, ca, cert, key []byte) {
			dir := directory(t, map[string][]byte{CAFile: ca, CertFile: cert, KeyFile: key})
			if s, err := Open(dir, true, discard); err != nil {
				t.Errorf("%s: %v", name, err)
			} else if got := callAPI(t, peer, ForClient(s)); got != accepted {
				t.Errorf("%s: %s", name, got)
			}
		}
		for name, form := range keyForms() {
			works(name, bundle(root), bundle(certify(middle, node, year, form.key), middle), form.pem)
		}
		for name, change := range map[string]func([]byte) []byte{
			"CRLF":            replacing("\n", "\r\n"),
			"byte order mark": func(text []byte) []byte { return append([]byte("\ufeff"), text...) },
			"joined marks":    replacing("-----BEGIN", "\ufeff-----BEGIN"),
			"trailing blanks": replacing("\n", " \n"),
			"no final newline": func(text []byte) []byte {
				return bytes.TrimSpace(replacing("-\n-", "--")(text))
			},
			"UTF-16": func(text []byte) []byte {
				return slices.Concat([]byte("\xff\xfe"), replacing("", "\x00")(text)[1:])
			},
		} {
			works(name, change(bundle(root, unused)), change(bundle(leaf, middle)), change(leaf.keyPEM()))
		}
		works("with the root", bundle(root), bundle(leaf, middle, root), leaf.keyPEM())
		works("the root first", bundle(root), bundle(root, middle, leaf), leaf.keyPEM())
		works("the intermediate as CA", bundle(middle), bundle(leaf, middle), leaf.keyPEM())
		both := append(leaf.keyPEM(), bundle(leaf, middle)...)
		works("key and chain in one file", bundle(root), both, both)

		whole := bundle(unused, root)
		serversOnly := caTemplate("servers")
		serversOnly.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		restricted := certify(root, serversOnly, year, nil)
		for _, tc := range []struct {
			file string
			data []byte
			want string
		}{
			{CAFile, whole[:len(whole)-40], "ca.crt: has a PEM block that is truncated"},
			{CAFile, slices.Concat(bundle(unused), []byte("# "), bundle(root)), "ca.crt does not have"},
			{CAFile, base64.StdEncoding.AppendEncode(nil, whole), "decode base64"},
			{CertFile, []byte(strconv.Quote(string(bundle(leaf)))), "without indentation or quotes"},
			{CertFile, leaf.Raw, "tls.crt: has no certificate in PEM form"},
			{CertFile, leaf.keyPEM(), "tls.crt: has no certificate"},
			{CertFile, bundle(leaf), "was issued by CN=middle, which ca.crt does not have"},
			{CertFile, bundle(certify(restricted, node, year, leaf.key), restricted), "so do their CAs"},
			{KeyFile, bundle(leaf), "found a certificate rather than a key"},
			{KeyFile, encode("OPENSSH PRIVATE KEY", []byte{1}), "PKCS#8, PKCS#1 or SEC 1"},
			{CAFile, replacing("\n", "\n  ")(whole), "without indentation"},
			{CAFile, make([]byte, maxFile+1), "ca.crt: has more than 1048576 bytes"},
		} {
			files := map[string][]byte{
				CAFile: whole, CertFile: bundle(leaf, middle), KeyFile: leaf.keyPEM()}
			files[tc.file] = tc.data
			_, err := Open(directory(t, files), true, discard)
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %s", err, tc.want)
			}
		}
	})
}

// TestSecretVolume: Kubernetes updates read-only files by swapping the link ..data. A ca.crt that
// vanished made a client trust the system's CAs, and a node switched to another cluster's name.
func TestSecretVolume(t *testing.T) {
	ours, dir := authority(t), t.TempDir()
	mount := func(version string) {
		link := filepath.Join(dir, "..data")
		err := errors.Join(os.Symlink(version, link+"_tmp"), os.Rename(link+"_tmp", link),
			os.Chmod(filepath.Join(version, KeyFile), 0o440))
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{CAFile, CertFile, KeyFile} {
		if err := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	mount(issue(t, ours, member("first")))
	node, client := open(t, dir, true, discard), open(t, dir, false, discard)
	noCA := issue(t, ours, member("third"))
	if err := os.Truncate(filepath.Join(noCA, CAFile), 0); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		store            *Store
		version, problem string
	}{
		{node, issue(t, ours, member("second")), ""},
		{client, issue(t, ours, member("second")), ""},
		{client, noCA, "ca.crt: is missing or empty"},
		{node, issue(t, ours, Subject{Name: "s1", Cluster: ClusterName("staging")}), "another cluster"},
	} {
		mount(step.version)
		step.store.Look(true)
		err := step.store.Status().ReloadError
		if name := step.store.now().own.Leaf.Subject.CommonName; name != "second" ||
			(err == nil) != (step.problem == "") ||
			err != nil && !strings.Contains(err.Error(), step.problem) {
			t.Errorf("uses %s with error %v, want second and %q", name, err, step.problem)
		}
	}
}
