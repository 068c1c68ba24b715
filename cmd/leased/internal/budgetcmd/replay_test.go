package budgetcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/impact"
)

const (
	exampleBudgets = "examples/replay/budgets.yaml"
	exampleLog     = "examples/replay/access.log"
)

// inReplayExample changes to a temporary directory with a copy of examples/replay.
func inReplayExample(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(filepath.Join(dir, "examples/replay"), os.DirFS("../../../../examples/replay"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
}

func TestReplayGuideShowsTheRealOutput(t *testing.T) {
	guide := string(clitest.ReadFiles(t, "../../../../docs/guides/try-a-limit.md"))
	inReplayExample(t)
	args := []string{"replay", "-f", exampleBudgets, exampleLog}
	r := leased(t, "", args...)
	for _, want := range []string{"leased " + strings.Join(args, " "), "```text\n" + r.Out + "```"} {
		if r.Code != cli.ExitOK || !strings.Contains(guide, want) {
			t.Errorf("exit code %d, %s; the guide must have:\n%s", r.Code, r.Err, want)
		}
	}
}

func TestReplayWithKeysFileAsJSONAndHTML(t *testing.T) {
	inReplayExample(t)
	clitest.WriteFile(t, "keys.csv", []byte("key,plan\n203.0.113.99,partner\n198.51.100.7,\n"))
	r := leased(t, string(clitest.ReadFiles(t, exampleLog)), "replay", "-f", exampleBudgets, "-",
		"--keys-file", "keys.csv", "--top", "1", "-o", "json", "--html", "report.html")
	var report impact.Report
	if err := json.Unmarshal([]byte(r.Out), &report); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	if b := report.Budgets[0]; b.AffectedKeys != 2 || len(b.TopKeys) != 1 ||
		b.TopKeys[0].Key != "198.51.100.7" || report.Input.Unreadable != 1 {
		t.Errorf("got %s", r.Out)
	}
	if page := string(clitest.ReadFiles(t, "report.html")); !strings.Contains(page, "198.51.100.7") {
		t.Errorf("got %s", page)
	}
}

func TestReplayRejectsBadInput(t *testing.T) {
	inReplayExample(t)
	const tokens = "budgets: [{name: b, limits: [{metric: tokens, amount: 5, per: 1m}]"
	for _, c := range []struct{ flags, stdin, want string }{
		{"--key customer", "", `no field "customer": use --key FIELD. The fields are: .*ip`},
		{"--label team=ip", "", `no budget has the label "team".*: key`},
		{"--key ip --label key=ip", "", "use one"},
		{"--cost requests=1,token=bytes", "", `"token", must be one of: requests`},
		{"--cost bytes", "", "want NAME=FIELD or NAME=NUMBER"},
		{"--budget web", "", "must be one of: api"},
		{"--duration bytes", "", "must be FIELD:UNIT"},
		{"--time-zone Mars", "", "--time-zone: .*Mars"},
		{"--top -1", "", "--top is -1"},
		{"--strict", "", "412"},
		{"--html " + exampleLog, "", "would overwrite the input"},
		{"--keys-file missing.csv", "", "--keys-file: .*missing.csv"},
		{"missing.log", "", "missing.log"},
		{"-f - -", "", "cannot both come from stdin"},
		{"-f -", tokens + "}]", "use --cost tokens=FIELD"},
		{"-f - --budget b --key ip", tokens + "}]", "add keyed: true"},
		{"-f - --budget b --plan-field user", tokens + "}]", "needs a budget with plans"},
		{"-f -", tokens + ", parent: org}]", `the parent "org" is not defined`},
	} {
		args := append([]string{"replay", "-f", exampleBudgets, exampleLog}, strings.Fields(c.flags)...)
		leased(t, c.stdin, args...).WantError(t, cli.ExitUsage, ".*"+c.want+".*")
	}
}

func TestReplayProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		stop := showReplayProgress(&out, func() (int64, int64) { return 3e8, 12e8 })
		clitest.Sleep(3 * time.Second)
		stop()
		if want := "replaying: read 300 MB of 1,200 MB (25%)\n"; out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}
