package budgetcmd

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// runtimeBudgets is a typical budget file.
const runtimeBudgets = `budgets:
- name: llm
  limits:
  - {metric: requests, amount: 600, per: 1d}
  - {metric: tokens, amount: 9000, per: 1d}
- name: tenants
  keyed: true
  limits:
  - {metric: requests, amount: 100, per: 1d}
`

// mustRun runs a command that must succeed and print a match of pattern.
func mustRun(t *testing.T, stdin, pattern string, args ...string) {
	t.Helper()
	leased(t, stdin, args...).WantOut(t, pattern)
}

// usedCredits returns the usage of each limit of a budget.
func usedCredits(t *testing.T, name string) (used []int64) {
	t.Helper()
	r := leased(t, "", "budget", "get", name, "--output", "json")
	var view budgetView
	if err := json.Unmarshal([]byte(r.Out), &view); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	for _, l := range view.Limits {
		used = append(used, int64(*l.Used))
	}
	return used
}

// TestApplyKeepsUsage checks that changing, adding or removing one limit preserves the usage and
// overrides of the others.
func TestApplyKeepsUsage(t *testing.T) { clitest.InCluster(t, testApplyKeepsUsage) }

func testApplyKeepsUsage(t *testing.T, c *testcluster.Cluster) {
	mustRun(t, runtimeBudgets, ".*", "budget", "apply", "-f", "-")
	fleet := c.Client()
	l, err := fleet.Limiter(t.Context(), "llm")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.WaitCost(t.Context(), client.Cost{"requests": 40, "tokens": 500}); err != nil {
		t.Fatal(err)
	}
	if err := fleet.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantUsed := func(want ...int64) {
		t.Helper()
		for i, got := range usedCredits(t, "llm") {
			if got != want[i] {
				t.Errorf("limit %d: got %d used, want %d", i, got, want[i])
			}
		}
	}
	wantUsed(40, 500)
	complies := `, in effect now, and on unreachable limiters within \S+\n`
	mustRun(t, "", "budget llm: changed"+complies, "budget", "set-limit", "llm", "requests", "50")
	apply := func(file, out, warning string) {
		t.Helper()
		r := leased(t, file, "budget", "apply", "-f", "-")
		if !strings.Contains(r.Err, warning) {
			t.Errorf("got %q, want the warning %q", r.Err, warning)
		}
		r.Err = ""
		r.WantOut(t, out)
	}
	apply(runtimeBudgets, "budget llm: unchanged\nbudget tenants: unchanged\n",
		"take precedence over the files: requests/1d=50")
	wantUsed(40, 500)
	mustRun(t, "", "budget llm: changed"+complies, "budget", "patch", "llm", "--set", "tokens=8_000")
	wantUsed(40, 500)
	mustRun(t, "", "budget llm: changed"+complies, "budget", "patch", "llm",
		"--add", "aids/1h/bucket=1_000:500", "--set", "tokens/1d=9_000")
	wantUsed(0, 40, 500) // the new one comes first
	mustRun(t, "",
		`BUDGET .*\nllm +aids +bucket of 500 +1000 .*\nllm +requests +window +50 +1d +40 +10 `+
			`.*\nllm +tokens +window +9000 .*\nrevision 5\nOVERRIDE OF +LIMIT +FOR +AMOUNT +INSTEAD OF `+
			`+EXPIRES IN\nllm +requests/1d +all +50 +600 +when cleared\n`+
			`from a command or API call: limit aids/1h\n`+
			`from apply: limit requests/1d, limit tokens/1d\n`, "budget", "get", "llm")
	// The removed limit has no leases, so the change takes effect at once.
	mustRun(t, "", "budget llm: changed\n", "budget", "patch", "llm", "--remove", "aids")
	apply(strings.Replace(runtimeBudgets, "600", "700", 1), "budget llm: changed"+complies+
		"budget tenants: unchanged\n", "overrides end")
	wantUsed(40, 500)
	mustRun(t, "",
		`BUDGET .*\nllm +requests +window +700 +1d +40 +660 .*\nllm +tokens .*\n`+
			`revision 7\nfrom apply.*\n`,
		"budget", "get", "llm")
}

