package toolcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/budgetcmd"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/clustercmd"
	"github.com/leased-io/leased/spec/twin"
)

var (
	program = clitest.Program(func(endpoints string) *cobra.Command {
		return cli.NewRoot(NewTrace(), budgetcmd.NewBudget(endpoints), clustercmd.NewCluster(endpoints))
	})
	leased = program.Run
)

var exitCodes = map[twin.Verdict]cli.ExitCode{
	twin.Valid: cli.ExitOK, twin.Invalid: cli.ExitViolation, twin.Unknown: cli.ExitUnknown,
}

// checkJSON runs "leased trace check", and returns its report. The exit code must agree with it.
func checkJSON(t *testing.T, args ...string) (report twin.Report) {
	t.Helper()
	r := leased(t, "", append([]string{"trace", "check", "--output", "json"}, args...)...)
	err := json.Unmarshal([]byte(r.Out), &report)
	if err != nil || r.Code != exitCodes[report.Verdict] {
		t.Fatalf("%v: %+v", err, r)
	}
	if v := report.Violation; report.Verdict == twin.Invalid && (v == nil || len(v.Events) == 0 ||
		!strings.HasPrefix(r.Err, "leased: the trace violates "+v.Invariant+": ")) {
		t.Errorf("the violation lacks events, or differs from the message: %+v", r)
	}
	return report
}

// TestTraceCheck: each verdict has its exit code and its report, and --html changes neither.
func TestTraceCheck(t *testing.T) {
	dir, htmlPath := recorded(t, "leased parent").write(t), filepath.Join(t.TempDir(), "run.html")
	// The run admitted 100 credits on each of two levels.
	if report := checkJSON(t, dir); report.Verdict != twin.Valid || report.Credits != 2*100 {
		t.Errorf("got %+v", report)
	}
	fleet, html := filepath.Join(dir, "fleet.jsonl"), ""
	for _, tc := range []struct {
		from, to       string // an edit of the fleet's file, in addition to the earlier ones
		code           cli.ExitCode
		out, err, html string
	}{
		{"", "", cli.ExitOK, "VALID: no limit was exceeded in 2 recorded admissions (3 nodes, " +
			"1 client).\n", "", `class="verdict valid".*</html>\n$`},
		{`(\{"kind":)"end"(.*\n)`, `$1"gap","n":7$2$0`, cli.ExitUnknown, "UNKNOWN: ",
			"leased: the trace check is inconclusive.*\n", `class="verdict unknown"`},
		{`("kind":"admit".*"n":)\d+`, "${1}9000000", cli.ExitViolation, "INVALID: ",
			"leased: the trace violates .*\n", `class="verdict invalid".*fleet.jsonl:`},
	} {
		edited := regexp.MustCompile(tc.from).ReplaceAll(clitest.ReadFiles(t, fleet), []byte(tc.to))
		clitest.WriteFile(t, fleet, edited)
		r := leased(t, "", "trace", "check", dir)
		if r.Code != tc.code || !strings.HasPrefix(r.Out, tc.out) ||
			!regexp.MustCompile("^"+tc.err+"$").MatchString(r.Err) {
			t.Errorf("got %+v, want %+v", r, tc)
		}
		if withHTML := leased(t, "", "trace", "check", dir, "--html", htmlPath); withHTML != r {
			t.Errorf("with --html: %+v; without: %+v", withHTML, r)
		}
		html = clitest.ReadSoleFile(t, htmlPath)
		if !regexp.MustCompile("(?s)" + tc.html).MatchString(html) {
			t.Errorf("no %s in the report: %.2000s", tc.html, html)
		}
	}
	if info, err := os.Stat(htmlPath); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("got %v, %v", info, err)
	}
	clitest.WriteFile(t, fleet, []byte("hello\n"))
	leased(t, "", "trace", "check", "--html", htmlPath, dir).WantError(t, cli.ExitUsage,
		`.*fleet.jsonl:1.*`)
	if clitest.ReadSoleFile(t, htmlPath) != html {
		t.Error("an input that is not a trace has replaced the report")
	}
}

func TestTraceCheckRejectsBadPeriods(t *testing.T) {
	leased(t, "", "trace", "check", ".", "--from", "noon").WantError(t, cli.ExitUsage,
		`--from is "noon": it must be a month .*`)
	leased(t, "", "trace", "check", ".", "--from", "1h", "--to", "2h").WantError(t, cli.ExitUsage,
		`--from is "1h": it must be before --to, "2h".*`)
}
