package budgetfile_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/tier"
)

// large returns a file of n budgets of four limits.
func large(n int, begin, one, between, end string) string {
	var file strings.Builder
	file.WriteString(begin)
	for i := range n {
		if i > 0 {
			file.WriteString(between)
		}
		file.WriteString(strings.Replace(one, "NAME", fmt.Sprintf("team-%05d", i), 1))
	}
	file.WriteString(end)
	return file.String()
}

const (
	inBrackets = `{"name": "NAME", "keyed": true, "limits": [
  {"metric": "requests", "amount": 600, "per": "1m"},
  {"metric": "requests", "amount": 9000, "per": "1d"},
  {"metric": "tokens", "amount": 30000, "per": "1m"},
  {"metric": "tokens", "amount": 9000000, "per": "1d"}]}`
	onLines = `  - name: NAME # "- [it's]
    keyed: true
    limits:
    - {metric: requests, amount: 600, per: 1m}
    - {metric: requests, amount: 9000, per: 1d}
    - {metric: tokens, amount: 30000, per: 1m}
    - metric: tokens
      amount: 9000000
      per: 1d
`
)

// TestLargeFiles: a large file is read in each of its forms, whole, and at places that
// are told as in a small one. The YAML library once held all of some forms as tokens, in 600 MB.
func TestLargeFiles(t *testing.T) {
	tier.Long(t)
	const n = 700
	// wrong returns a file with one wrong amount, far down, and where that is.
	wrong := func(file string) (string, string) {
		at := strings.Index(file, "team-00500")
		at += strings.Index(file[at:], "600")
		before := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(file[:at])
		return file[:at] + "-1" + file[at+3:],
			fmt.Sprintf("%d:%d", 1+strings.Count(before, "\n"), len(before)-strings.LastIndex(before, "\n"))
	}
	oneLine := strings.ReplaceAll(inBrackets, "\n", "")
	lines := large(n, "budgets:\n", onLines, "", "")
	var want []budget.Budget
	for _, tt := range []struct{ name, file string }{
		{"lines", lines},
		{"lines with other ends", strings.ReplaceAll(lines, "\n", "\r\n")},
		{"old Mac lines", strings.ReplaceAll(lines, "\n", "\r")},
		{"documents", large(n, "budgets:\n", onLines, "---\nbudgets:\n", "")},
		{"JSON", large(n, `{"budgets": [`+"\n", inBrackets, ",\n", "]}")},
		{"JSON in a line", large(n, `{"budgets": [`, oneLine, ",", "]}")},
		{"a list", large(n, "# ours\nbudgets:\n  [\n", "   "+inBrackets, ",\n", "\n  ]\n")},
		{"a list with its commas first", large(n, "budgets: [ ", inBrackets, "\n, ", "\n]\n")},
	} {
		got, err := budgetfile.Parse([]byte(tt.file))
		if want == nil {
			want = got
		}
		if err != nil || len(got) != n || !slices.EqualFunc(got, want, budget.Budget.Equal) {
			t.Errorf("%s: %d budgets, %.300v", tt.name, len(got), err)
		}
		file, at := wrong(tt.file)
		_, err = budgetfile.Parse([]byte(file))
		if text, want := fmt.Sprint(err), at+": budgets[500].limits[0].amount: -1 is not allowed; use "+
			"0..9007199254740992"; text != want {
			t.Errorf("%s: got %.300s, want %s", tt.name, text, want)
		}
	}
}

// TestProportion: ten times the budgets take no more than ten times the memory, and some.
func TestProportion(t *testing.T) {
	used := func(n int) uint64 {
		file := []byte(large(n, `{"budgets": [`, inBrackets, ",", "]}"))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := budgetfile.Parse(file); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := used(300), used(3000); many > 12*few {
		t.Errorf("300 budgets take %d bytes, 3,000 take %d", few, many)
	}
}