// TestSetLimitWakesWaiters checks that a change reaches waiting limiters before their next retry,
// which is a minute away.
func TestSetLimitWakesWaiters(t *testing.T) { clitest.InCluster(t, testSetLimitWakesWaiters) }

func testSetLimitWakesWaiters(t *testing.T, c *testcluster.Cluster) {
	leased(t, runtimeBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	fleet := c.Client()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	var limiters []*client.Limiter
	for _, key := range []string{"acme", "apex"} {
		l, err := fleet.Limiter(ctx, "tenants", client.WithKey(key))
		if err == nil {
			err = l.Wait(ctx, 100)
		}
		if err != nil {
			t.Fatal(err)
		}
		limiters = append(limiters, l)
	}
	raised, lowered := make(chan error, 1), make(chan error, 1)
	go func() { raised <- limiters[0].Wait(ctx, 60) }()
	go func() { lowered <- limiters[1].Wait(ctx, 60) }()
	synctest.Wait()
	set := func(amount, key string) {
		t.Helper()
		leased(t, "", "budget", "set-limit", "tenants", "requests", amount,
			"--key", key).WantOut(t, ".*")
	}
	set("200", "acme")
	if err := <-raised; err != nil {
		t.Errorf("with a raised limit: %v", err)
	}
	set("50", "apex")
	if err := <-lowered; !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("with a limit below the cost: %v", err)
	}
}

// TestSetLimit covers a temporary override for one key, and invalid arguments.
func TestSetLimit(t *testing.T) { clitest.InCluster(t, testSetLimit) }

func testSetLimit(t *testing.T, _ *testcluster.Cluster) {
	mustRun(t, runtimeBudgets, ".*", "budget", "apply", "-f", "-")
	complies := `, in effect now, and on unreachable limiters within \S+\n`
	mustRun(t, "", "budget tenants: changed"+complies, "budget", "set-limit", "tenants",
		"requests/1d/window", "500", "--key", "acme", "--for", "2h")
	clitest.Sleep(time.Second)
	mustRun(t, "",
		`BUDGET .*\ntenants +requests +window +500 +1d +0 +500 .*\nrevision 3\nOVERRIDE OF.*\n`+
			`tenants +requests/1d +key "acme" +500 +100 +(2h|1h 59m)\nfrom apply: .*\n`+
			`from a command or API call: the key's override requests/1d/window\n`,
		"budget", "get", "tenants", "--key", "acme")
	mustRun(t, "", `BUDGET .*\ntenants +requests +window +100 +1d +0 +100 .*`,
		"budget", "get", "tenants", "--key", "x")
	mustRun(t, "", `BUDGET [^"]*`, "budget", "list")
	var view budgetView
	r := leased(t, "", "budget", "get", "tenants", "--output", "json")
	if err := json.Unmarshal([]byte(r.Out), &view); err != nil || len(view.Overrides) != 1 ||
		view.Overrides[0].InsteadOf != 100 || view.Overrides[0].Key != "acme" {
		t.Errorf("%v: got %+v", err, view)
	}
	mustRun(t, "", "budget tenants: changed"+complies,
		"budget", "set-limit", "tenants", "requests", "--key", "acme", "--clear")
	mustRun(t, "", "budget tenants: unchanged\n", "budget", "set-limit", "tenants", "requests",
		"--key", "acme", "--clear")
	for want, args := range map[string][]string{
		"set-limit requires NAME, LIMIT and either an AMOUNT or --clear, but not both; .*": {
			"llm", "requests"},
		`amount: "many" is not allowed; use a whole number in 0..9007199254740992, or .*`: {"llm",
			"requests", "many"},
		`limit: "requests/week" is not allowed.*`: {"llm",
			"requests/week", "5"},
		`limit: "/1m" is not allowed; use METRIC.*`: {"llm", "/1m", "5"},
		`.*limit: "bytes" names 0 limits, must name one of requests/1d/window, tokens/1d/window`: {
			"llm", "bytes", "5"},
		`.*key: is "acme", and the budget has no keys: omit .*`: {
			"llm", "requests", "5", "--key", "acme"},
		`.*burst: 7 needs a token bucket: .*`: {"llm", "requests", "5", "--burst", "7"},
	} {
		args = append([]string{"budget", "set-limit"}, args...)
		leased(t, "", args...).WantError(t, cli.ExitUsage, want)
	}
	leased(t, "", "budget", "set-limit", "none", "requests", "5").WantError(t, cli.ExitNotFound,
		`no budget.*`)
}

