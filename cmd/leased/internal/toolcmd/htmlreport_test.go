package toolcmd

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testcluster"
)

// checkHTML checks a valid trace, and returns the HTML report and the standard error.
func checkHTML(t *testing.T, dir string, flags ...string) (page, stderr string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "run.html")
	r := leased(t, "", append([]string{"trace", "check", dir, "--html", path}, flags...)...)
	if r.Code != cli.ExitOK {
		t.Fatalf("%+v", r)
	}
	return html.UnescapeString(clitest.ReadSoleFile(t, path)), r.Err
}

// chartedAccounts returns the names above a page's charts.
func chartedAccounts(page string) (names []string) {
	for _, m := range regexp.MustCompile(`<figcaption><span><b>(.*?):</b>`).
		FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return names
}

// TestHTMLReportOfRecordedRuns checks runs that use up a limit of each kind, and then stop cleanly.
func TestHTMLReportOfRecordedRuns(t *testing.T) {
	reachesTop := regexp.MustCompile(`class="admitted" d="[^"]*V0H`)
	for name := range recordings {
		t.Run(name, func(t *testing.T) {
			dir := recorded(t, name).write(t)
			page, _ := checkHTML(t, dir)
			report := checkJSON(t, dir)
			for _, u := range []*twin.Usage{report.Fullest, report.FullestInterval} {
				if u != nil && !slices.Contains(chartedAccounts(page), u.Name()) {
					t.Errorf("%s is in the summary, but the charts are of %q", u.Name(),
						chartedAccounts(page))
				}
			}
			// A replacement limit has less room, because it also counts the old leases.
			if name != "replaced" && !reachesTop.MatchString(page) {
				t.Errorf("no chart looks full:\n%s", page)
			}
			if !strings.Contains(page, "was stopped cleanly") ||
				strings.Contains(page, "lost leader") {
				t.Errorf("the leaders were stopped:\n%s", page)
			}
		})
	}
}

func TestHTMLReportChartsNamedAccounts(t *testing.T) {
	var run traceRun
	synctest.Test(t, func(t *testing.T) {
		// The key k1 admits 1 credit, and the key k60 admits 60.
		run = newRecorder(t, apiBudget("keyed: true, mode: strict, "+rateLimits["window"]),
			testcluster.Config{Nodes: 1}).run(
			func(ctx context.Context, _ *testing.T, c *client.Client) error {
				for n := range int64(60) {
					l, err := c.Limiter(ctx, "api", client.WithKey(fmt.Sprint("k", n+1)))
					if err != nil {
						return err
					}
					if d, err := l.Decide(ctx, n+1); err != nil || !d.Allowed() {
						return errors.Join(err, d.Err())
					}
				}
				return nil
			})
	})
	dir := run.write(t)
	for _, tc := range []struct {
		flags   string
		hasK1   bool
		warning string
	}{
		{"", false, ""},
		{"--key k1 --key k2", true, ""},
		{"--budget api --key k1", true, ""},
		{"--key k1 --key K2", true, `--key "K2" matches no account that was used`},
		{"--budget apy", false, `--budget "apy" matches no account that was used`},
		{"--budget apy --key k1", false, `--key "k1" matches no account of a named budget`},
		{"--budget api", false, "The report has room for 50 charts"},
	} {
		page, stderr := checkHTML(t, dir, strings.Fields(tc.flags)...)
		names := chartedAccounts(page)
		if slices.Contains(names, `api, key "k1"`) != tc.hasK1 || names[0] != `api, key "k60"` {
			t.Errorf("%s: the charts are of %q", tc.flags, names)
		}
		if (stderr == "") != (tc.warning == "") || !strings.Contains(stderr, tc.warning) ||
			!strings.Contains(page, tc.warning) {
			t.Errorf("%s: want %q on the page and in %q", tc.flags, tc.warning, stderr)
		}
	}
	for _, flag := range []string{"--budget", "--key"} {
		leased(t, "", "trace", "check", dir, flag, "api").WantError(t, cli.ExitUsage,
			`--budget and --key select the charts .* add --html FILE.*`)
	}
}

// TestTraceCheckInvalidHTMLPath checks that an unwritable --html path fails before the check runs.
func TestTraceCheckInvalidHTMLPath(t *testing.T) {
	dir := recorded(t, "leased parent").write(t)
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing", "run.html"),
		os.DevNull} {
		leased(t, "", "trace", "check", dir, "--html", path).WantError(t, cli.ExitUsage,
			`--html: .*`+regexp.QuoteMeta(path)+`.*`)
	}
}

// TestHTMLReportCommitFailure checks that a failed rename names the path and leaves no temporary
// file.
func TestHTMLReportCommitFailure(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.html")
	h, err := cli.CreateHTMLFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(path, 0o755); err != nil { // the path is taken in the meantime
		t.Fatal(err)
	}
	err = h.Commit(func(io.Writer) error { return nil })
	h.Discard()
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != 1 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}
