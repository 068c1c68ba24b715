package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/testcluster"
)

// TestHelp compares help texts with the golden files in testdata/help, named after the commands.
func TestHelp(t *testing.T) {
	t.Setenv(endpointsEnv, "")
	files, err := filepath.Glob("testdata/help/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("got %q, %v", files, err)
	}
	for _, file := range files {
		command := strings.Split(strings.TrimSuffix(filepath.Base(file), ".txt"), "_")[1:]
		r := leased(t, "", append([]string{"help"}, command...)...)
		if *rewrite {
			writeFile(t, file, []byte(r.out))
		}
		if r != (result{out: string(readAll(t, file))}) {
			t.Errorf("%s differs; run the test with -rewrite and read the diff. got\n%+v", file, r)
		}
		if byFlag := leased(t, "", append(command, "--help")...); byFlag != r {
			t.Errorf("%q: --help prints %+v", command, byFlag)
		}
		for line := range strings.Lines(r.out) {
			if len(line) > 101 {
				t.Errorf("%s: %d columns: %s", file, len(line)-1, line)
			}
		}
	}
}

func TestExitTable(t *testing.T) {
	seen := map[exitCode]bool{}
	for _, row := range exitTable {
		if seen[row.code] {
			t.Errorf("code %d is there twice", row.code)
		}
		seen[row.code] = true
	}
	for err, want := range map[error]exitCode{
		nil:                       exitOK,
		client.ErrUnknownBudget:   exitNotFound,
		client.ErrInvalid:         exitUsage,
		client.ErrUnavailable:     exitUnavailable,
		context.Canceled:          exitFailed,
		failf(exitViolation, "x"): exitViolation,
	} {
		if got := codeOf(err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		} else if !seen[got] {
			t.Errorf("%v: code %d is not in the table", err, got)
		}
	}
}

func TestUsageErrors(t *testing.T) {
	offline(t)
	for _, tc := range []struct{ line, want string }{
		{"frobnicate", `unknown command "frobnicate" for "leased"; see 'leased --help'`},
		{"serve --frob", `unknown flag: --frob; see 'leased serve --help'`},
		{"serve now", `leased serve takes no arguments, but got "now": .*; see 'leased serve --help'`},
		{"budget", `budget needs a command: apply, diff, validate, export, patch, set-limit, ` +
			`list, get, delete; see 'leased budget --help'`},
		{"budget put", `budget has no command "put": available commands: apply, diff, ` +
			`validate, export, patch, set-limit, list, get, delete; see 'leased budget --help'`},
		{"budget get", `NAME is missing; see 'leased budget get --help'`},
		{"budget apply", `apply needs a budget file: -f FILE, or -f - for stdin`},
		{"trace", `trace needs a command: check; see 'leased trace --help'`},
		{"version --output yaml", `invalid argument "yaml" for "-o, --output" flag: want text or ` +
			`json; see 'leased version --help'`},
		{"status --timeout 0s", `--timeout is 0s: it must be positive`},
		{"status --endpoints nonsense", `--endpoints: .*nonsense.*`},
		{"serve --log-level loud", `--log-level is "loud": want debug, info, warn or error`},
		{"serve --log-format xml", `--log-format is "xml": want text or json`},
		{"serve --max-clock-drift -1", `--max-clock-drift: is "-1": must be 0..200000`},
		{"serve --listen here", `--listen: is "here": must be host:port`},
		{"serve --listen :7101", `--listen: is ":7101": has no host that others can reach: set ` +
			`--advertise-host`},
		{"bench --rate 0", `rate 0 is not allowed: want 1..1000000 per second`},
		{"bench --clients 3 --limiters 2",
			`clients 3 is not allowed: want at least 1, and no more than the number of limiters`},
		{"bench --endpoints nonsense", `--endpoints: .*nonsense.*`},
		{"demo --nodes 2", `2 nodes is not allowed: want 1, 3 or 5`},
		{"demo --nodes 1", `1 node with a kill is not allowed: .*--no-kill.*`},
		{"demo --limiters 0 --speedup 0", `0 limiters is not allowed: want 1..2000; ` +
			`a speed-up of 0 is not allowed: want more than 0`},
		{"demo --speedup 0.001", `a speed-up of 0.001 is not allowed: .*`},
		{"demo --speedup 1e9", `a speed-up of 1e\+09 is not allowed: .*`},
		{"demo --html testdata", `--html: .*`},
		{"demo --input testdata/missing.csv", `--input: open testdata/missing.csv: no such file ` +
			`or directory`},
	} {
		t.Run(tc.line, func(t *testing.T) {
			wantError(t, leased(t, "", strings.Fields(tc.line)...), exitUsage, tc.want)
		})
	}
}

