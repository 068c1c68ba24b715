package certs

import (
	"context"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// copyFile copies a file of one directory to another one.
func copyFile(t *testing.T, name, from, to string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		t.Fatal(err)
	}
	if err := write(filepath.Join(to, name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestWrongFiles: a node does not start with files that others would refuse, and says which one is
// wrong, and why.
func TestWrongFiles(t *testing.T) {
	ours, theirs := authority(t), authority(t)
	other := issue(t, theirs, member("n2"))
	for _, tc := range []struct {
		name  string
		spoil func(dir string)
		want  string
	}{
		{"no CA", func(dir string) { _ = os.Remove(filepath.Join(dir, CAFile)) },
			"ca.crt: is missing or empty"},
		{"an empty key", func(dir string) { _ = os.Truncate(filepath.Join(dir, KeyFile), 0) },
			"tls.key: is missing or empty"},
		{"another key", func(dir string) { copyFile(t, KeyFile, other, dir) },
			"tls.crt with tls.key: tls: private key does not match public key"},
		{"another CA", func(dir string) { copyFile(t, CAFile, other, dir) },
			"which ca.crt does not have"},
		{"no PEM", func(dir string) { _ = os.WriteFile(filepath.Join(dir, CAFile), []byte{0x30}, 0o600) },
			"ca.crt: has no certificate in PEM form"},
		{"a key among the CAs", func(dir string) { copyFile(t, KeyFile, dir, dir+"/..") }, ""},
		{"a passphrase", func(dir string) {
			key := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}})
			_ = os.WriteFile(filepath.Join(dir, KeyFile), key, 0o600)
		}, "tls.key: has a passphrase"},
		{"its own certificate for a CA", func(dir string) {
			data, _ := os.ReadFile(filepath.Join(dir, CertFile))
			_ = os.WriteFile(filepath.Join(dir, CAFile), data, 0o600)
		}, "is not a CA"},
		{"a client's", func(dir string) {
			if err := ours.Issue(dir, Subject{Name: "client", Valid: year}); err != nil {
				t.Fatal(err)
			}
		}, "tls.crt: is not for servers"},
		{"an expired one", func(dir string) {
			to := member("n1")
			to.Valid = -time.Minute
			if err := ours.Issue(dir, to); err != nil {
				t.Fatal(err)
			}
		}, "tls.crt: expired at "},
	} {
		dir := issue(t, ours, member("n1"))
		tc.spoil(dir)
		_, err := Open(dir, true, nil)
		if tc.want == "" && err != nil || tc.want != "" &&
			(err == nil || !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %s", tc.name, err, tc.want)
		}
	}
	if _, err := Open(filepath.Join(other, CertFile), true, nil); err == nil ||
		!strings.Contains(err.Error(), "is not a directory") {
		t.Errorf("a file for a directory: got %v", err)
	}
}

// TestReload: new files are taken over by themselves. Half-written ones are no fault, and wrong
// ones are one that the log tells once; the earlier ones stay in force.
func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logged
		ours, theirs := authority(t), authority(t)
		dir := issue(t, ours, member("n1"))
		s := open(t, dir, true, log.to())
		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go s.Run(ctx)
		pass := func(d time.Duration) string {
			time.Sleep(d) //nolint:forbidigo // in a bubble
			synctest.Wait()
			defer func() { log.mu.Lock(); log.text.Reset(); log.mu.Unlock() }()
			return log.String()
		}
		serial := func() string { return s.now().own.Leaf.SerialNumber.String() }
		first := serial()
		pass(0)

		renewed := issue(t, ours, member("n1"))
		copyFile(t, CertFile, renewed, dir)
		if said := pass(lookEvery); said != "" || serial() != first {
			t.Errorf("a half-written pair: logged %q", said)
		}
		copyFile(t, KeyFile, renewed, dir)
		said := pass(lookEvery)
		if !strings.Contains(said, "reloaded") || serial() == first {
			t.Errorf("a new pair: logged %q", said)
		}

		second := serial()
		foreign := issue(t, theirs, member("n1"))
		copyFile(t, CertFile, foreign, dir)
		copyFile(t, KeyFile, foreign, dir)
		said = pass(10 * lookEvery)
		if strings.Count(said, "\n") != 1 || !strings.Contains(said, "tls.crt") ||
			!strings.Contains(said, "which ca.crt does not have") || serial() != second {
			t.Errorf("a pair of another CA: logged %q", said)
		}
		s.Look(true) // it was said already
		trust(t, dir, theirs, ours)
		if said := pass(lookEvery); !strings.Contains(said, "reloaded") || serial() == second {
			t.Errorf("with its CA: logged %q", said)
		}
		copyFile(t, KeyFile, renewed, dir)
		s.Look(true)
		if said := pass(0); !strings.Contains(said, "does not match") {
			t.Errorf("asked for a look: logged %q", said)
		}
	})
}

// TestExpiry: a certificate that ends soon is warned of once a day, and one that is renewed each
// day is not warned of all the time.
func TestExpiry(t *testing.T) {
	for _, valid := range []time.Duration{year, 24 * time.Hour} {
		var log logged
		to := member("n1")
		to.Valid = valid
		s := open(t, issue(t, authority(t), to), true, log.to())
		soon := min(warnAhead, valid/5)
		ends := time.Now().Add(valid)
		if warning := s.warningAt(ends.Add(-2 * soon)); warning != "" {
			t.Errorf("valid for %s: warned too early: %s", valid, warning)
		}
		for at := ends.Add(-soon); at.Before(ends); at = at.Add(time.Hour) {
			s.warn(at)
		}
		want := max(1, int(soon/warnEvery))
		if n := strings.Count(log.String(), "expires at"); n != want {
			t.Errorf("valid for %s: %d warnings, want %d", valid, n, want)
		}
		if warning := s.warningAt(ends.Add(time.Minute)); !strings.Contains(warning, "has expired") {
			t.Errorf("valid for %s: after its end: %q", valid, warning)
		}
	}
}
