package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const plannedBudget = `budgets:
- name: saas
  keyed: true
  limits:
  - {metric: calls, amount: 10, per: 1d}
  - {metric: tokens, kind: bucket, amount: 100, per: 1m}
  history: {days: 7}
  plans:
    free: []
    pro: [{metric: calls, amount: 1000}, {metric: tokens, amount: 5000}]
`

func applyPlannedBudget(t *testing.T) {
	t.Helper()
	mustRun(t, plannedBudget, ".*", "budget", "apply", "-f", "-")
}

// wantLine runs a command line that must succeed and print what pattern describes.
func wantLine(t *testing.T, line, pattern string) {
	t.Helper()
	mustRun(t, "", pattern, strings.Fields(line)...)
}

// interceptCalls routes the unary calls of the commands through intercept.
func interceptCalls(
	t *testing.T, c *testcluster.Cluster, intercept func(req, resp any, invoke func() error) error,
) {
	clitest.ConnectTo(t, c.Endpoints(), append(c.ClientOptions(), client.WithDialOptions(
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, resp any,
			cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			return intercept(req, resp, func() error { return invoke(ctx, method, req, resp, cc, opts...) })
		})))...)
}

// customersCSV returns a file that assigns n keys to the plan pro.
func customersCSV(n int) string {
	file := []byte("key,plan\n")
	for i := range n {
		file = fmt.Appendf(file, "customer-%08x,pro\n", uint32(i)*2654435761) // in no order
	}
	return string(file)
}

// TestExemptOneCustomer follows the message for a metric that has several limits.
func TestExemptOneCustomer(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		const file = "budgets: [{name: api, keyed: true, limits: [{metric: requests, amount: 10, " +
			"per: 1m, burst: 20}, {metric: requests, amount: 99, align: month}]}]"
		if r := leased(t, file, "budget", "apply", "-f", "-"); r.Code != cli.ExitOK ||
			!strings.Contains(r.Err, "for a burst of 20, use kind: bucket") {
			t.Fatalf("got %+v", r)
		}
		for _, args := range []string{"set api ann --limit requests=1e12",
			"clear api ann --limit requests"} {
			r := leased(t, "", strings.Fields("key "+args)...)
			r.WantError(t, cli.ExitUsage, `.*; write one or more of these flags:( --limit \S+){3}`)
			command, _, _ := strings.Cut(args, "--limit")
			_, flags, _ := strings.Cut(r.Err, "these flags: ")
			wantLine(t, "key "+command+flags, `key "ann": .* -> (requests/.*requests/.*|no settings)\n`)
		}
	})
}

// TestApplyReportsFinalOverrides is a regression test: after an edit of a period, apply reported
// the converted amount of an override that the file then replaced.
func TestApplyReportsFinalOverrides(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		const file = "budgets: [{name: b, keyed: true, limits: [{metric: r, amount: 9, per: 1h}], " +
			"keys: {ann: {limits: [{metric: r, amount: 250}]}}}]"
		mustApply(t, file)
		wantLine(t, "key set b bob --limit r=30", ".*")
		edited := strings.Replace(file, "1h", "2h", 1)
		const converted = `converted to the new limits: r/1h=30 for key "bob" becomes r/2h=60` + "\n"
		r := leased(t, edited, "budget", "apply", "-f", "-", "--dry-run")
		if !strings.Contains(r.Out, `- key "ann": {limits: [{metric: r, amount: 250, per: 1h`) ||
			strings.Contains(r.Out+r.Err, "500") || !strings.Contains(r.Out+r.Err, converted) {
			t.Errorf("dry run: got %+v", r)
		}
		r = leased(t, edited, "budget", "apply", "-f", "-")
		if r.Code != cli.ExitOK || !strings.Contains(r.Out+r.Err, converted) {
			t.Errorf("apply: got %+v", r)
		}
		wantLine(t, "key get b ann", `(?s)key "ann": r/2h=250\n.*`)
		wantLine(t, "key get b bob", `(?s)key "bob": r/2h=60\n.*`)
	})
}

