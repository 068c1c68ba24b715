package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

// changedDefaults maps a recorded flag default to the one that replaces it.
// docs/reference/compatibility.md lists these changes. An empty --log-store still opens every
// directory that "boltdb" opened.
var changedDefaults = strings.NewReplacer(
	`--log-store string "boltdb"`, `--log-store string ""`,
	`demo --limiters int "50"`, `demo --limiters int "200"`,
	`serve --count-downtime bool "false"`, `serve --count-downtime bool "true"`,
	`throttlekit --data-dir string ""`, `throttlekit --data-dir string "leased-throttlekit"`,
)

// TestPromises compares what scripts may rely on with testdata/promises.txt, which has that of
// every release: commands, flags with their types and defaults, and exit codes. Each of its lines
// must still hold. With -rewrite, new lines are added to it.
func TestPromises(t *testing.T) {
	today := map[string]bool{}
	commandLines(today, newRoot(""))
	for _, row := range cli.ExitCodes {
		today[fmt.Sprintf("exit %d", row.Code)] = true
	}
	for _, err := range []error{
		client.ErrUnknownBudget, client.ErrInvalid, client.ErrMisfit, client.ErrQuorum,
		client.ErrConflict, client.ErrUnavailable,
	} {
		name := strings.TrimPrefix(err.Error(), "leased: ")
		today[fmt.Sprintf("exit %d for client: %s", cli.ExitCodeOf(err), name)] = true
	}
	checkPromises(t, today, false)
}

// checkPromises compares today's lines with the recorded ones, either about JSON or about the rest.
func checkPromises(t *testing.T, today map[string]bool, aboutJSON bool) {
	t.Helper()
	const file = "testdata/promises.txt"
	for line := range strings.Lines(string(clitest.ReadFiles(t, file))) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "json ") == aboutJSON && !today[changedDefaults.Replace(line)] {
			t.Errorf("no longer holds: %s", line)
		}
		today[line] = true
	}
	if *rewrite {
		all := strings.Join(slices.Sorted(maps.Keys(today)), "\n") + "\n"
		clitest.WriteFile(t, file, []byte(all))
	}
}

// commandLines describes a command, its flags, and all commands below it.
func commandLines(lines map[string]bool, cmd *cobra.Command) {
	path := cmd.CommandPath()
	lines["command "+path] = true
	describe := func(f *pflag.Flag) {
		if f.Name == "exit-on-stdin-eof" {
			return // hidden: only "leased dev" passes it, to nodes of the same binary
		}
		names := []string{"--" + f.Name}
		if f.Shorthand != "" {
			names = append(names, names[0]+" -"+f.Shorthand)
		}
		for _, name := range names {
			lines[fmt.Sprintf("flag %s %s %s %q", path, name, f.Value.Type(), defaultOf(f))] = true
		}
	}
	cmd.LocalFlags().VisitAll(describe)
	cmd.InheritedFlags().VisitAll(describe)
	for _, sub := range cmd.Commands() {
		commandLines(lines, sub)
	}
}

// defaultOf returns a flag's default. The value of a duration is promised, and its notation is not.
func defaultOf(f *pflag.Flag) string {
	if d, err := budget.ParsePer(f.DefValue); err == nil && f.Value.Type() == "duration" {
		return d.String()
	}
	return f.DefValue
}