// TestZeroAmountBlocks checks that an amount of 0 is shown as a block, in an override and in a
// budget file, and that apply warns about it.
func TestZeroAmountBlocks(t *testing.T) { clitest.InCluster(t, testZeroAmountBlocks) }

func testZeroAmountBlocks(t *testing.T, _ *testcluster.Cluster) {
	file := "budgets:\n- name: users\n  keyed: true\n" +
		"  limits:\n  - {metric: calls, amount: 5, per: 1h}\n"
	leased(t, file, "budget", "apply", "-f", "-").WantOut(t, ".*")
	leased(t, "", "budget", "set-limit", "users", "calls", "0", "--key", "acme",
		"--for", "1h").WantOut(t, "budget users: changed.*\n")
	clitest.Sleep(time.Second)
	leased(t, "", "budget", "get", "users", "--key", "acme").WantOut(t,
		`BUDGET .*\nusers +calls +window +0, blocked +1h +0 +0 .*\nrevision 2\nOVERRIDE OF.*\n`+
			`users +calls/1h +key "acme" +0, blocked +5 +(1h|59m \d+s)\n(from .*\n)+`)
	zero := strings.Replace(file, "5", "0", 1)
	expect(t, cli.ExitOK, zero, "budget apply -f - --dry-run",
		`^budget users: calls/1h is blocked by its amount of 0: [^\n]*\nbudget users: would be changed\n`+
			`  - limit: {metric: calls, amount: 5, per: 1h}\n`+
			`  \+ limit: {metric: calls, amount: 0, per: 1h}\n.*`)
	r := leased(t, zero, "budget", "apply", "-f", "-")
	if r.Code != cli.ExitOK || !strings.Contains(r.Err, "budget users: calls/1h is blocked by its "+
		"amount of 0: it denies all requests until the amount is changed") {
		t.Errorf("got %+v", r)
	}
	leased(t, zero, "budget", "apply", "-f", "-").WantOut(t, "budget users: unchanged\n")
	leased(t, "", "budget", "patch", "users", "--set", "calls=7").WantOut(t,
		"budget users: changed.*\n")
	leased(t, "", "budget", "get", "users", "--key", "x").WantOut(t,
		`BUDGET .*\nusers +calls +window +7 .*`)
}

// TestExpectRevision covers conditional changes.
func TestExpectRevision(t *testing.T) { clitest.InCluster(t, testExpectRevision) }

func testExpectRevision(t *testing.T, _ *testcluster.Cluster) {
	one := "budgets:\n- name: llm\n  limits:\n  - {metric: tokens, amount: 5, per: 1h}\n"
	other := strings.Replace(one, "5", "6", 1)
	apply := func(stdin, expect string) clitest.Result {
		return leased(t, stdin, "budget", "apply", "-f", "-", "--expect-revision", expect)
	}
	apply(one, "7").WantError(t, cli.ExitConflict, `.*the budget does not exist.*`)
	apply(one, "absent").WantOut(t, "budget llm: created\n")
	apply(one, "absent").WantOut(t, "budget llm: unchanged\n")
	apply(other, "absent").WantError(t, cli.ExitConflict, `.*the current revision is 1`)
	apply(other, "1").WantOut(t, "budget llm: changed.*\n")
	apply(one, "1").WantError(t, cli.ExitConflict, `.*the current revision is 2.*`)
	leased(t, "", "budget", "set-limit", "llm", "tokens", "9", "--expect-revision", "1").WantError(t,
		cli.ExitConflict, `.*the current revision is 2`)
	leased(t, "", "budget", "delete", "llm", "--expect-revision", "1").WantError(t, cli.ExitConflict,
		`.*the current revision is 2`)
	leased(t, runtimeBudgets, "budget", "apply", "-f", "-", "--expect-revision", "1").WantError(t,
		cli.ExitUsage, `--expect-revision requires exactly one budget, got 2: nothing was applied`)
	leased(t, "", "budget", "delete", "llm", "--expect-revision", "absent").WantError(t, cli.ExitUsage,
		`invalid argument "absent" .*`)
	leased(t, "", "budget", "delete", "llm", "--expect-revision", "2").WantOut(t,
		"budget llm: deleted\n")
}

