package devcmd

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

var program = clitest.Program(func(endpoints string) *cobra.Command {
	return cli.NewRoot(NewDev(endpoints))
})

// devArgs returns a command line that uses free ports. Later flags override earlier ones.
func devArgs(more ...string) []string {
	return append([]string{"dev", "--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0",
		"--ui-listen", "127.0.0.1:0"}, more...)
}

// TestInvalidInput also checks that nothing has started: the command prints nothing else.
func TestInvalidInput(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"data/n1", "data/n2", "data/n3", "logs"} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"amount.yaml":    "budgets: [{name: a, limits: [{metric: m, amount: -1, per: 1s}]}]",
		"parent.yaml":    "budgets: [{name: a, parent: b, limits: [{metric: m, amount: 1, per: 1s}]}]",
		"logs/app.jsonl": `{"level": "info"}` + "\n",
	} {
		clitest.WriteFile(t, name, []byte(text))
	}
	for line, want := range map[string]string{
		"--nodes 4":                 `--nodes is 4: it must be 3 or 5`,
		"--nodes 5 --data-dir data": `--nodes is 5, but --data-dir data holds a cluster of 3: .*`,
		"--restart-delay -1s":       `--restart-delay is -1s: it must be positive, or 0 .*`,
		"--listen 0.0.0.0:0":        `--listen is "0.0.0.0:0": want a loopback host .*`,
		"--http-listen 8080":        `--http-listen is "8080": want a loopback host .*`,
		"--ui-listen [::1]:65536":   `--ui-listen is ".::1.:65536": want .* a port in 0..65535.*`,
		"--data-dir amount.yaml":    `--data-dir is "amount.yaml", which is a file: want a directory`,
		"--trace-dir logs":          `--trace-dir is "logs", which holds a file that is not a .*`,
		"-f amount.yaml":            `amount.yaml.*amount.*-1.*`,
		"-f parent.yaml":            `.*parent.*b.*`,
		"-f missing.yaml":           `read budgets: open missing.yaml: .*`,
		"amount.yaml":               `pass the file with -f: .*`,
	} {
		program.Run(t, "", devArgs(strings.Fields(line)...)...).WantError(t, cli.ExitUsage, want)
	}
}

func TestPortInUse(t *testing.T) {
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	address, dir := taken.Addr().String(), filepath.Join(t.TempDir(), "data")
	for _, flag := range []string{"--listen", "--http-listen", "--ui-listen"} {
		program.Run(t, "", devArgs(flag, address, "--data-dir", dir)...).WantError(t, cli.ExitFailed,
			"cannot listen on "+regexp.QuoteMeta(address)+": .* choose another with "+flag)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Errorf("%s was created", dir)
	}
}

func TestExampleRequest(t *testing.T) {
	const one, two = "{metric: a, amount: 1, per: 1s}", "{metric: b, amount: 1, per: 1s}"
	for fields, want := range map[string]string{
		"limits: [" + one + "]":               `{"budget":"x"}`,
		"keyed: true, limits: [" + one + "]":  `{"budget":"x","key":"ann"}`,
		`key: "{org}", limits: [` + one + "]": `{"budget":"x","labels":{"org":"ann"}}`,
		"limits: [" + one + "," + two + "]":   `{"budget":"x","cost":{"a":1}}`,

		"limits: [" + one + "], weights: {a: {input: 2}}": `{"budget":"x","cost":{"input":1}}`,
	} {
		file := strings.NewReader("budgets: [{name: x, " + fields + "}]")
		parsed, _, err := readBudgets([]string{"-"}, file)
		if err != nil {
			t.Fatal(err)
		}
		if got := exampleRequest(parsed.Budgets[0]); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
