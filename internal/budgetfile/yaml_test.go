package budgetfile_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

func TestParse(t *testing.T) {
	got, err := budgetfile.Parse([]byte(`# two policies
budgets:
  - name: chat
    keyed: true
    limits:
      - {metric: tokens, amount: 30_000, per: 1m, kind: window}
      - metric: requests
        amount: 100
        per: "1m"
      - {metric: requests, amount: 5000, per: 1d}
  - name: "db"
    limits: [{metric: queries, amount: 1, per: 10ms}]
---
# a third, in its own document
budgets: [{name: web, keyed: false, limits: [{metric: m, amount: 9007199254740992, per: 400d}]}]
---
`))
	if err != nil {
		t.Fatal(err)
	}
	want := []budget.Budget{
		{Name: "chat", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Kind: "window", Amount: 100, Per: time.Minute},
			{Metric: "requests", Kind: "window", Amount: 5000, Per: 24 * time.Hour},
			{Metric: "tokens", Kind: "window", Amount: 30_000, Per: time.Minute},
		}},
		{Name: "db", Limits: []budget.Limit{
			{Metric: "queries", Kind: "window", Amount: 1, Per: 10 * time.Millisecond}}},
		{Name: "web", Limits: []budget.Limit{
			{Metric: "m", Kind: "window", Amount: budget.MaxAmount, Per: budget.MaxPer}}},
	}
	if len(got) != len(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for i := range want {
		if !got[i].Equal(want[i]) {
			t.Errorf("budget %d:\ngot  %v\nwant %v", i, got[i], want[i])
		}
	}
}

// one is a file of one budget whose only limit is given.
func one(limit string) string {
	return "budgets:\n- name: b\n  limits:\n  - " + limit + "\n"
}