// TestPatchSuggestsFlags runs the flags that the error for an ambiguous limit name suggests.
func TestPatchSuggestsFlags(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		mustApply(t, "budgets: [{name: b, keyed: true, limits: [{metric: r, amount: 9, per: 1m}, "+
			"{metric: r, amount: 99, per: 1h}, {metric: other, amount: 1, per: 1m}]}]")
		for _, tc := range []struct{ command, flag, want string }{
			{"budget patch b ", "--set r=5", "--set r/1m=5 --set r/1h=5"},
			{"budget patch b --plan pro ", "--set r=7", "--set r/1m=7 --set r/1h=7"},
			{"budget patch b --plan pro ", "--remove r", "--remove r/1m --remove r/1h"},
			{"budget patch b ", "--remove r", "--remove r/1m --remove r/1h"},
		} {
			leased(t, "", strings.Fields(tc.command+tc.flag)...).WantError(t, cli.ExitUsage,
				".*; write one or more of these flags: "+tc.want)
			expect(t, cli.ExitOK, "", tc.command+tc.want, "budget b: changed")
		}
	})
}

func TestKeyCommands(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		applyPlannedBudget(t)
		wantLine(t, "key set saas acme --plan PRO --dry-run", `.*no settings -> plan pro\ndry run.*`)
		wantLine(t, "key set saas acme --plan pro", `key "acme": no settings -> plan pro\n`)
		wantLine(t, "key set saas acme --limit calls=7", `.* -> plan pro, calls/1d=7\n`)
		wantLine(t, "key get saas acme", `.*calls +window +7 +1d +override .*5000 +1m +plan .*`)
		wantLine(t, "key set saas acme --limit tokens=60:6 --for 1h",
			`.* -> plan pro, calls/1d=7, tokens/1m=60 burst 6 for 1h\n`)
		wantLine(t, "key clear saas acme --limit tokens", `.* -> plan pro, calls/1d=7\n`)
		wantLine(t, "key block saas acme 007 --for 1m", `key "007": .*key "acme": .*blocked for 1m, .*`)
		wantLine(t, "key get saas acme -o json", `.*"blocked": true.*"source": "block".*`)
		wantLine(t, "key export saas", "key,plan,blocked,calls,tokens\n007,,1m,,\nacme,pro,1m,7,\n")
		wantLine(t, "budget get saas", `.*2 keys with settings, 2 blocked\n.*pro +1 +calls/1d=1000, .*`)
		wantLine(t, "key unblock saas acme", `.* -> plan pro, calls/1d=7\n`)
		clitest.Sleep(2 * time.Minute)
		wantLine(t, "key get saas 007", `key "007": no settings\n.*`)
		wantLine(t, "key clear saas acme", `.* -> no settings\n`)
		wantLine(t, "key export saas", "key,plan,blocked,calls,tokens\n")
		for line, want := range map[string]string{
			"key set saas acme":                   "set needs --plan or --limit",
			"key set saas acme --plan proo":       ".*did you mean pro.*",
			"key set saas acme --limit call=1":    ".*exactly one of the limits.*",
			"key set saas acme --limit calls=1:2": `.*key "acme": limits\[0\].burst.*`,
			"key set saas a --plan pro --for 1h":  "--for applies only to --limit.*",
			"key block saas acme --for 500d":      ".*blocked_for.*",
			"key block saas":                      "KEY is missing.*",
		} {
			leased(t, "", strings.Fields(line)...).WantError(t, cli.ExitUsage, want)
		}
		leased(t, "", "key", "block", "sass", "a").WantError(t, cli.ExitNotFound, ".*did you mean saas.*")
	})
}

