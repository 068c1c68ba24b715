package main

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/internal/testcluster"
	"github.com/leased-io/leased/node"
)

func virtualKey(t *testing.T, line string) result {
	t.Helper()
	return leased(t, "", strings.Fields("gateway key "+line)...)
}

func TestVirtualKeyCommands(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		const token = `sk-leased-[a-z2-7]{52}\n`
		alice := virtualKey(t, "create alice --label team=a --label org=o --model gpt-*,o3 "+
			"--expires-in 1d --priority batch --allow-files")
		wantOut(t, alice, token)
		wantOut(t, virtualKey(t, "create =b c --label team=b --expires-in 2s -o csv"),
			"name,token\n'=b,"+token+"c,"+token)
		wantOut(t, virtualKey(t, "list --label team=a"),
			`NAME .*\nalice +org=o,team=a +gpt-\*,o3 +batch +true +false +2000-01-02T\S+ +false\n`)
		wantError(t, virtualKey(t, "create d alice"), exitConflict, `.*"alice".* in use`)
		wantError(t, virtualKey(t, "revoke alice d"), exitNotFound, `no virtual key is named "d".*`)
		sleep(2 * time.Second)
		wantOut(t, virtualKey(t, "revoke --expired --dry-run"), "would revoke =b\nwould revoke c\n")
		wantOut(t, virtualKey(t, "revoke --expired"), "revoked =b\nrevoked c\n")
		wantOut(t, leased(t, alice.out, "gateway", "key", "revoke", "--token-stdin"), "revoked alice\n")

		audit := leased(t, "", "audit", "--action", "virtualkey", "-o", "json").out
		hash, _ := access.HashToken(strings.TrimSpace(alice.out)).MarshalText()
		if strings.Count(audit, `"virtualkey.`) != 6 || strings.Contains(audit, "sk-leased") ||
			strings.Contains(audit, string(hash[:8])) {
			t.Errorf("got %s, want six records without secrets", audit)
		}
	})
}

func TestVirtualKeysInBulk(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		wantLines := func(line string, want int) {
			t.Helper()
			if r := virtualKey(t, line); r.code != exitOK || strings.Count(r.out, "\n") != want {
				t.Errorf("%s: got %d lines and %q, want %d", line, strings.Count(r.out, "\n"), r.err, want)
			}
		}
		wantLines("create s-600", 1)
		wantError(t, virtualKey(t, "create s --count 600"), exitConflict, `.*"s-600".* in use`)
		wantLines("revoke --prefix s-", 1) // the first batch was not created either
		// So many patterns make 500 keys larger than a request.
		models := strings.TrimSuffix(strings.Repeat(strings.Repeat("m", 200)+",", 5), ",")
		wantLines("create s --count 600 -o csv --model "+models, 601)
		wantLines("revoke --prefix s-", 600)
	})
}

func TestVirtualKeyUsageErrors(t *testing.T) {
	offline(t)
	for line, want := range map[string]string{
		"create a a":                 `.*"a".* twice.*`,
		"create a --label model=x":   `.*labels.*"model".*`,
		"create a --label Team=x":    `.*labels.*"Team".*`,
		"create a --model=":          `--model is empty.*`,
		"create a --model=x\x01":     `.*models.*`,
		"create a --expires-in 0s":   `--expires-in is 0s.*`,
		"create a --priority low":    `--priority is "low".*`,
		"create a --count 0":         `--count is 0.*`,
		"create a b --count 2":       `--count needs exactly one NAME`,
		"revoke":                     `select keys in exactly one way.*`,
		"revoke a --expired":         `select keys in exactly one way.*`,
		"revoke --expired --prefix=": `--prefix is empty.*`,
		"revoke sk-leased-secret":    `NAME is a token: [^-]*--token-stdin`,
	} {
		wantError(t, virtualKey(t, line), exitUsage, want)
	}
}

func TestVirtualKeysAreRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "backup.json")
		old := startCluster(t, testcluster.Config{})
		wantOut(t, virtualKey(t, "create a b c --label team=x --model o3 --expires-in 1d"), ".*")
		want := virtualKey(t, "list --prefix a -o json").out
		wantOut(t, leased(t, "", "cluster", "backup", file), ".*3 virtual keys.*")
		old.Close()

		startCluster(t, testcluster.Config{})
		wantOut(t, virtualKey(t, "create b"), ".*")
		wantOut(t, leased(t, "", "cluster", "restore", file),
			`.*not restored: virtual key "b".*old\..*virtual keys that were revoked.*`)
		if got := virtualKey(t, "list --prefix a -o json").out; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		wantOut(t, virtualKey(t, "revoke c"), "revoked c\n")
		wantOut(t, leased(t, "", "cluster", "restore", file), ".*")
		wantError(t, virtualKey(t, "revoke c"), exitNotFound, ".*")
	})
}

func TestVirtualKeysNeedVersion7(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		startCluster(t, testcluster.Config{Configure: func(c *node.Config) { c.HoldUpgrade = true }})
		for _, line := range []string{"create a", "list", "revoke a"} {
			wantError(t, virtualKey(t, line), exitRefused, ".*virtual keys: needs version 7.*")
		}
	})
}
