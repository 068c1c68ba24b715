package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
)

// TestTraceCheck: each verdict has its exit code and its report, and --html changes neither.
func TestTraceCheck(t *testing.T) {
	dir, page := fixtures(t, "family")[0].write(t), filepath.Join(t.TempDir(), "run.html")
	r := leased(t, "", "trace", "check", dir, "--output", "json")
	var report twin.Report
	// The run admitted 350 tokens on each of three levels, and 70 calls.
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || r.code != exitOK ||
		report.Verdict != twin.Valid || report.Credits != 3*350+70 {
		t.Errorf("%v: %+v", err, r)
	}
	fleet, html := filepath.Join(dir, "fleet.jsonl"), ""
	for _, tc := range []struct {
		from, to       string // an edit of the fleet's file, in addition to the earlier ones
		code           exitCode
		out, err, html string
	}{
		{"", "", exitOK, "VALID: run r, 1 node,", "", `class="verdict valid".*</html>\n$`},
		{`(\{"kind":)"end"(.*\n)`, `$1"gap","n":7$2$0`, exitUnknown, "UNKNOWN: ",
			"leased: the trace check is inconclusive.*\n", `class="verdict unknown"`},
		{`("kind":"admit".*"n":)\d+`, "${1}9000000", exitViolation, "INVALID: ",
			"leased: the trace violates .*\n", `class="verdict invalid".*fleet.jsonl:`},
	} {
		writeFile(t, fleet, regexp.MustCompile(tc.from).ReplaceAll(readAll(t, fleet), []byte(tc.to)))
		r := leased(t, "", "trace", "check", dir)
		if r.code != tc.code || !strings.HasPrefix(r.out, tc.out) ||
			!regexp.MustCompile("^"+tc.err+"$").MatchString(r.err) {
			t.Errorf("got %+v, want %+v", r, tc)
		}
		if with := leased(t, "", "trace", "check", dir, "--html", page); with != r {
			t.Errorf("with a page: %+v; without: %+v", with, r)
		}
		if html = onlyPage(t, page); !regexp.MustCompile("(?s)" + tc.html).MatchString(html) {
			t.Errorf("no %s in the page: %.2000s", tc.html, html)
		}
	}
	if info, err := os.Stat(page); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("got %v, %v", info, err)
	}
	writeFile(t, fleet, []byte("hello\n"))
	wantError(t, leased(t, "", "trace", "check", "--html", page, dir), exitUsage, `.*fleet.jsonl:1.*`)
	if onlyPage(t, page) != html {
		t.Error("an input that is not a trace has replaced the page")
	}
}