func TestPatchAndSetLimitWithPlans(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		applyPlannedBudget(t)
		wantLine(t, "budget set-limit saas calls 20", ".*keep their plan's amount: pro\n")
		wantLine(t, "budget patch saas --plan gold --set calls=48000", ".*")
		wantLine(t, "budget patch saas --plan pro --remove calls", ".*")
		wantLine(t, "budget patch saas --remove calls --add calls/1h=1", ".*")
		wantLine(t, "budget get saas", `.*7 days.*gold +0 +calls/1h=2000\npro +0 +tokens/1m=5000\n`)
		wantLine(t, "budget patch saas --remove tokens", ".*")
		wantLine(t, "budget get saas", `.*pro +0 +as the budget\n`)
	})
}

func TestPlansAreRemovedThroughAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clitest.StartCluster(t, testcluster.Config{Nodes: 3})
		applyPlannedBudget(t)
		before, err := c.Admin().GetBudget(t.Context(), "saas", "")
		if err != nil {
			t.Fatal(err)
		}
		edited := before.Budget.Canonical()
		edited.Plans, edited.History, edited.Limits[0].Amount = nil, nil, 11
		edited.Sources = nil
		follower, err := client.New([]string{c.Endpoint(c.Follower())}, c.ClientOptions()...)
		if err != nil {
			t.Fatal(err)
		}
		_, err = follower.Admin().PutBudget(t.Context(), edited)
		if err = errors.Join(err, follower.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		after, err := c.Admin().GetBudget(t.Context(), "saas", "")
		if err != nil || after.Budget.Plans != nil || after.Budget.History != nil {
			t.Errorf("got %+v, %v, want no plans and no history", after.Budget, err)
		}
	})
}

func TestImport(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		applyPlannedBudget(t)
		file := customersCSV(2500)
		leased(t, file+"last,gold\n", "key", "import", "saas", "-").WantError(t, cli.ExitUsage,
			`nothing was imported: -:2502:2: plan: "gold" is not allowed.*`)
		mustRun(t, file, ".*and 2490 more\n.*2500 of 2500 keys would change.*",
			"key", "import", "saas", "-f", "-", "--dry-run")
		wantLine(t, "key block saas customer-00000000", ".*no settings -> blocked\n")

		// The second write is lost, and the operator interrupts the command.
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		interceptCalls(t, c, func(req, _ any, invoke func() error) error {
			if r, is := req.(*leasedv1.SetKeysRequest); is && !r.GetDryRun() && len(r.GetKeys()) == 500 {
				clitest.Sleep(time.Second)
				interrupt()
				return context.Canceled
			}
			return invoke()
		})
		program.RunContext(ctx, file, "key", "import", "saas", "-").WantError(t, cli.ExitUnavailable,
			".*safe to retry.*stopped after 2000 of 2500 keys.*")
		clitest.ConnectTo(t, c.Endpoints(), c.ClientOptions()...)
		mustRun(t, file, ".*: 500 of 2500 keys changed\n", "key", "import", "saas", "-")

		exported := leased(t, "", "key", "export", "saas").Out
		if !strings.Contains(exported, "\ncustomer-00000000,pro,yes,") {
			t.Error("a file without a blocked column ended a block")
		}
		mustRun(t, exported, "budget saas: 0 of 2500 keys changed\n", "key", "import", "saas", "-")
	})
}

func TestImportProgress(t *testing.T) {
	var out strings.Builder
	report := (&keyImport{}).progress(&out, func() {})
	for _, done := range []int{0, 0, 1000, 2000, 3000, 20_000} {
		report(done, 20_000)
	}
	const want = "checking 20000 keys\nimported 2000 of 20000 keys\nimported 20000 of 20000 keys\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

// TestSetKeysChecksEveryBatchFirst: a problem in the last batch leaves the first one unwritten.
func TestSetKeysChecksEveryBatchFirst(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		applyPlannedBudget(t)
		keys := make([]budget.KeySettings, 600) // of the longest form, so they need two batches
		for i := range keys {
			keys[i] = budget.KeySettings{Key: fmt.Sprintf("%0256d", i), Plan: "pro"}
		}
		for _, last := range []budget.KeySettings{{Key: "a", Plan: "gold"}, keys[0], {Key: "\n"}} {
			_, err := c.Admin().SetKeys(t.Context(), "saas", append(keys, last), admin.SetKeysOptions{})
			counts, _ := c.Admin().KeyCounts(t.Context(), "saas")
			if !errors.Is(err, admin.ErrInvalid) || counts.Keys != 0 {
				t.Errorf("%.10q: got %v and %d keys", last.Key, err, counts.Keys)
			}
		}
		if n, err := c.Admin().SetKeys(t.Context(), "saas", keys, admin.SetKeysOptions{}); n != 600 {
			t.Errorf("got %d, %v, want 600 keys changed", n, err)
		}
	})
}