func TestParseRefuses(t *testing.T) {
	const (
		integer = " is not allowed; use an integer, 0..9007199254740992"
		per     = " is not allowed; use 10ms..400d, with its unit, such as 30s, 1h30m or 1d"
	)
	unit := func(n string) string {
		return " is not allowed: ambiguous, could mean " + n + "s or " + n + "m: add a unit"
	}
	tests := []struct{ name, file, want string }{
		{"empty", "", "budgets: missing; want 1 or more budgets"},
		{"comment only", "# soon\n", "budgets: missing; want 1 or more budgets"},
		{"empty documents", "---\n---\n", "budgets: missing; want 1 or more budgets"},
		{"empty list", "budgets: []\n",
			"1:10: budgets: an empty list is not allowed; use 1 or more budgets"},
		{"null", "budgets:\n", "1:9: budgets: null is not allowed; use a list, such as [{name: api, " +
			"limits: [...]}]"},
		{"a list", "- name: b\n", "1:1: file: a list is not allowed; use a mapping of budgets"},
		{"text", "budgets\n", `1:1: file: "budgets" is not allowed; use a mapping of budgets`},
		{"no budgets field", "{}\n", "1:1: budgets: missing; want a list, such as [{name: api, limits: " +
			"[...]}]"},
		{"budget is text", "budgets: [b]\n",
			`1:11: budgets[0]: "b" is not allowed; use a mapping of name, keyed, key, parent, limits, ` +
				`weights, mode, degraded, unlimited, sharing, plans, keys, keys_file, history, ` +
				"regional, default_metric"},
		{"unknown at top", "budget: []\nbudgets: [{name: b, limits: [{metric: m, amount: 1, per: 1m}]}]",
			`1:1: "budget": unknown field: did you mean budgets? Valid names: budgets`},
		{"unknown in budget", "budgets:\n- nam: b\n",
			"2:3: budgets[0].\"nam\": unknown field: did you mean name? Valid names: name, " +
				"keyed, key, parent, limits, weights, mode, degraded, unlimited, sharing, plans, keys, " +
				"keys_file, history, regional, default_metric\n2:3: " +
				"budgets[0].name: missing; want text\n2:3: budgets[0].limits: missing; want a list, such as " +
				"[{metric: requests, amount: 100, per: 1m}]"},
		{"unknown in limit", one("{metric: m, amount: 1, per: 1m, brust: 2}"),
			"4:37: budgets[0].limits[0].\"brust\": unknown field: did you mean burst? Valid " +
				"names: metric, kind, amount, per, slots, burst, align, zone, first_hit"},
		{"key that is no text", one("{metric: m, amount: 1, per: 1m, 7: 2}"),
			`4:37: budgets[0].limits[0]."7": unknown field: use one of ` +
				"metric, kind, amount, per, slots, burst, align, zone, first_hit"},
		{"repeated field", one("{metric: m, amount: 1, per: 1m, amount: 2}"),
			"4:37: budgets[0].limits[0].amount: is repeated: use each field at most once"},
		{"repeated name", "budgets:\n" +
			"- {name: b, limits: [{metric: m, amount: 1, per: 1m}]}\n" +
			"- {name: b, limits: [{metric: m, amount: 2, per: 1m}]}\n",
			`3:10: budgets[1].name: "b" is not allowed; use a unique name (already defined at 2:10)`},
		{"name is a truth", "budgets:\n- {name: true, limits: [{metric: m, amount: 1, per: 1m}]}\n",
			"2:10: budgets[0].name: true is not allowed; use a string, quoted if it looks like another " +
				"type"},
		{"name is bad", "budgets:\n- {name: a b, limits: [{metric: m, amount: 1, per: 1m}]}\n",
			`2:10: budgets[0].name: "a b" is not allowed; use ` +
				`1..128 characters of a-z A-Z 0-9 . _ - / :, starting with a letter or digit`},
		{"keyed is text", "budgets:\n- {name: b, keyed: sure, limits: [{metric: m, amount: 1, per: 1m}]}",
			`2:20: budgets[0].keyed: "sure" is not allowed; use true or false`},
		{"no limits", "budgets:\n- name: b\n",
			"2:3: budgets[0].limits: missing; want a list, such as [{metric: requests, amount: 100, per: " +
				"1m}]"},
		{"empty limits", "budgets:\n- name: b\n  limits: []\n",
			"3:11: budgets[0].limits: 0 limits is not allowed; use 1..16 limits"},
		{"limits a mapping", "budgets:\n- name: b\n  limits: {metric: m}\n",
			"3:11: budgets[0].limits: a mapping is not allowed; use a list, such as [{metric: requests, " +
				"amount: 100, per: 1m}]"},
		{"limit is null", one("~"),
			"4:5: budgets[0].limits[0]: null is not allowed; use " +
				"a mapping of metric, kind, amount, per, slots, burst, align, zone, first_hit"},
		{"duplicate limit", one("{metric: m, amount: 1, per: 1h}\n  - {metric: m, amount: 2, per: 60m}"),
			`5:5: budgets[0].limits[1]: "m" per 1h repeats limits[0]: remove one, or change its metric, ` +
				`kind or period`},
		{"metric", one("{metric: Tokens, amount: 1, per: 1m}"),
			`4:14: budgets[0].limits[0].metric: "Tokens" is not allowed; use ` +
				`1..128 characters of a-z 0-9 _, starting with a letter or digit`},
		{"kind", one("{metric: m, kind: rolling, amount: 1, per: 1m}"),
			`4:23: budgets[0].limits[0].kind: "rolling" is not allowed: did you mean sliding? Valid ` +
				`names: window, sliding, bucket, concurrency`},
		{"burst of an aligned window", one("{metric: m, amount: 1, align: hour, burst: 2}"),
			"4:48: budgets[0].limits[0].burst: 2 needs a token bucket: remove burst, or use a limit of " +
				"kind bucket"},
		{"large burst of a window", one("{metric: m, amount: 1000, per: 1d, burst: 900000}"),
			"4:47: budgets[0].limits[0].burst must be at most 398009 at 1000 per 1d, but is 900000"},
		{"no burst", one("{metric: m, kind: bucket, amount: 1, per: 1m, burst: 0}"),
			"4:58: budgets[0].limits[0].burst: 0 is not allowed; use " +
				"1..9007199254740992, and only with kind bucket"},
		{"burst too large for its rate",
			one("{metric: m, kind: bucket, amount: 1000, per: 1d, burst: 900000}"),
			"4:61: budgets[0].limits[0].burst must be at most 398009 at 1000 per 1d, but is 900000"},
		{"no slots", one("{metric: m, kind: sliding, amount: 1, per: 1m, slots: 0}"),
			"4:59: budgets[0].limits[0].slots: 0 is not allowed; use 1..60, and only with kind sliding"},
		{"slots of a bucket", one("{metric: m, kind: bucket, amount: 1, per: 1m, slots: 5}"),
			"4:58: budgets[0].limits[0].slots: 5 needs kind sliding, whose window it divides: remove " +
				"slots; to limit work in progress, use kind concurrency and amount"},
		{"too many slots", one("{metric: m, kind: sliding, amount: 1, per: 100ms, slots: 20}"),
			"4:62: budgets[0].limits[0].slots: 20 is not allowed; use " +
				"at most 10, so that each of them is 10ms of the period 100ms"},
		{"kind is null", one("{metric: m, kind: , amount: 1, per: 1m}"),
			"4:23: budgets[0].limits[0].kind: null is not allowed; use a string, quoted if it looks like " +
				"another type"},

		{"amount -1", one("{metric: m, amount: -1, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: -1 is not allowed; use 0..9007199254740992"},
		{"amount too large", one("{metric: m, amount: 9007199254740993, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: 9007199254740993 is not allowed; use 0..9007199254740992"},
		{"amount huge", one("{metric: m, amount: 99999999999999999999, per: 1m}"),
			`4:25: budgets[0].limits[0].amount: 99999999999999999999` + integer},
		{"amount negative", one("{metric: m, amount: -1, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: -1 is not allowed; use 0..9007199254740992"},
		{"amount fraction", one("{metric: m, amount: 1.5, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: 1.5" + integer},
		{"amount with exponent and fraction", one("{metric: m, amount: 15e-1, per: 1m}"),
			`4:25: budgets[0].limits[0].amount: 15e-1` + integer},
		{"amount octal", one("{metric: m, amount: 010, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: 010 is not allowed: ambiguous, could mean 10 or octal 8: " +
				"remove the leading zero"},
		{"amount hex", one("{metric: m, amount: 0x10, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: 0x10" + integer},
		{"amount signed", one("{metric: m, amount: +1, per: 1m}"),
			"4:25: budgets[0].limits[0].amount: +1" + integer},
		{"amount missing", one("{metric: m, per: 1m}"),
			"4:5: budgets[0].limits[0].amount: missing; want an integer, 0..9007199254740992"},
		{"amount a list", one("{metric: m, amount: [1], per: 1m}"),
			"4:25: budgets[0].limits[0].amount: a list" + integer},

		{"per a number", one("{metric: m, amount: 1, per: 60}"),
			"4:33: budgets[0].limits[0].per: 60" + unit("60")},
		{"per a quoted number", one(`{metric: m, amount: 1, per: "60"}`),
			`4:33: budgets[0].limits[0].per: "60"` + unit("60")},
		{"per in words", one("{metric: m, amount: 1, per: minute}"),
			"4:33: budgets[0].limits[0].per: \"minute\" is not allowed: ambiguous, could mean a duration " +
				"of one minute (1m) or a calendar period (align: minute)"},
		{"per missing", one("{metric: m, amount: 1}"),
			"4:5: budgets[0].limits[0].per: missing; want 10ms..400d, with its unit, such as 30s, 1h30m " +
				"or 1d"},
		{"per too long", one("{metric: m, amount: 1, per: 401d}"),
			"4:33: budgets[0].limits[0].per: 401d is not allowed; use 10ms..400d"},
		{"per too short", one("{metric: m, amount: 1, per: 9ms}"),
			"4:33: budgets[0].limits[0].per: 9ms is not allowed; use 10ms..400d"},

		{"anchor", one("&l {metric: m, amount: 1, per: 1m}\n  - *l"),
			"4:5: budgets[0].limits[0]: an anchor or alias is not allowed; use " +
				"a mapping of metric, kind, amount, per, slots, burst, align, zone, first_hit\n" +
				"5:5: budgets[0].limits[1]: an anchor or alias is not allowed; use " +
				"a mapping of metric, kind, amount, per, slots, burst, align, zone, first_hit"},
		{"tag", one("{metric: !!str m, amount: 1, per: 1m}"),
			"4:14: budgets[0].limits[0].metric: a tag is not allowed; use a string, quoted if it looks " +
				"like " +
				"another type"},
		{"merge", one("{<<: {metric: m}, amount: 1, per: 1m}"),
			"4:5: budgets[0].limits[0].metric: missing; want text, such as requests\n" +
				`4:6: budgets[0].limits[0]."<<": unknown field: use one of ` +
				"metric, kind, amount, per, slots, burst, align, zone, first_hit"},
		{"syntax", "budgets: [\n", "2:1: YAML: unexpected end of file: unclosed bracket or quote"},
		{"deep", "budgets: " + strings.Repeat("[", 17) + strings.Repeat("]", 17),
			"1:26: YAML: lists and mappings are nested more than 16 levels deep"},
		{"nested dashes", "budgets:\n  " + strings.Repeat("- ", 200_000) + "x\n",
			"2:33: YAML: lists and mappings are nested more than 16 levels deep"},
		{"too many parts", "budgets: [" + strings.Repeat("{},", 600_000) + "]",
			"file: 500001 values or more is not allowed; use 0..500000"},
		{"a long list", "budgets: [" + strings.Repeat("a,", 110_000),
			"YAML: a list or mapping has more than 100000 values in a row: check for an unclosed bracket"},
		{"a long entry", "budgets: [[" + strings.Repeat("{},", 21_000) + "]]",
			"1:11: YAML: the entry that starts here is too long for one of the budgets"},
		{"punctuation in comments", strings.Repeat("# budgets: [a, b, c, d, e, f, g]\n", 70_000),
			"budgets: missing; want 1 or more budgets"},
		{"values after a # in a string", `budgets: [" #", ` + strings.Repeat("a,", 500_000),
			"file: 500001 values or more is not allowed; use 0..500000"},
		{"another file", "a: [" + strings.Repeat("{}, ", 20_000) + "]",
			"budgets: missing; want a file that defines budgets"},
		{"large", strings.Repeat("\n", budgetfile.MaxFileBytes+1),
			"file: 8388609 bytes or more is not allowed; use 0..8388608"},
		{"several at once", "budgets:\n- {name: 7, limits: [{metric: M, amount: -1, per: 1}]}\n",
			`2:31: budgets[0].limits[0].metric: "M" is not allowed; use ` +
				"1..128 characters of a-z 0-9 _, starting with a letter or digit\n" +
				"2:42: budgets[0].limits[0].amount: -1 is not allowed; use 0..9007199254740992\n" +
				"2:51: budgets[0].limits[0].per: 1" + unit("1")},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := budgetfile.Parse([]byte(tt.file))
			if err == nil {
				t.Fatalf("got %v, want the error %s", got, tt.want)
			}
			if got != nil {
				t.Errorf("got budgets with an error: %v", got)
			}
			if err.Error() != tt.want {
				t.Errorf("got  %s\nwant %s", err, tt.want)
			}
			var pe *budgetfile.ParseError
			if !errors.As(err, &pe) || errors.Unwrap(pe) == nil {
				t.Errorf("got %T, want *ParseError with a cause", err)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add(one("{metric: m, amount: 30_000, per: 1m}"))
	f.Add("budgets: [{name: b, keyed: true, limits: [{metric: m, kind: window, amount: 1, per: 1d}]}]")
	f.Add("budgets:\n- &a {name: *a, limits: !!seq []}\n---\n? [x]\n: |\n  y\n")
	f.Add("a: 1\na: 2\n<<: {b: 3}\n")
	f.Fuzz(func(t *testing.T, file string) {
		file = file[:min(len(file), 4096)] // the YAML parser is slow
		got, err := budgetfile.Parse([]byte(file))
		if err != nil {
			checkOneLineEach(t, err)
			return
		}
		if len(got) == 0 {
			t.Error("no budgets and no error")
		}
		names := map[string]bool{}
		for _, b := range got {
			if err := b.Validate(); err != nil {
				t.Errorf("%v was parsed but is not valid: %v", b, err)
			}
			if !b.Canonical().Equal(b) {
				t.Errorf("%v is not canonical", b)
			}
			if names[b.Name] {
				t.Errorf("the name %q twice", b.Name)
			}
			names[b.Name] = true
		}
	})
}

// checkOneLineEach asserts that each problem of err is told in one line.
func checkOneLineEach(t *testing.T, err error) {
	t.Helper()
	problems := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		problems = joined.Unwrap()
	}
	for _, p := range problems {
		if text := p.Error(); text == "" || strings.Contains(text, "\n") {
			t.Errorf("a problem is told in no line or several: %q", text)
		}
	}
}

func ExampleParse() {
	budgets, err := budgetfile.Parse([]byte(`
budgets:
  - name: chat
    limits:
      - {metric: tokens, amount: 30_000, per: 1m}
`))
	fmt.Println(budgets[0].Name, budgets[0].Limits[0].Amount, err)
	_, err = budgetfile.Parse([]byte("budgets:\n- name: chat\n"))
	fmt.Println(err)
	// Output:
	// chat 30000 <nil>
	// 2:3: budgets[0].limits: missing; want a list, such as [{metric: requests, amount: 100, per: 1m}]
}

func TestAlignInFiles(t *testing.T) {
	file := func(limit string) string {
		return "budgets:\n  - name: a\n    limits:\n    - " + limit + "\n"
	}
	got, err := budgetfile.Parse(
		[]byte(file("{metric: tokens, amount: 5, align: day, zone: Asia/Tokyo}")))
	if err != nil {
		t.Fatal(err)
	}
	want := budget.Limit{Metric: "tokens", Kind: budget.KindWindow, Amount: 5, Per: 24 * time.Hour,
		Align: budget.AlignDay,
		Zone:  "Asia/Tokyo"}
	if got[0].Limits[0] != want {
		t.Errorf("got %+v, want %+v", got[0].Limits[0], want)
	}
	_, err = budgetfile.Parse([]byte(file("{metric: tokens, amount: 5, per: 2d, align: day}")))
	if err == nil || !strings.Contains(err.Error(), "4:40: budgets[0].limits[0].per: 2d") {
		t.Errorf("a period that disagrees: %v", err)
	}
	_, err = budgetfile.Parse([]byte(file("{metric: tokens, amount: 5, zone: UTC, per: 1d}")))
	if err == nil || !strings.Contains(err.Error(), "limits[0].zone") {
		t.Errorf("a zone alone: %v", err)
	}
	same, other := want, want
	other.Zone = budget.UTCZone
	if !want.Same(same) || want.Same(other) {
		t.Error("a limit in another zone is another limit")
	}
}

// TestSlotsFile reads a limit of slots from a budget file.
func TestSlotsFile(t *testing.T) {
	got, err := budgetfile.Parse([]byte("budgets: [{name: b, limits: [{metric: jobs, kind: slots, " +
		"amount: 5, per: 30s}]}]"))
	want := budget.Limit{Metric: "jobs", Kind: budget.KindSlots, Amount: 5, Per: 30 * time.Second}
	if err != nil || got[0].Limits[0] != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

// TestBurstIsALimit: a burst of a limit that knows none is a bucket beside it.
func TestBurstIsALimit(t *testing.T) {
	got, err := budgetfile.Parse([]byte("budgets: [{name: b, limits: " +
		"[{metric: requests, amount: 600, per: 1m, burst: 10}, {metric: tokens, amount: 9, per: 1m}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	want, err := budgetfile.Parse([]byte("budgets: [{name: b, limits: [{metric: requests, " +
		"amount: 600, per: 1m}, {metric: requests, kind: bucket, amount: 600, per: 1m, burst: 10}, " +
		"{metric: tokens, amount: 9, per: 1m}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
