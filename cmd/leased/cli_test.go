package main

import (
	"context"
	"flag"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

var (
	program = clitest.Program(newRoot)
	leased  = program.Run
)

// TestHelp compares help texts with the golden files in testdata/help, named after the commands.
func TestHelp(t *testing.T) {
	t.Setenv(cli.EndpointsEnv, "")
	files, err := filepath.Glob("testdata/help/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("got %q, %v", files, err)
	}
	for _, file := range files {
		command := strings.Split(strings.TrimSuffix(filepath.Base(file), ".txt"), "_")[1:]
		r := leased(t, "", append([]string{"help"}, command...)...)
		if *rewrite {
			clitest.WriteFile(t, file, []byte(r.Out))
		}
		if r != (clitest.Result{Out: string(clitest.ReadFiles(t, file))}) {
			t.Errorf("%s differs; run the test with -rewrite and read the diff. got\n%+v", file, r)
		}
		if byFlag := leased(t, "", append(command, "--help")...); byFlag != r {
			t.Errorf("%q: --help prints %+v", command, byFlag)
		}
		for line := range strings.Lines(r.Out) {
			if len(line) > 101 {
				t.Errorf("%s: %d columns: %s", file, len(line)-1, line)
			}
		}
	}
}

func TestUsageErrors(t *testing.T) {
	const badAmount = `amount: "x" is not allowed; use a whole number in 1..\d+, or write dollars ` +
		`in single quotes, such as '\$5'`
	clitest.Offline(t)
	for _, tc := range []struct{ line, want string }{
		{"frobnicate", `unknown command "frobnicate" for "leased"; see 'leased --help'`},
		{"serve --frob", `unknown flag: --frob; see 'leased serve --help'`},
		{"serve now", `leased serve takes no arguments, but got "now": .*; see 'leased serve --help'`},
		{"budget", `budget needs a command: apply, diff, validate, export, patch, set-limit, ` +
			`list, get, delete; see 'leased budget --help'`},
		{"budget put", `budget has no command "put": available commands: apply, diff, ` +
			`validate, export, patch, set-limit, list, get, delete; see 'leased budget --help'`},
		{"budget get", `NAME is missing; see 'leased budget get --help'`},
		{"key get", `BUDGET and KEY are missing; see .*`},
		{"key get b", `KEY is missing after BUDGET "b"; see .*`},
		{"key get b k x", `leased key get takes at most 2 arguments, but got "x": .*; see .*`},
		{"key set", `BUDGET and KEY are missing; see .*`},
		{"key reset", `BUDGET is missing; see .*`},
		{"key credit b", `AMOUNT is missing after BUDGET "b"; see .*`},
		{"key import b", `FILE is missing after BUDGET "b": .*; see .*`},
		{"key import -f keys.csv", `BUDGET is missing; see .*`},
		{"budget set-limit", `NAME, LIMIT and AMOUNT are missing; see .*`},
		{"budget set-limit b --clear", `LIMIT is missing after NAME "b"; see .*`},
		{"gateway key create", `NAME is missing; see .*`},
		{"trace check", `PATH is missing; see .*`},
		{"budget apply", `apply needs a budget file: -f FILE, or -f - for stdin`},
		{"trace", `trace needs a command: check; see 'leased trace --help'`},
		{"version --output yaml", `invalid argument "yaml" for "-o, --output" flag: want text or ` +
			`json; see 'leased version --help'`},
		{"status --timeout 0s", `--timeout is 0s: it must be positive`},
		{"status --endpoints nonsense", `--endpoints: .*nonsense.*`},
		{"serve --log-level loud", `--log-level is "loud": want debug, info, warn or error`},
		{"serve --log-format xml", `--log-format is "xml": want text or json`},
		{"serve --max-clock-drift -1", `--max-clock-drift is "-1": it must be 0..200000`},
		{"serve --listen here", `--listen is "here": it must be host:port`},
		{"serve --listen :7101", `--listen is ":7101": it has no host that others can reach: set ` +
			`--advertise-host\nleased: --listen is ":7101", .*set --tls-dir .*, or set --insecure .*`},
		{"bench --rate 0", `rate 0 is not allowed: want 1..1000000 per second`},
		{"bench --clients 3 --limiters 2",
			`clients 3 is not allowed: want at least 1, and no more than the number of limiters`},
		{"bench --endpoints nonsense", `--endpoints: .*nonsense.*`},
		{"demo --nodes 2", `2 nodes is not allowed: want 1, 3 or 5`},
		{"key credit api acme", `amount: "acme" is not allowed; .*\nleased: if "acme" is the key, ` +
			`add the amount after it`},
		{"key credit api acme x", badAmount},
		{"key credit api x --secret-file f", badAmount},
		{"key credit api ann 5 --label a=b", `KEY is "ann", but must be omitted with --label`},
		{"key credit api ann 5 6", `.* but got "6": check for a missing flag or comma before it; see .*`},
		{"key credit api $x", `[^\n]*"\$x"[^\n]*`},
		{"demo --nodes 1", `1 node with a kill is not allowed: .*--no-kill.*`},
		{"demo --limiters 0 --speedup 0", `0 limiters is not allowed: want 1..2000\nleased: ` +
			`a speed-up of 0 is not allowed: want more than 0`},
		{"demo --speedup 0.001", `a speed-up of 0.001 is not allowed: .*`},
		{"demo --speedup 1e9", `a speed-up of 1e\+09 is not allowed: .*`},
		{"demo --html testdata", `--html: .*`},
		{"demo --input testdata/missing.csv", `--input: open testdata/missing.csv: no such file ` +
			`or directory`},
	} {
		t.Run(tc.line, func(t *testing.T) {
			leased(t, "", strings.Fields(tc.line)...).WantError(t, cli.ExitUsage, tc.want)
		})
	}
}

// unavailableHint matches the last line of the error for an unavailable cluster.
var unavailableHint = `\nleased: ` + regexp.QuoteMeta(cli.UnavailableHint)

// TestNoLeader: a command waits for a node that accepts connections, even if others do not.
func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clitest.StartCluster(t, testcluster.Config{Nodes: 3})
		c.Kill("n1")
		c.Kill("n2")
		r := leased(t, "", "budget", "list")
		r.WantError(t, cli.ExitUnavailable,
			`the request to .* did not complete within 10s, and is safe to retry: .*`+unavailableHint)
		if strings.Contains(r.Err, "rpc error") {
			t.Errorf("the message has gRPC's wrapping: %s", r.Err)
		}

		const warning = "WARNING: no node that responded knows a leader"
		if r := leased(t, "", "status"); r.Code != cli.ExitOK || !strings.Contains(r.Out, warning) {
			t.Errorf("status without a majority: %+v", r)
		}
		c.Restart("n1")
		c.WaitReady()
		if r := leased(t, "", "status"); r.Code != cli.ExitOK || strings.Contains(r.Out, warning) {
			t.Errorf("status with a majority: %+v", r)
		}
	})
}

