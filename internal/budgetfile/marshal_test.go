package budgetfile_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// everyField is a budget file in the layout that Marshal writes.
const everyField = `budgets:
  - name: "42"
    keyed: true
    limits:
      - {metric: calls, amount: 0, per: 1m}
      - {metric: jobs, kind: slots, amount: 4, per: 30s}
      - {metric: tokens, kind: bucket, amount: 100, per: 1m, burst: 20}
      - {metric: tokens, kind: sliding, amount: 100, per: 1m, slots: 5}
      - {metric: tokens, amount: 9000, align: month, zone: Europe/Berlin}
    mode: shadow
    degraded: {share: 20}
    unlimited: [hits]
    weights:
      tokens: {input: 1, output: 5}
    history: {hours: 0, days: 7, keys: 10}
    plans:
      free: []
      pro: [{metric: calls, amount: 500}, {metric: tokens, kind: bucket, amount: 900, per: 1m}]
    keys:
      acme: {plan: pro}
      "007": {blocked: true, blocked_for: 1h}
      "no": {limits: [{metric: calls, amount: 0, for: 2h}]}
      "a: \"b\" #": {}
  - name: team
    key: "{org}/{team}"
    parent: org
    limits:
      - {metric: tokens, amount: 5, align: day}
    degraded: open
    sharing: {by: user, weights: {batch: 2}, guaranteed: {"true": 20}, reserved: 10}
    keys: {}
  - name: closed
    limits:
      - {metric: calls, kind: bucket, amount: 0, per: 1m}
  - name: spend
    keyed: true
    limits:
      - {kind: bucket, amount: $5.00, per: 1h, burst: $0.25}
      - {amount: $0.00, per: 1d, first_hit: true}
      - {amount: $9007199254.740992, align: month}
    weights:
      microdollars: {images: $0.04}
    plans:
      pro: [{amount: $1000.50, align: month}]
    keys:
      ann: {limits: [{amount: $0.000001, align: month, for: 2h}]}
`

func TestMarshalWritesWhatWasParsed(t *testing.T) {
	parsed, err := budgetfile.ParseFiles(budgetfile.File{Data: []byte(everyField)})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := budgetfile.Marshal(parsed.Budgets, parsed.Keys); string(got) != everyField {
		t.Errorf("got %v\n%s", err, got)
	}
	if _, err := budgetfile.Marshal([]budget.Budget{{Name: "no limits"}}, nil); err == nil {
		t.Error("an invalid budget was written")
	}
}

func TestMarshalQuotesKeys(t *testing.T) {
	parsed, err := parseKeyed("")
	if err != nil {
		t.Fatal(err)
	}
	var keys []budget.KeySettings
	for _, key := range []string{"<<", "~", "null", "True", "1e3", "0x1f", "2025-03-14", "*a", "- a",
		"::1", "a,b:c", "{a}", " a ", "é", "😀", "a\u00a0b", "\ufeffa", "'", "%YAML 1.2", "---", "=",
		"a\u2028b",
		strings.Repeat("long ", 50)} {
		keys = append(keys, budget.KeySettings{Key: key, Blocked: true})
	}
	data, err := budgetfile.Marshal(parsed.Budgets, map[string][]budget.KeySettings{"a": keys})
	if err != nil {
		t.Fatal(err)
	}
	got, err := budgetfile.ParseFiles(budgetfile.File{Data: data})
	if err != nil || !slices.EqualFunc(got.Keys["a"], keys, budget.KeySettings.Equal) {
		t.Errorf("got %v\n%s", err, data)
	}
}

func parseKeyed(fields string) (*budgetfile.Parsed, error) {
	return budgetfile.ParseFiles(budgetfile.File{Name: filepath.Join("dir", "b.yaml"), Data: []byte(
		"budgets:\n- name: a\n  keyed: true\n  limits: [{metric: m, amount: 1, per: 1m}]\n  " + fields)})
}

func TestKeysFileIsRelativeToTheBudgetFile(t *testing.T) {
	parsed, err := parseKeyed("keys_file: a.csv")
	if err != nil || parsed.KeysFiles["a"] != filepath.Join("dir", "a.csv") || len(parsed.Keys) != 0 {
		t.Errorf("got %+v, %v", parsed, err)
	}
}

func TestKeyErrorsHavePositions(t *testing.T) {
	for fields, want := range map[string]string{
		"plans: {pro: [{metric: x, amount: 1}]}":         "5:26: budgets[0].plans[0].limits[0].metric",
		"plans: {pro: 5}":                                "5:16: budgets[0].plans[0].limits: 5",
		"keys: {k: {plan: pro}}":                         `5:20: budgets[0].keys."k".plan: "pro"`,
		"keys: {k: {}, k: {}}":                           "5:17: budgets[0].keys.k: is repeated",
		"keys: {k: {blocked_for: 1h}}":                   "5:27: budgets[0].keys.\"k\".blocked_for",
		"keys: {k: {limits: [{metric: m, amount: -1}]}}": "5:43: budgets[0].keys.\"k\".limits[0].amount",
		"history: {days: 401}":                           "5:19: budgets[0].history.days: 401",
	} {
		if _, err := parseKeyed(fields); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", fields, err, want)
		}
	}
}

// TestManyInlineKeys: a budget with keys may be longer than others, up to a bound of its own.
func TestManyInlineKeys(t *testing.T) {
	keys := func(n int) string {
		return "keys:\n" + large(n, "", "    NAME: {blocked: true}\n", "", "")
	}
	parsed, err := parseKeyed(keys(4000))
	if err != nil || len(parsed.Keys["a"]) != 4000 ||
		slices.ContainsFunc(parsed.Keys["a"], budget.KeySettings.Empty) {
		t.Errorf("4,000 keys: %v", err)
	}
	if _, err := parseKeyed(keys(60_000)); !strings.Contains(fmt.Sprint(err), "keys_file") {
		t.Errorf("60,000 keys: got %v, want a hint at keys_file", err)
	}
}
