package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// wantOut fails the test unless a command was done and printed what pattern describes.
func wantOut(t *testing.T, r result, pattern string) {
	t.Helper()
	if r.code != exitOK || r.err != "" || !regexp.MustCompile("(?s)^"+pattern+"$").MatchString(r.out) {
		t.Errorf("got %+v, want %s", r, pattern)
	}
}

// TestBackupAndRestoreByHand: the commands as an operator uses them, and what they refuse.
func TestBackupAndRestoreByHand(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.json")
	old := serveOne(t, filepath.Join(dir, "old"))
	t.Setenv(endpointsEnv, old.api)
	wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
	id := `[0-9a-f]{12}`
	wantOut(t, leased(t, "", "cluster", "backup", file),
		`backup `+regexp.QuoteMeta(file)+`: 2 budgets as of cluster time \S+, id `+id+`\n`)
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
	old.end(t)
	for _, left := range []string{"part", "tmp"} { // what a crash in the middle would leave
		if found, err := filepath.Glob(filepath.Join(dir, ".*"+left+"*")); len(found) > 0 || err != nil {
			t.Errorf("left behind: %v, %v", found, err)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 2 {
		t.Errorf("got %v, %v; want the directory of the node and one file", entries, err)
	}

	fresh := serveOne(t, filepath.Join(dir, "new"))
	t.Setenv(endpointsEnv, fresh.api)
	wantOut(t, leased(t, "", "cluster", "restore", file), `budget llm: restored\n`+
		`budget tenants: restored\nbackup `+id+` is restored: 2 budgets\nBackups do not contain limit `+
		`overrides or blocks.*\n\nLeases from the old cluster.*\n\nKIND +PER +LIMITS +GRANT `+
		`WITHIN\nwindow +1m +3 +1m\S+s\n`)
	wantOut(t, leased(t, "", "budget", "delete", "tenants"), ".*")
	wantOut(t, leased(t, "budgets:\n- name: llm\n  limits:\n  - {metric: x, amount: 5, per: 1h}\n",
		"budget", "apply", "-f", "-"), ".*changed\n.*")
	wantOut(t, leased(t, "", "cluster", "restore", file),
		`budget llm: changed since the first restore, left unchanged\nbudget tenants: `+
			`restored\nbackup `+id+` was restored here before: 2 budgets, 1 of them restored now\n.*`)
	wantOut(t, leased(t, piped.out, "cluster", "restore", "-"), `budget llm: changed .*`+
		`backup `+id+` was restored here before: 2 budgets, 0 of them restored now\n`)
	next := leased(t, "", "cluster", "backup", "-")
	wantOut(t, next, `.*"lease": 17592186044416,.*`)
	wantError(t, leased(t, next.out, "cluster", "restore", "-"), exitUsage,
		`nothing was restored: restore backup .*: this cluster was restored from another backup, `+
			id+`; restore requires .*`)
	fresh.end(t)
}

// TestBackupOfStopped: when a majority was lost for good, nobody could get a backup out of the node
// that was left. What its directory has is what the leader would have said.
func TestBackupOfStopped(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "node")
	s := serveOne(t, data)
	t.Setenv(endpointsEnv, s.api)
	wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
	wantOut(t, leased(t, "", "budget", "delete", "tenants"), ".*")
	wantError(t, leased(t, "", "cluster", "backup", "-", "--data-dir", data), exitUsage,
		"nothing was backed up: .* is in use by another process: stop the node first")
	var running result
	for running.code == exitOK && !strings.Contains(running.out, "cluster_id") { // comes by itself
		running = leased(t, "", "cluster", "backup", "-")
	}
	s.end(t)
	if stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", data); stopped != running ||
		stopped.code != exitOK {
		t.Errorf("got %+v, want %+v", stopped, running)
	}
	file := filepath.Join(dir, "cluster.json")
	wantOut(t, leased(t, "", "cluster", "backup", file, "--data-dir", data),
		`backup .*: 1 budget as of .*\nThe backup has this node's state up to log entry \d+\..*`)
	wantError(t, leased(t, "", "cluster", "backup", "-", "--data-dir", dir), exitUsage,
		"nothing was backed up: .*no such file or directory")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
		t.Errorf("got %v, %v: want the node's directory and the backup", left, err)
	}
}

// TestBadBackups: a file that is not as it was written is refused without asking anyone.
func TestBadBackups(t *testing.T) {
	t.Setenv(endpointsEnv, closedPort(t))
	refused := `-: nothing was restored: `
	for want, file := range map[string]string{
		refused + `not a backup: missing form "leased backup"`: "budgets: []\n",
		refused + "not a backup, or corrupted: .*":             `{"form":"leased backup"`,
		refused + `version: is "7", supported versions are 1 and 2`: `{"version":7,` +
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
	wantError(t, leased(t, "", "cluster", "backup", "-", "--timeout", "100ms"), exitUnavailable,
		`no response from .*`)
}

// TestWriteWhole: what cannot be written leaves what was there.
func TestWriteWhole(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "b")
	read := func() string {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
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
