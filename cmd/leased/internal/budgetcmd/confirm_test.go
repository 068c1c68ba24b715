package budgetcmd

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/test/testcluster"
)

// writeTemp returns the path of a new file, which leaves standard input to a prompt.
func writeTemp(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	clitest.WriteFile(t, path, []byte(content))
	return path
}

// setUpAPI creates a keyed budget whose key ann has a plan, two overrides and usage.
func setUpAPI(t *testing.T) {
	t.Helper()
	expect(t, cli.ExitOK, apiFile("{metric: calls, amount: 100, per: 1h}, "), "budget apply -f -", "")
	expect(t, cli.ExitOK, "", "key set api ann --plan pro --limit calls=100 --limit bytes=70", "")
	expect(t, cli.ExitOK, "", "reserve api --key ann --cost calls=50", "")
}

func apiFile(limits string) string {
	return "budgets: [{name: api, keyed: true, plans: {pro: [{metric: bytes, amount: 50}]}, " +
		"limits: [" + limits + "{metric: bytes, amount: 9, per: 1h}]}]"
}

func TestHarmfulEditsWarnAndAsk(t *testing.T) { clitest.InCluster(t, testHarmfulEditsWarnAndAsk) }

func testHarmfulEditsWarnAndAsk(t *testing.T, _ *testcluster.Cluster) {
	setUpAPI(t)
	isTerminal = func(any) bool { return true }
	defer func() { isTerminal = display.IsTerminal }()
	state := func() string {
		return leased(t, "", "budget", "export").Out + leased(t, "", "key", "export", "api").Out
	}
	before := state()
	shorter := writeTemp(t, apiFile("{metric: calls, amount: 1, per: 10m}, "))
	emptyCell := writeTemp(t, "key,calls\nann,\n")
	for line, warning := range map[string]string{
		"budget delete api":                            "all requests will fail.*1 key will lose",
		"budget patch api --remove calls":              "cost names calls will fail",
		"budget patch api --set calls=0":               "blocked by its amount of 0",
		"budget set-limit api calls 0":                 "an amount of 0 blocks calls/1h",
		"budget apply -f " + writeTemp(t, apiFile("")): "cost names calls will fail",
		"budget apply -f " + shorter:                   `may deny all requests of 1 key .*: "ann"`,
		"key import api " + emptyCell:                  "1 key will lose settings",
		"key clear api ann":                            `key "ann".*plan pro`,
	} {
		expect(t, cli.ExitOK, "", line+" --dry-run", warning)
		expect(t, cli.ExitUsage, "n\n", line, warning+`.*apply it\? .*nothing was applied`)
		if after := state(); after != before {
			t.Fatalf("%s: got %s, want no change of %s", line, after, before)
		}
	}
	leased(t, "", "budget", "patch", "api", "--set", "calls=200").WantOut(t, "budget api: changed.*")
	expect(t, cli.ExitOK, "y\n", "key clear api ann", "-> no settings")
	leased(t, "", "budget", "delete", "api", "--yes").WantOut(t, "budget api: deleted\n")
}

// A column for one limit used to erase the overrides of all others.
func TestImportKeepsOmittedLimits(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		setUpAPI(t)
		expect(t, cli.ExitOK, "key,calls\nann,5\n", "key import api -", "1 of 1 key changed")
		expect(t, cli.ExitOK, "", "key export api", "ann,pro,,70,5\n")
		expect(t, cli.ExitOK, "", "key set api ann --limit bytes=8 --for 1h", "")
		expect(t, cli.ExitOK, "key,calls\nann,5\n", "key import api -", "0 of 1 key changed")
		expect(t, cli.ExitOK, "key,calls\nann,\n", "key import api -", "1 of 1 key changed")
		expect(t, cli.ExitOK, "", "key export api", `ann,pro,,8 for \w+,\n`)
	})
}

// lateAnswer answers yes to a prompt, after it has called its function.
type lateAnswer func()

func (f lateAnswer) Read(p []byte) (int, error) { f(); return copy(p, "y\n"), nil }

func TestImportKeepsAnEditDuringItsPrompt(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		setUpAPI(t)
		isTerminal = func(any) bool { return true }
		defer func() { isTerminal = display.IsTerminal }()
		revoke := lateAnswer(func() {
			expect(t, cli.ExitOK, "", "budget set-limit api bytes --key ann --clear --yes", "")
		})
		cli.Run(clitest.WithClientOptions(t.Context()), program,
			[]string{"key", "import", "api", writeTemp(t, "key,calls\nann,\n")},
			cli.Streams{In: revoke, Out: io.Discard, Err: io.Discard})
		expect(t, cli.ExitOK, "", "key export api", "ann,pro,*\n")
	})
}

func TestSetLimitDryRunChecksTheRevision(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, _ *testcluster.Cluster) {
		expect(t, cli.ExitOK, apiFile(""), "budget apply -f -", "")
		const line = "budget set-limit api bytes 5 --dry-run --expect-revision "
		expect(t, cli.ExitConflict, "", line+"999", "the current revision is 1")
		expect(t, cli.ExitOK, "", line+"1", "would be changed")
		expect(t, cli.ExitOK, "", line+"1", "would be changed")
	})
}
