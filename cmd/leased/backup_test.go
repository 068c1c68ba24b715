package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestBackupAndRestoreByHand: the commands as an operator uses them, and what they refuse.
func TestBackupAndRestoreByHand(t *testing.T) { inCluster(t, testBackupAndRestoreByHand) }

func testBackupAndRestoreByHand(t *testing.T, c *testcluster.Cluster) {
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.json")
	wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
	id := `[0-9a-f]{12}`
	wantOut(t, leased(t, "", "cluster", "backup", file),
		`backup `+regexp.QuoteMeta(file)+`: 2 budgets, \d+ audit records as of cluster time \S+, `+
			`id `+id+`\n`)
	wantError(t, leased(t, "", "cluster", "backup", file), exitUsage,
		regexp.QuoteMeta(file)+` already exists: use --force to overwrite it`)
	wantOut(t, leased(t, "", "cluster", "backup", "--force", file), `backup .*\n`)
	wantError(t, leased(t, "", "cluster", "backup", filepath.Join(dir, "none", "x")), exitFailed,
		`write backup: .*no such file or directory`)
	piped := leased(t, "", "cluster", "backup", "-")
	wantOut(t, piped, `\{\n  "form": "leased backup",.*\}\n`)
	wantError(t, leased(t, "", "cluster", "restore", file), exitUsage,
		`nothing was restored: restore backup `+id+`: this cluster has had budgets of its own; `+
			`restore requires a newly bootstrapped cluster with empty data directories`)
	c.Stop("n1")
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("got %v, %v; want the backup and no temporary file", entries, err)
	}

	startCluster(t, testcluster.Config{})
	wantOut(t, leased(t, "", "cluster", "restore", file), `budget llm: restored\n`+
		`budget tenants: restored\nbackup `+id+` is restored: 2 budgets, \d+ audit records\n`+
		`The backup is \S+ old.*\n\nLeases from the old cluster.*\n\nKIND +PER +LIMITS +GRANT `+
		`WITHIN\nwindow +1m +3 +(1m\S+s|2m0s)\n`) // 2m0s in a cluster that is under 0.5 ms old
	wantOut(t, leased(t, "", "budget", "delete", "tenants"), ".*")
	wantOut(t, leased(t, "budgets:\n- name: llm\n  limits:\n  - {metric: x, amount: 5, per: 1h}\n",
		"budget", "apply", "-f", "-"), ".*changed\n.*")
	wantOut(t, leased(t, "", "cluster", "restore", file),
		`budget llm: changed since the first restore, left unchanged\nbudget tenants: `+
			`restored\nbackup `+id+` was restored here before: 2 budgets, 1 of them restored now\n.*`)
	wantOut(t, leased(t, string(readAll(t, file)), "cluster", "restore", "-"),
		`budget llm: changed .*backup `+id+` was restored here before: 2 budgets, 0 of them `+
			`restored now\n`)
	next := leased(t, "", "cluster", "backup", "-")
	wantOut(t, next, `.*"lease": 17592186044416,.*`)
	wantError(t, leased(t, next.out, "cluster", "restore", "-"), exitUsage,
		`nothing was restored: restore backup .*: this cluster was restored from another backup, `+
			id+`; restore requires .*`)
}

// TestBadBackups: a file that is not as it was written is refused without asking anyone.
func TestBadBackups(t *testing.T) {
	offline(t)
	refused := `-: nothing was restored: `
	for want, file := range map[string]string{
		refused + `not a backup: missing form "leased backup"`: "budgets: []\n",
		refused + "not a backup, or corrupted: .*":             `{"form":"leased backup"`,
		refused + `version: is "7", supported versions are 1 to 4`: `{"version":7,` +
			`"form":"leased backup"}`,
		refused + `unknown field "x"`: `{"form":"leased backup","version":1,"x":1}`,
		refused + `checksum: is "", but the content has checksum \S+: the file was modified or ` +
			"corrupted": `{"form":"leased backup","version":1}`,
	} {
		wantError(t, leased(t, file, "cluster", "restore", "-"), exitUsage, want)
	}
	wantError(t, leased(t, "", "cluster", "restore", "testdata/none.json"), exitUsage,
		`read backup: open testdata/none.json: no such file or directory`)
	wantError(t, leased(t, "", "cluster", "restore"), exitUsage,
		`FILE is missing; see 'leased cluster restore --help'`)
}

// TestWriteWhole: what cannot be written leaves what was there.
func TestWriteWhole(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "b")
	read := func() string { return string(readAll(t, file)) }
	if err := writeWhole(file, []byte("one"), false); err != nil || read() != "one" {
		t.Fatalf("got %v", err)
	}
	err := writeWhole(file, []byte("two"), false)
	if codeOf(err) != exitUsage || read() != "one" ||
		!strings.Contains(err.Error(), "already exists") {
		t.Errorf("got %v, and the file has %s", err, read())
	}
	if err := writeWhole(file, []byte("three"), true); err != nil || read() != "three" {
		t.Errorf("got %v", err)
	}
	if err := os.Mkdir(filepath.Join(dir, "d"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := writeWhole(filepath.Join(dir, "d"), nil, true); codeOf(err) != exitFailed {
		t.Errorf("over a directory: got %v", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 2 {
		t.Errorf("got %v, %v; want nothing but the two", entries, err)
	}
}
