package certs

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
)

// TestStatusExpiry: an expiring intermediate went unreported, and an unused old CA in ca.crt was
// reported as an outage.
func TestStatusExpiry(t *testing.T) {
	root := certify(nil, caTemplate("root"), 5*year, nil)
	renewed := certify(nil, caTemplate("root"), 9*year, root.key)
	old := certify(nil, caTemplate("old"), -year/2, nil)
	middle := certify(root, caTemplate("middle"), 2*year, nil)
	node := leafTemplate("n1", ClusterName("prod"))
	short, long := certify(middle, node, year, nil), certify(middle, node, 3*year, nil)
	outlasting := certify(root, node, 20*year, nil)
	other := certify(nil, caTemplate("servers"), 7*year, nil)
	for _, tc := range []struct {
		name, dir string
		member    bool
		want      *testCert
		file      string
	}{
		{"leaf", tlsDir(t, bundle(old, root), short, middle), true, short, CertFile},
		{"intermediate", tlsDir(t, bundle(root), long, middle), true, middle, CertFile},
		{"root", tlsDir(t, bundle(old, root), outlasting), true, root, CAFile},
		{"renewed root", tlsDir(t, bundle(root, renewed), outlasting), true, renewed, CAFile},
		{"unused CA in tls.crt", tlsDir(t, bundle(root), short, middle, old), true, short, CertFile},
		{"only CAs", tlsDir(t, bundle(old, root)), false, root, CAFile},
		{"client of another CA", tlsDir(t, bundle(other), long, middle), false, middle, CertFile},
	} {
		s := open(t, tc.dir, tc.member, nil)
		got := s.Status()
		if !got.Expires.Equal(tc.want.NotAfter) || got.Subject != tc.want.Subject.String() ||
			got.File != filepath.Join(tc.dir, tc.file) || s.Warning() != "" {
			t.Errorf("%s: got %+v and warning %q, want %s in %s",
				tc.name, got, s.Warning(), tc.want.Subject, tc.file)
		}
	}
}

// TestStatusReloadError: a rejected renewal showed in the log only.
func TestStatusReloadError(t *testing.T) {
	ours := authority(t)
	dir, renewed := issue(t, ours, member("n1")), issue(t, ours, member("n1"))
	s := open(t, dir, true, slog.New(slog.DiscardHandler))
	copyFile(t, KeyFile, renewed, dir)
	s.Look(false)
	if err := s.Status().ReloadError; err != nil {
		t.Errorf("half-written files: got %v, want nil", err)
	}
	s.Look(false)
	if err := s.Status().ReloadError; err == nil || !strings.Contains(err.Error(), "does not match") {
		t.Errorf("a wrong key: got %v", err)
	}
	copyFile(t, CertFile, renewed, dir)
	s.Look(false)
	if err := s.Status().ReloadError; err != nil {
		t.Errorf("after a good reload: got %v, want nil", err)
	}
}

func TestTrustingACAIsNoCertificate(t *testing.T) {
	root := certify(nil, caTemplate("root"), year, nil)
	leaf := certify(root, leafTemplate("web"), year, nil)
	for store, want := range map[*Store]bool{nil: false, System(): false,
		open(t, tlsDir(t, bundle(root)), false, nil):       false,
		open(t, tlsDir(t, bundle(root), leaf), false, nil): true} {
		if got := ForClient(store).HasCertificate(); got != want {
			t.Errorf("got %t, want %t", got, want)
		}
	}
}
