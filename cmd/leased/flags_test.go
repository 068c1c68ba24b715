package main

import (
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

// TestArgumentsAsTyped: a variable that was not set once stood for all keys, and a URL for a node
// was called until the timeout.
func TestArgumentsAsTyped(t *testing.T) {
	clitest.Offline(t)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"budget", "set-limit", "llm", "tokens", "5", "--key", ""}, "--key is empty: .*"},
		{[]string{"budget", "get", "llm", "--key="}, "--key is empty: .*"},
		{[]string{"budget", "get", ""}, "argument 1 is empty: .*"},
		{[]string{"budget", "apply", "-f", ""}, "--file is empty: .*"},
		{[]string{"budget", "apply", "-f", "a.yaml", "-f", ""}, "--file is empty: .*"},
		{[]string{"budget", "list", "--endpoints", ""}, "--endpoints is empty: .*"},
		{[]string{"demo", "--input", ""}, "--input is empty: .*"},
		{[]string{"trace", "check", "x", "--html", ""}, "--html is empty: .*"},
		{[]string{"budget", "list", "--endpoints", "http://127.0.0.1:7101"},
			`--endpoints: .*endpoint "http://127.0.0.1:7101": want only host:port`},
		{[]string{"budget", "list", "--endpoint", "x"},
			"unknown flag: --endpoint: did you mean --endpoints[?]; .*"},
		{[]string{"budgets", "list"},
			`unknown command "budgets" for "leased": did you mean budget[?]; .*`},
		{[]string{"demo", "a.csv"}, "pass the file with --input: leased demo --input a.csv; .*"},
		{[]string{"budget", "list", "--endpoints", "127.0.0.1:1", "127.0.0.1:2"},
			`leased budget list takes no arguments, but got "127.0.0.1:2": .*`},
		{[]string{"budget", "list", "--endpoints", "127.0.0.1:1/"}, `--endpoints: .*want host:port .*`},
		{[]string{"budget", "aply"},
			`budget has no command "aply": did you mean apply[?] available commands: .*`},
		{[]string{"budget", "list", "--timeout", "60"},
			"invalid argument \"60\" for \"--timeout\" flag: ambiguous, could mean 60s or 60m: " +
				"add a unit; .*"},
		{[]string{"budget", "aply", "-f", "x"}, `budget has no command "aply": did you mean apply[?] .*`},
		{[]string{"buget", "list", "--output", "json"},
			`unknown command "buget" .*: did you mean budget[?].*`},
		{[]string{"status", "--json"}, "unknown flag: --json: did you mean --output json[?]; .*"},
		{[]string{"help", "budgt"}, `unknown command "budgt" for "leased": did you mean budget[?]; .*`},
		{[]string{"help", "budget", "aply"}, `budget has no command "aply": did you mean apply[?] .*`},
		{[]string{"budget", "apply", "-f", "testdata"},
			".*testdata is a directory: specify the files in it"},
		{[]string{"budget", "set-limit", "llm", "tokens", "-5"}, ".*: a negative number is not .*"},
		{[]string{"budget", "patch", "llm", "--set", "tokens", "5"},
			`leased budget patch takes one argument, NAME, but got "5": .*`},
		{[]string{"budget", "get", "llm", "--label", "org=a,team=b"},
			`.* could be one label or several: repeat --label for "team=b"; .*`},
		{[]string{"budget", "list", "--token-file", "missing"}, "invalid argument: token: open .*"},
		{[]string{"cert", "n1", "--valid", "20000d"}, "--valid 20000d is not allowed: .* at most 3650d"},
		{[]string{"serve", "--max-calls", "0100"},
			`.* "--max-calls" flag: ambiguous, could mean 100 or octal 64: .*`},
		{[]string{"budget", "set-limit", "llm", "tokens", "010"},
			`amount: "010" is not allowed: ambiguous, could mean 10 or octal 8: .*`},
		{[]string{"budget", "set-limit", "llm", "tokens", "1,000"},
			`amount: "1,000" .* 1000 or 1.000: .*`},
	} {
		leased(t, "", c.args...).WantError(t, cli.ExitUsage, c.want)
	}
}