func TestPatchErrors(t *testing.T) { clitest.InCluster(t, testPatchErrors) }

func testPatchErrors(t *testing.T, _ *testcluster.Cluster) {
	leased(t, runtimeBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	leased(t, "", "budget", "patch", "llm", "--add", "requests/1m=60").WantOut(t, ".*changed\n")
	for want, args := range map[string][]string{
		"patch needs --set, --add or --remove":                        nil,
		`.*"tokens" is not allowed: want LIMIT=AMOUNT, .*`:            {"--set", "tokens"},
		`.*needs a period of 100ms..5m: write jobs/30s/concurrency=5`: {"--add", "jobs/concurrency=5"},
		`.*amount: "-5" is not allowed.*`:                             {"--set", "tokens=-5"},
		`.*limit: "bytes" is not allowed.* limits .*tokens/1d/window`: {"--remove", "bytes"},
		`.*limit: "requests" is not allowed.* requests/1m/window, requests/1d.*`: {
			"--set", "requests=5"},
		`.*nothing was changed: .*per: 0s is not allowed.*`:          {"--add", "bytes=5"},
		`.*nothing was changed: .*burst: 7 needs a token bucket: .*`: {"--set", "tokens=5:7"},
	} {
		args = append([]string{"budget", "patch", "llm"}, args...)
		leased(t, "", args...).WantError(t, cli.ExitUsage, want)
	}
	leased(t, "", "budget", "patch", "none", "--set", "m=1").WantError(t, cli.ExitNotFound,
		`no budget.*`)
}

// TestPatchUnblocksBucket checks that a bucket created with an amount of 0 loses its placeholder
// burst of 2^53 when a patch sets an amount. Otherwise the bucket would be unlimited.
func TestPatchUnblocksBucket(t *testing.T) { clitest.InCluster(t, testPatchUnblocksBucket) }

func testPatchUnblocksBucket(t *testing.T, _ *testcluster.Cluster) {
	for _, amount := range []string{"10", "1000000000"} {
		name := "b" + amount
		leased(t, "budgets: [{name: "+name+", limits: [{metric: m, kind: bucket, "+
			"amount: 0, per: 1s}]}]", "budget", "apply", "--yes", "-f", "-").WantOut(t, ".*")
		leased(t, "", "budget", "patch", name, "--set", "m="+amount).WantOut(t, ".*")
		leased(t, "", "budget", "get", name, "-o", "json").WantOut(t, `.*"burst": `+amount+`,.*`)
	}
}

// TestBudgetCommands checks the output of each basic command.
func TestBudgetCommands(t *testing.T) { clitest.InCluster(t, testBudgetCommands) }

func testBudgetCommands(t *testing.T, _ *testcluster.Cluster) {
	mustRun(t, "", "no budgets: create one with 'leased budget apply -f FILE'\n", "budget", "list")
	mustRun(t, "", "budget llm: created\nbudget tenants: created\n",
		"budget", "apply", "-f", budgetsFile)
	mustRun(t, "", "budget llm: unchanged\nbudget tenants: unchanged\n",
		"budget", "apply", "-f", budgetsFile)
	mustRun(t, "budgets:\n- name: llm\n  limits:\n  - {metric: tokens, amount: 5, per: 1h}\n",
		"budget llm: changed\n  tokens/1h: all 5 can be granted now\n",
		"budget", "apply", "--yes", "-f", "-")
	mustRun(t, "", `BUDGET +METRIC +KIND +AMOUNT +PER +USED +LEFT +FULL IN\n`+
		`llm +tokens +window +5 +1h +0 +5 +\S+\n`+
		`tenants +requests +window +100 +1m +\(by key\) +\(by key\) +\S+\n`, "budget", "list")
	mustRun(t, "", `BUDGET +METRIC +KIND +AMOUNT +PER +USED +LEFT +FULL IN\n`+
		`tenants +requests +window +100 +1m +0 +100 +\S+\nrevision \d\n`+
		`from apply budgets.yaml: limit requests/1m, key template\n`,
		"budget", "get", "tenants", "--key", "acme")
	mustRun(t, "", `BUDGET[^\n]*\ntenants +requests +window +100 +1m +\(by key\) +\(by key\) +\S+\n`+
		`revision \d\nfrom apply .*\n`, "budget", "get", "tenants")
	if r := leased(t, "", "__complete", "budget", "delete", "ll"); r.Out != "llm\n:4\n" {
		t.Errorf("completion: got %+v", r)
	}
	mustRun(t, "", "budget llm: deleted\n", "budget", "delete", "llm")
	leased(t, "", "budget", "get", "llm").WantError(t, cli.ExitNotFound,
		`no budget "llm": 'leased budget list' lists the budgets`)
	leased(t, "", "budget", "delete", "llm").WantError(t, cli.ExitNotFound,
		`no budget "llm": 'leased budget list' lists the budgets`)
	leased(t, "", "budget", "apply", "-f", budgetsFile, "extra").WantError(t,
		cli.ExitUsage, `read budgets: open extra: no such file or directory`)

	r := leased(t, "", "budget", "get", "tenants", "--key", "acme", "--output", "json")
	var view budgetView
	if err := json.Unmarshal([]byte(r.Out), &view); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	if l := view.Limits[0]; !view.Keyed || l.Amount != 100 || l.Per != "1m" || l.Kind != "window" {
		t.Errorf("got %+v", view)
	}
	mustRun(t, "budgets:\n- name: tenants\n  keyed: true\n"+
		"  limits: [{metric: requests, amount: 5, per: 1h}]\n",
		"budget tenants: changed\n  requests/1h: all 5 can be granted to a new key now\n",
		"budget", "apply", "--yes", "-f", "-")
}

// TestGetSelectsAccount checks that JSON output has usage only for a selected account, and that a
// key with invalid UTF-8 is rejected instead of retried.
func TestGetSelectsAccount(t *testing.T) { clitest.InCluster(t, testGetSelectsAccount) }

func testGetSelectsAccount(t *testing.T, _ *testcluster.Cluster) {
	leased(t, clitest.HierarchyBudgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	view := func(args ...string) (view budgetView) {
		t.Helper()
		r := leased(t, "", append(args, "--output", "json")...)
		if err := json.Unmarshal([]byte(r.Out), &view); err != nil {
			t.Fatalf("%v: %+v", err, r)
		}
		return view
	}
	if v := view("budget", "get", "team"); v.Account != "" || v.Limits[0].Used != nil {
		t.Errorf("without an account: got %+v", v)
	}
	v := view("budget", "get", "team", "--label", "org=acme", "--label", "team=red")
	if v.Account != "acme/red" || *v.Limits[0].Left != 300 || v.Ancestors[0].Account != "acme" ||
		*v.Ancestors[0].Limits[0].Left != 1000 {
		t.Errorf("the account of labels: got %+v", v)
	}
	if v := view("budget", "get", "org", "--key", "acme"); v.Account != "acme" ||
		*v.Limits[1].Left != 350 {
		t.Errorf("the account of a key: got %+v", v)
	}
	for _, args := range [][]string{
		{"get", "team", "--key", "caf\xe9"}, {"get", "caf\xe9"}, {"delete", "caf\xe9"},
		{"set-limit", "team", "tokens", "5", "--key", "caf\xe9"},
		{"get", "team", "--label", "org=caf\xe9", "--label", "team=a"},
	} {
		r := leased(t, "", append([]string{"budget"}, args...)...)
		if r.Code != cli.ExitUsage || !strings.Contains(r.Err, "UTF-8") {
			t.Errorf("%q: got %+v", args, r)
		}
	}
	leased(t, "", "budget", "get", "taem").WantError(t, cli.ExitNotFound,
		`no budget "taem": did you mean team\?`)
	leased(t, "", "budget", "set-limit", "team", "tokens/60min", "1e3", "--for", "1d").WantOut(t,
		"budget team: changed, .*")
}
