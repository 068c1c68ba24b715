package toolcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/spec/twin"
)

// The replay example, relative to the root of a clone.
const (
	exampleBudgets = "examples/replay/budgets.yaml"
	exampleLog     = "examples/replay/access.log"
)

var (
	// goRunPath matches where "go run" puts a binary: in its work directory, or in the build cache.
	goRunPath = regexp.MustCompile(`/(go-build\d+/b\d+/exe|[0-9a-f]{64}-d)/[^/]+$`)
	// shellWord matches an argument that needs no quotes.
	shellWord = regexp.MustCompile(`^[\w./:@+,-]+$`)
)

// nextCommand suggests what to run after the demo. The command works as typed in the current
// directory, for a program that was started as arg0.
func nextCommand(arg0 string, report *demo.Report) string {
	purpose := "chart this run in a web page"
	command, args := "trace check", shellQuote(report.TraceDir)+" --html run.html"
	if report.Check.Verdict == twin.Valid && exists(exampleBudgets) && exists(exampleLog) {
		purpose = "see what a limit would have done to past traffic"
		command, args = "replay", "-f "+exampleBudgets+" "+exampleLog
	}
	line := "  " + invocation(arg0) + " " + command + " "
	if len(line)+len(args) >= 80 && filepath.Separator == '/' {
		line += "\\\n    "
	}
	return fmt.Sprintf("\nNext, %s:\n%s%s\n", purpose, line, args)
}

// invocation returns the shell words that start this program again.
func invocation(arg0 string) string {
	switch {
	case !goRunPath.MatchString(filepath.ToSlash(arg0)):
		return shellQuote(arg0)
	case exists("cmd/leased/main.go"):
		return "go run ./cmd/leased"
	}
	return "go run github.com/leased-io/leased/cmd/leased"
}

func shellQuote(word string) string {
	if shellWord.MatchString(filepath.ToSlash(word)) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