// TestNodeStartsLate: a script may run a command right after it starts a node in the background.
func TestNodeStartsLate(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Kill("n1")
		result := make(chan clitest.Result)
		go func() { result <- leased(t, "", "budget", "list") }()
		clitest.Sleep(400 * time.Millisecond)
		c.Restart("n1")
		(<-result).WantOut(t, ".*")
	})
}

func TestUnknownHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clitest.ConnectTo(t, []string{"a.invalid:1", "b.invalid:1"}, client.WithDialOptions(
			grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
				return nil, &net.DNSError{Err: "no such host", Name: address, IsNotFound: true}
			})))
		leased(t, "", "budget", "list").WantError(t, cli.ExitUnavailable,
			`the request to a.invalid:1, b.invalid:1 did not complete .*no such host`+unavailableHint)
	})
}

func TestOneProblemPerLine(t *testing.T) {
	clitest.Offline(t)
	const file = "budgets: [{name: a, limits: [{metric: m, amount: -1, per: 60}]}]"
	leased(t, file, "budget", "apply", "-f", "-").WantError(t, cli.ExitUsage,
		`nothing was applied:\nleased: -:1:50: \S+amount: [^\n]*\nleased: -:1:59: \S+per: [^\n]*`)
}

func TestUnreachable(t *testing.T) { clitest.InCluster(t, testUnreachable) }

