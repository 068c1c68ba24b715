package budgetfile_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/errtext"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata/mistakes.txt")

// TestFirstMistakes compares the messages for a newcomer's mistakes with testdata/mistakes.txt.
// Each case has the fields of a limit, the fields of a budget, or a file; OK is a valid limit.
// The indented lines below it are the messages.
func TestFirstMistakes(t *testing.T) {
	const path = "testdata/mistakes.txt"
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	frames := map[string]string{"file": "%s", "budget": "budgets: [{name: api, %s}]",
		"limit": "budgets: [{name: api, limits: [{metric: requests, %s}]}]"}
	var got strings.Builder
	for line := range strings.Lines(string(want)) {
		level, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if level == "" {
			continue
		}
		text = strings.ReplaceAll(text, "OK", "{metric: requests, amount: 10, per: 1m}")
		text = strings.ReplaceAll(text, `\n`, "\n")
		message := "valid"
		file := budgetfile.File{Data: fmt.Appendf(nil, frames[level], text)}
		if parsed, err := budgetfile.ParseFiles(file); err != nil {
			message = err.Error()
		} else if len(parsed.Warnings) > 0 {
			message = "warning: " + strings.Join(parsed.Warnings, "\n")
		}
		if again := errtext.Reword(message); again != message {
			t.Errorf("%q is reworded a second time: %q", message, again)
		}
		got.WriteString(line + "  " + strings.ReplaceAll(message, "\n", "\n  ") + "\n")
	}
	if *rewrite {
		if err := os.WriteFile(path, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if got.String() != string(want) {
		t.Errorf("%s differs; run the test with -rewrite and read the diff. got\n%s", path, &got)
	}
}