func TestBadBudgets(t *testing.T) {
	offline(t)
	for name, tc := range map[string]struct{ file, want string }{
		"malformed": {"budgets: [", `nothing was applied: -:2:1: .*`},
		"limit -1": {"budgets:\n- name: a\n  limits:\n  - {metric: tokens, amount: -1, per: 1m}\n",
			`nothing was applied: -:4:30: budgets\[0\].limits\[0\].amount: -1 is not allowed: ` +
				`1..9007199254740992`},
		"two problems": {"budgets:\n- name: a\n  limits:\n  - {metric: t, amount: 1, per: 60}\n" +
			"- name: a\n  limits: []\n", `nothing was applied: -:4:.*; -:5:.*`},
		"nothing": {"", `nothing was applied: -: budgets: missing; want 1 or more budgets`},
	} {
		t.Run(name, func(t *testing.T) {
			wantError(t, leased(t, tc.file, "budget", "apply", "-f", "-"), exitUsage, tc.want)
		})
	}
	r := leased(t, "", "budget", "apply", "-f", "testdata/missing.yaml")
	wantError(t, r, exitUsage,
		`read budgets: open testdata/missing.yaml: no such file or directory`)
}

func TestUnreachable(t *testing.T) { inCluster(t, testUnreachable) }

func testUnreachable(t *testing.T, c *testcluster.Cluster) {
	c.Kill("n1")
	addr := c.Endpoint("n1")
	for _, line := range []string{
		"budget list", "budget get llm", "budget delete llm",
		"budget apply -f testdata/budgets.yaml", "cluster backup -", "cluster members",
	} {
		args := append(strings.Fields(line), "--endpoints", addr, "--timeout", "200ms")
		wantError(t, leased(t, "", args...), exitUnavailable,
			`no response from `+addr+` within 200ms: is a majority of the cluster's nodes running\? .*`)
	}
	// This one asks each node once: the message names no time that it has not waited.
	wantError(t, leased(t, "", "status", "--endpoints", addr), exitUnavailable,
		`no response from `+addr+`: is a majority of the cluster's nodes running\? .*`)
	// An interrupt ends the wait, and the message names no timeout that has not passed.
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	wantError(t, leasedWithin(interrupted, "", "budget", "list", "--endpoints", addr),
		exitUnavailable, `no response from `+addr+` before the interrupt\. .*`)
	// A shell that completes names must not wait, nor see errors.
	r := leased(t, "", "__complete", "budget", "get", "--endpoints", addr, "")
	if r.code != exitOK || !strings.HasPrefix(r.out, ":4\n") {
		t.Errorf("completion: exit code %d, got %q", r.code, r.out)
	}
}

func TestVersion(t *testing.T) {
	if r := leased(t, "", "version"); r.code != exitOK || !strings.HasPrefix(r.out, "leased ") {
		t.Errorf("got %+v", r)
	}
	r := leased(t, "", "version", "--output", "json")
	if r.code != exitOK || !strings.Contains(r.out, `"platform": "`) {
		t.Errorf("got %+v", r)
	}
}

// TestStoppedBeforeItStarted: a node that waits until its own name resolves, and is told to stop
// meanwhile, ended with an error.
func TestStoppedBeforeItStarted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	wantOut(t, leasedWithin(ctx, "", "serve", "--id", "n1", "--data-dir", t.TempDir(),
		"--listen", "127.0.0.1:0", "--raft-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0",
		"--log-level", "error"), "")
}
