package twin_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/leased-io/leased/spec/twin"
)

// TestScripts checks the traces in testdata, whose notation notation_test.go describes. The
// commands differ in what they print:
//
//	check    the verdict, and the lines of the summary that qualify it
//	report   the text report, and with the argument "details" also the details
//	chart    the points at which each chart changes
//
// A trace with choices, such as {10|11}, is checked once for each position in them. The argument
// "want" has the outcome of each check, so that -rewrite cannot change one.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		dir := t.TempDir()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var want []string
			var out strings.Builder
			d.ScanArgs(t, "want", &want)
			for i, outcome := range want {
				text := choose(d.Input, i)
				paths, options := record(t, text).write(dir)
				r, err := checkTwice(t, paths, options)
				printed := printResult(t, d, r, err)
				if got := outcomeOf(r); got != outcome {
					t.Errorf("%s: got %s, want %s, for\n%s\n%s", d.Pos, got, outcome, text, printed)
				}
				out.WriteString(printed)
				if r != nil {
					out.WriteString(followAdvice(t, d, r, paths, options))
				}
			}
			return strings.ReplaceAll(out.String(), dir+string(filepath.Separator), "")
		})
	})
}

var choices = regexp.MustCompile(`\{[^{}]*\|[^{}]*\}`)

// choose replaces each choice in a trace by its alternative number i, or by its last one.
func choose(text string, i int) string {
	return choices.ReplaceAllStringFunc(text, func(choice string) string {
		alternatives := strings.Split(choice[1:len(choice)-1], "|")
		return alternatives[min(i, len(alternatives)-1)]
	})
}

// checkTwice requires that two checks of a trace give the same report.
func checkTwice(t *testing.T, paths []string, options twin.Options) (*twin.Report, error) {
	t.Helper()
	options.Chart = func(_, key string) bool { return key == "named" }
	first, _ := twin.Check(paths, options)
	second, err := twin.Check(paths, options)
	if !reflect.DeepEqual(first, second) {
		t.Errorf("two checks of one trace differ:\n%+v\n%+v", first, second)
	}
	return second, err
}

// outcomeOf returns "valid", "unknown", the violated invariant, or "error".
func outcomeOf(r *twin.Report) string {
	switch {
	case r == nil:
		return "error"
	case r.Verdict == twin.Invalid:
		return r.Violation.Invariant
	}
	return string(r.Verdict)
}

var qualification = regexp.MustCompile(`^(Violation|Missing|Assumed|Not checked|Outside.*): `)

func printResult(t *testing.T, d *datadriven.TestData, r *twin.Report, err error) string {
	var out strings.Builder
	switch {
	case err != nil:
		fmt.Fprintln(&out, "error:", err)
	case d.Cmd == "report":
		err = r.WriteText(&out)
		if d.HasArg("details") {
			err = errors.Join(err, r.WriteDetails(&out))
		}
		if err != nil {
			t.Fatal(err)
		}
	case d.Cmd == "chart":
		for _, c := range r.Charts {
			fmt.Fprintf(&out, "%s, violated=%t\n", c.Name(), c.Violated)
			var last twin.Point
			for _, p := range c.Points {
				last.At = p.At
				if p != last {
					fmt.Fprintf(&out, "  %v: %d counted, %d admitted, cap %d\n",
						time.Duration(p.At).Round(time.Second), p.Counted, p.Admitted, p.Cap)
				}
				last = p
			}
		}
	default:
		lines := slices.DeleteFunc(r.Summary(), func(line string) bool {
			return !qualification.MatchString(line)
		})
		text := strings.ToUpper(string(r.Verdict)) + " " + strings.Join(lines, "\n  ")
		fmt.Fprintln(&out, strings.TrimSpace(text))
	}
	return strings.ReplaceAll(out.String(), "\n\n", "\n")
}

var advice = regexp.MustCompile(`--(from|to) (\S+Z)`)

// followAdvice requires that the period which an Unknown report recommends is Valid.
func followAdvice(t *testing.T, d *datadriven.TestData, r *twin.Report, paths []string,
	options twin.Options,
) string {
	flags := advice.FindAllStringSubmatch(strings.Join(r.Reasons, " "), -1)
	if len(flags) == 0 {
		return ""
	}
	for _, flag := range flags {
		date, err := time.Parse(time.RFC3339, flag[2])
		switch {
		case err != nil:
			t.Fatal(err)
		case flag[1] == "from":
			options.From = date
		default:
			options.To = date
		}
	}
	r, err := twin.Check(paths, options)
	printed := printResult(t, d, r, err)
	if outcomeOf(r) != "valid" {
		t.Errorf("%s: following the advice gives %s", d.Pos, printed)
	}
	return "as advised: " + printed
}