func testUnreachable(t *testing.T, c *testcluster.Cluster) {
	c.Kill("n1")
	addr := c.Endpoint("n1")
	noNode := `the request to ` + addr + ` did not complete.*connection refused.*` + unavailableHint
	for _, line := range []string{
		"budget list", "budget get llm", "budget delete llm --yes", "budget list --timeout 200ms",
		"budget apply -f testdata/budgets.yaml", "budget diff -f testdata/budgets.yaml",
		"budget export", "budget patch llm --set tokens=1", "cluster backup -", "cluster members",
		"cluster remove n2", "cluster resume", "status", "top", "doctor", "audit --from 1h",
		"usage llm --since 1h --until 1m", "shadow llm --since 1h", "key list llm", "key block llm a",
		"key export llm", "access list", "gateway key list", "reserve llm --cost tokens=1 --max-wait 1m",
	} {
		began, maxWait := time.Now(), cli.DefaultTimeout
		if strings.HasSuffix(line, "--max-wait 1m") {
			maxWait += time.Minute
		}
		leased(t, "", strings.Fields(line)...).WantError(t, cli.ExitUnavailable, noNode)
		if took := time.Since(began); took > maxWait {
			t.Errorf("%s: failed after %s", line, took)
		}
	}
	// The command cannot know whether the node stopped before or after the request.
	if r := leased(t, "", "gateway", "key", "create", "ann"); r.Code != cli.ExitUnavailable ||
		!strings.Contains(r.Err, "a key may exist") || !strings.Contains(r.Err, "connection refused") {
		t.Errorf("got %+v", r)
	}
	// The command waits for a node to start until the timeout.
	began := time.Now()
	leased(t, "", "budget", "list", "--timeout", "1m").WantError(t, cli.ExitUnavailable, noNode)
	if took := time.Since(began); took < time.Minute {
		t.Errorf("--timeout 1m: failed after %s", took)
	}
	// An interrupt ends the wait, and the message names no timeout that has not passed.
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	program.RunContext(interrupted, "", "budget", "list", "--endpoints", addr).WantError(t,
		cli.ExitUnavailable, `the request to `+addr+` did not complete before the interrupt, .*`)
	// A shell that completes names must not wait, nor see errors.
	r := leased(t, "", "__complete", "budget", "get", "--endpoints", addr, "")
	if r.Code != cli.ExitOK || !strings.HasPrefix(r.Out, ":4\n") {
		t.Errorf("completion: exit code %d, got %q", r.Code, r.Out)
	}
}

// TestReleaseVersion checks that the variable that a release sets with -X main.version reaches the
// root command, from which the command groups read it.
func TestReleaseVersion(t *testing.T) {
	defer func(old string) { version = old }(version)
	version = "v1.2.3"
	leased(t, "", "--version").WantOut(t, `leased v1\.2\.3 .*`)
	if got := newRoot("").Version; got != version {
		t.Errorf("got %q, want %q", got, version)
	}
}

func TestVersion(t *testing.T) {
	if r := leased(t, "", "version"); r.Code != cli.ExitOK || !strings.HasPrefix(r.Out, "leased ") {
		t.Errorf("got %+v", r)
	}
	r := leased(t, "", "version", "--output", "json")
	if r.Code != cli.ExitOK || !strings.Contains(r.Out, `"platform": "`) {
		t.Errorf("got %+v", r)
	}
}