func TestKeyPermissions(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		applyPlannedBudget(t)
		operator, support := admin.NewToken(), admin.NewToken()
		_, err := c.Admin(client.WithToken(operator), client.TokenInPlainText()).PutAccess(t.Context(),
			admin.Access{Clients: []access.Client{
				{Name: "operator", Tokens: []access.TokenHash{access.HashToken(operator)}, Operate: true},
				{Name: "support", Tokens: []access.TokenHash{access.HashToken(support)},
					Change: []access.Scope{{Budget: "saas", Labels: map[string]string{"key": "a"}}}},
			}}, false)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv(cli.TokenEnv, support)
		for _, line := range []string{"key import saas -", "key import saas - --dry-run",
			"key export saas", "key get saas b", "key block saas b",
			"budget set-limit saas calls 5 --dry-run"} {
			r := leased(t, "key,plan\na,pro\nb,pro\n", strings.Fields(line)...)
			r.WantError(t, cli.ExitNotAllowed, ".*lacks the.*")
		}
		wantLine(t, "key set saas a --plan pro", ".*no settings -> plan pro\n")
		wantLine(t, "budget get saas", `.*pro +- +calls/1d=1000.*`)
	})
}

// TestRefusalsAreNotRetried checks that the errors of a full table and of an older cluster are
// reported at once, and not as an outage.
func TestRefusalsAreNotRetried(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		applyPlannedBudget(t)
		for _, tt := range []struct {
			code               codes.Code
			reason, line, want string
		}{
			{codes.ResourceExhausted, wire.ReasonFull, "budget set-limit saas calls 5 --key a",
				".*capacity limit reached: keys: 7"},
			{codes.FailedPrecondition, wire.ReasonVersion, "key block saas a", ".*upgrade the cluster.*"},
		} {
			var calls atomic.Int32
			interceptCalls(t, c, func(req, _ any, invoke func() error) error {
				switch req.(type) {
				case *leasedv1.SetLimitRequest, *leasedv1.SetKeysRequest:
					calls.Add(1)
					return wire.DecodeFailure(
						&leasedv1.Failure{Code: uint32(tt.code), Reason: tt.reason, Message: "keys: 7"})
				}
				return invoke()
			})
			leased(t, "", strings.Fields(tt.line)...).WantError(t, cli.ExitRefused, tt.want)
			if calls.Load() != 1 {
				t.Errorf("%s: %d attempts, want 1", tt.line, calls.Load())
			}
		}
		interceptCalls(t, c, func(_, resp any, invoke func() error) error {
			err := invoke()
			if r, is := resp.(*leasedv1.SetKeysResponse); is {
				r.Capacity = &leasedv1.KeyCapacity{Max: 7, Free: 1, FreeForBlocks: 2, MaxOverrides: 14}
			}
			return err
		})
		leased(t, "key,plan\na,pro\nb,pro\n", "key", "import", "saas", "-").WantError(t, cli.ExitRefused,
			".*keys: at most 7 keys can have settings; this change adds 2, and 1 more fit.*")
		leased(t, "key,calls\na,5\n", "key", "import", "saas", "-").WantError(t, cli.ExitRefused,
			".*overrides: keys can have at most 14 overrides; this change adds 1, and 0 more fit.*")
		wantLine(t, "key block saas a b", `key "a": no settings -> blocked\n.*`)
	})
}
