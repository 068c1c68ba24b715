package budgetcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/accountkey"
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
		{"--ipv6-prefix 129", "", "must be in 1..128"},
		{"--key user", "", `every request was skipped: .*access.log:\d+: .*read from user`},
		{"--budget-field path", "", "every request was skipped: .*path names no budget"},
		{"--strict", "", "412"},
		{"--max-keys -1", "", "must be at least 1"},
		{"--max-keys 40", "", `more than 40 keys \(most in budget "api"\).*raise --max-keys`},
		{"--key user,", "", "empty field name"},
		{"--key user,customer", "", `no field "customer"`},
		{"--pattern $time --format csv", "", "use one"},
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

func TestReplayAddressesAndWarnings(t *testing.T) {
	inReplayExample(t)
	const v6 = "ip @2001:db8::1,20 @2001:DB8:0::2,20"
	for name, text := range map[string]string{"address.csv": "key,plan\n2001:db8::1,partner\n",
		"network.csv": "key,plan\n2001:db8::/64,partner\n",
		"hash.csv":    "key,plan\n" + accountkey.Secret("t0ken") + ",partner\n",
		"port.csv":    "key,plan\n192.0.2.1:80,partner\n",
		"copy.csv":    "time,key,n\n2025-10-26 02:30,a,1",
		"ip.yaml": "budgets: [{name: b, key: 'x/{ip}', limits: [{metric: requests, amount: 30, " +
			"per: 1m}]}]"} {
		clitest.WriteFile(t, name, []byte(text))
	}
	for _, c := range []struct{ log, flags, want string }{
		{v6, "", `deny 1 of 2 .*2001:db8::/64.*grouped by /64`},
		{v6, "-f ip.yaml --budget b", `deny 1 of 2 `},
		{v6, "--ipv6-prefix 48", `2001:db8::/48`},
		{v6, "--keys-file network.csv", `plan partner +0 +40`},
		{v6, "--keys-file address.csv", `plan partner +0 +40`},
		{"key @t0ken,40", "--keys-file hash.csv", `plan partner +0 +40`},
		{"ip @192.0.2.1,1", "--keys-file port.csv", `Warning: no key of.*has a port`},
		{"ip @2001:DB8::1,40", "--ipv6-prefix 0", `2001:DB8::1 `},
		{"key @2001:DB8::1,40", "", `2001:DB8::1 `},
		{"remote_addr @::ffff:192.0.2.1,20 @192.0.2.1,20", "--key remote_addr", `deny 1 of 2 `},
		{"key @a,1", "--keys-file network.csv", `Warning: no key of --keys-file .*"a"`},
		{"key @a,1", "copy.csv", `Warning: .* counted twice`},
		{"key @a,1", "--time-zone Europe/Berlin", `hour that repeats`},
		{"key,requests @a,5,1", "", `Warning: .*--cost requests=requests`},
		{"key,plan @a,partner,1", "", `Warning: .*--plan-field plan`},
		{"ip,forwarded_for @::1,::2,1 @::1,-,1", "", `Warning: .* 1 request\..*--key forwarded_for,ip`},
		{"ip,forwarded_for @::1,::2,1", "--key ip", `key=ip`},
		{"ip,forwarded_for @::1,::1,1", "", `key=ip`},
		{"key @a,1 @,1", "", `Skipped 1 request`},
		{"key @a,1 @,1", "--strict", `^leased: standard input:3: the key`},
	} {
		log := "time," + strings.Replace(c.log, " @", ",n @", 1)
		args := append([]string{"replay", "-f", exampleBudgets, "-"}, strings.Fields(c.flags)...)
		if !strings.Contains(log, "requests") {
			args = append(args, "--cost", "requests=n")
		}
		r := leased(t, strings.ReplaceAll(log, " @", "\n2025-10-26 02:30,"), args...)
		if !regexp.MustCompile("(?s)"+c.want).MatchString(r.Out+r.Err) ||
			strings.Count(r.Out, "Warning") != strings.Count(c.want, "Warning") {
			t.Errorf("%s %s: got %+v, want %s", c.log, c.flags, r, c.want)
		}
	}
}
