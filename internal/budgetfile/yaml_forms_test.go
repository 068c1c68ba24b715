package budgetfile_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

const plain = `budgets:
  - name: chat
    limits:
      - {metric: requests, amount: 500, per: 1m}
      - {metric: tokens, amount: 30_000, per: 1h}
`

// TestFormsOfAFile: one budget file as editors, shells and programs save and write it. The values
// of a file that is read must be those that were meant, which is why they are compared.
func TestFormsOfAFile(t *testing.T) {
	want, err := budgetfile.Parse([]byte(plain))
	if err != nil {
		t.Fatal(err)
	}
	utf16 := func(e unicode.Endianness, b unicode.BOMPolicy) string {
		text, err := unicode.UTF16(e, b).NewEncoder().String(plain)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	change := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	for name, file := range map[string]string{
		"UTF-8 with a mark":    "\ufeff" + plain,
		"UTF-16 of PowerShell": utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big-endian":   utf16(unicode.BigEndian, unicode.UseBOM),
		"Windows lines":        change("\n", "\r\n"),
		"old Mac lines":        change("\n", "\r"),
		"no last line end":     strings.TrimSpace(plain),
		"blank lines":          change("\n", "\n\n  \n"),
		"blanks at line ends":  change("\n", "  \t\n"),
		"comments":             "# ours\n" + change("\n", " # this\n"),
		"a comment of Windows": "# caf\xe9\n" + plain,
		"version":              "%YAML 1.2\n---\n" + plain,
		"version 1.1":          "%YAML 1.1 # old\r\n---\r\n" + plain,
		"empty documents":      "---\n---\n\n---\n# none\n---\n" + plain + "---\n...\n---\n",
		"null documents":       "null\n---\n~\n---\n" + plain,
		"wider": change("  - n", "    -   n", "    l", "        l", "      -",
			"          -"),
		"not indented lists":      change("\n  ", "\n"),
		"quoted":                  change("chat", `"chat"`, "500", `"500"`, "1m", "'1m'"),
		"no blanks after colons":  change(": requests", ":requests", ": 500", ":500", ": 1m", ":1m"),
		"exponent":                change("500", "5e2", "30_000", "3e4"),
		"decimals of zero":        change("500", "500.0", "30_000", "30000.00"),
		"groups with blanks":      change("30_000", "30 000"),
		"groups with apostrophes": change("30_000", "30'000"),
		"groups of a spreadsheet": change("30_000", "30\u202f000"),
		"words":                   change("1m", "1 minute", "1h", "60 min"),
		"short":                   change("1m", "1min", "1h", "1hr"),
		"other":                   change("1m", "60 s", "1h", "0.5h30m"),
		"JSON": `{"budgets":[{"name":"chat","limits":[{"metric":"requests","amount":500,"per":"1m"},` +
			`{"metric":"tokens","amount":3.0e4,"per":"1h"}]}]}`,
		"JSON on lines": "{\n\t\"budgets\": [\n\t\t{\n\t\t\t\"name\": \"chat\",\n\t\t\t\"limits\": [\n" +
			"\t\t\t\t{\"metric\": \"requests\", \"amount\": 500, \"per\": \"1m\"},\n" +
			"\t\t\t\t{\"metric\": \"tokens\", \"amount\": 30000, \"per\": \"1h\"}\n\t\t\t]\n\t\t}\n\t]\n}\n",
	} {
		got, err := budgetfile.Parse([]byte(file))
		if err != nil || len(got) != 1 || !got[0].Equal(want[0]) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// TestCauses: what people see in a file, and not what a parser stumbles over further down.
func TestCauses(t *testing.T) {
	change := func(old, to string) string { return strings.Replace(plain, old, to, 1) }
	fenced := "```yaml\n" + plain + "```\n"
	for want, file := range map[string]string{
		"2:1: found a tab: indent YAML with spaces only": change("  -", "\t-"),
		"2:10: U+00A0 is an invisible or non-standard space character: use " +
			"a plain space": change(": chat", ":\u00a0chat"),

		"2:9: missing space after the colon: name: chat": change(": chat", ":chat"),

		"1:1: ``` is a Markdown code fence: remove this line": fenced,

		"1:1: // does not start a comment " +
			"in YAML: use #": "// ours\n{\"budgets\": []}",
		`4:18: “ is a typographic quote: use " or '`:              change("requests", "“requests”"),
		"5:34: 30,000: the comma ends the value here: use 30_000": change("30_000", "30,000"),

		"the file is binary, or UTF-16 without a byte-order mark: save it as UTF-8": "b\x00u\x00",
		"1:13: budgets: 5 is not allowed; use a list, such as [{name: api, limits: " +
			"[...]}]": `{"budgets": 5}`,

		"the file is compressed: decompress it first": "\x1f\x8b\b\x00",

		"2:14: byte 0xE9 is not valid UTF-8: save the file as UTF-8; it may use a legacy encoding, " +
			"such as Windows-1252": change("chat", "caf\xe9"),
		"4:48: budgets[0].limits[0].align: \"Day\" is not allowed: did you mean day? Valid names: " +
			"minute, hour, day, week, month": change("per: 1m", "align: Day, zone: Europe/Berlin"),
		"4:36: budgets[0].limits[0].amount: \"1,000\" is not allowed: ambiguous, could mean 1000 or " +
			"1.000: write a whole number without separators, or use _": change("500", `"1,000"`),
		"4:36: budgets[0].limits[0].amount: \"1M\" is not allowed: ambiguous, could mean 1000000 or " +
			"1048576: write the number in full": change("500", "1M"),
		"4:46: budgets[0].limits[0].per: \"1M\" is not allowed: ambiguous, could mean 1 minutes " +
			"(1m) or months": change("1m", "1M"),
		`4:46: budgets[0].limits[0].per: "1 month" is not allowed: months differ in length: write ` +
			`30d, or align: month`: change("1m", "1 month"),
	} {
		_, err := budgetfile.Parse([]byte(file))
		if err == nil || err.Error() != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// TestManyOfAKind: a mistake in a template was once told for each of 20,000 budgets, in a line of
// two megabytes.
func TestManyOfAKind(t *testing.T) {
	var file strings.Builder
	file.WriteString("budgets:\n")
	for i := range 100 {
		fmt.Fprintf(&file, "- {name: b%d, limits: [{metric: m, amount: -1, per: 1m}]}\n", i)
	}
	_, err := budgetfile.Parse([]byte(file.String()))
	if err == nil {
		t.Fatal("no error")
	}
	lines := strings.Split(err.Error(), "\n")
	if last := "and 90 more of budgets[].limits[].amount"; len(lines) != 11 || lines[10] != last {
		t.Errorf("got %d lines, the last is %q", len(lines), lines[len(lines)-1])
	}
	if all := err.(interface{ Unwrap() []error }).Unwrap(); len(all) != 100 {
		t.Errorf("%d problems are joined, want 100", len(all))
	}
}

func TestManyUnknownTopLevelFields(t *testing.T) {
	var file strings.Builder
	for i := range 12 {
		fmt.Fprintf(&file, "field%d: 1\n", i)
	}
	const want = "\nand 2 more of the top-level fields"
	if _, err := budgetfile.Parse([]byte(file.String())); !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want the last line %q", err, want)
	}
}

// TestParseFiles: files that are read together are one, and each problem is told with its file.
func TestParseFiles(t *testing.T) {
	team := "budgets: [{name: team, parent: chat, limits: [{metric: tokens, amount: 5, per: 1m}]}]\n"
	got, err := budgetfile.ParseFiles(budgetfile.File{Name: "a", Data: []byte(team)},
		budgetfile.File{Name: "b", Data: []byte(plain)})
	if err != nil || len(got.Budgets) != 2 {
		t.Fatalf("got %+v, %v", got, err)
	}
	at := got.Place("team", &budget.FieldError{Field: "parent", Value: `"x"`, Allowed: "y"})
	if want := `a:1:32: budgets[0].parent: "x" is not allowed; use y`; at.Error() != want {
		t.Errorf("got %s, want %s", at, want)
	}
	_, err = budgetfile.ParseFiles(budgetfile.File{Name: "a", Data: []byte(plain)},
		budgetfile.File{Name: "b", Data: []byte(plain)}, budgetfile.File{Name: "c", Data: nil})
	want := "b:2:11: budgets[0].name: \"chat\" is not allowed; use a unique name (already defined " +
		"at " +
		"a:2:11)\nc: budgets: missing; want 1 or more budgets"
	if err == nil || err.Error() != want {
		t.Errorf("got %v\nwant %s", err, want)
	}
}

func TestParseAmount(t *testing.T) {
	for text, want := range map[string]budget.Credits{
		"0": 0, "5": 5, "-5": -5, "1_000": 1000, "1,000,000": 1e6, "1.000.000": 1e6, "12 000": 12000,
		"1e6": 1e6, "1.5e3": 1500, "2E+3": 2000, "10.0": 10, "4808,00": 4808, "12345.000": 12345,
		"0.000": 0, "9007199254740992": 1 << 53,
	} {
		if got, err := budgetfile.ParseAmount(text); err != nil || got != want {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "_", "+1", "1,000", "1.000", "999,999", "010", "0x10", "1.5",
		"1e-1", "1.5e0", "1e99", "9007199254740993e0", "12 00", "1k", "1M", "many", "१२", "1 ", "NaN",
		"Inf", "--5"} {
		if got, err := budgetfile.ParseAmount(text); err == nil {
			t.Errorf("%q is read as %d", text, got)
		}
	}
}

func TestParsePerOfWords(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"30s": 30 * time.Second, "1w": 168 * time.Hour, "2 weeks": 336 * time.Hour,
		"1 hour 30 minutes": 90 * time.Minute, "1d12h": 36 * time.Hour, "1.5h": 90 * time.Minute,
		"5 Min": 5 * time.Minute, "250 ms": 250 * time.Millisecond, "1D": 24 * time.Hour,
	} {
		if got, err := budgetfile.ParsePer(text); err != nil || got != want {
			t.Errorf("%q: got %s, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "60", "1M", "1 month", "minute", "1 fortnight", "-1m", "1m-",
		"99999999999999w", "1 2 m", "m", "1:30"} {
		if got, err := budgetfile.ParsePer(text); !errors.Is(err, budget.ErrPer) {
			t.Errorf("%q: got %s, %v", text, got, err)
		}
	}
}
