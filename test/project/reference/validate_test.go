package reference

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/internal/budgetfile"
)

// compileSchema loads the committed schema, which also validates it against draft 7.
func compileSchema(t *testing.T) *jsonschema.Schema {
	t.Helper()
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(readFile(t, schemaPath)))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("budget.schema.json", doc); err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile("budget.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

// validate checks a YAML file against the schema.
func validate(t *testing.T, schema *jsonschema.Schema, file string) error {
	t.Helper()
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(file), &doc); err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	return schema.Validate(jsonValue(doc.Content[0]))
}

// jsonValue converts YAML as editors do, by the YAML 1.2 core schema: 30_000 is a string there.
func jsonValue(n *yaml.Node) any {
	switch {
	case n.Kind == yaml.MappingNode:
		fields := object{}
		for pair := range slices.Chunk(n.Content, 2) {
			fields[pair[0].Value] = jsonValue(pair[1])
		}
		return fields
	case n.Kind == yaml.SequenceNode:
		items := []any{}
		for _, item := range n.Content {
			items = append(items, jsonValue(item))
		}
		return items
	case n.ShortTag() == "!!null":
		return nil
	case n.Style == 0 && json.Valid([]byte(n.Value)): // an unquoted number or Boolean
		value, _ := jsonschema.UnmarshalJSON(strings.NewReader(n.Value))
		return value
	}
	return n.Value
}

// TestSchemaAcceptsExamples validates every budget file in the manual and in deploy.
func TestSchemaAcceptsExamples(t *testing.T) {
	schema := compileSchema(t)
	// A file ends with its code block or here-document. A gateway's "budgets: PATH" is not one.
	example := regexp.MustCompile("(?ms)^(budgets: *[\\[\\n#].*?)(?:^```|^EOF$|\\z)")
	paths := slices.Concat(glob(t, "*.md"), glob(t, "docs/*/*.md"), glob(t, "deploy/*.yaml"))
	// The Helm chart's values have the list under "definitions", beside other settings.
	chartValues := regexp.MustCompile(`^budgets:\n  definitions:(\n(?:    .*\n)+)(?s:.*)`)
	checked := 0
	for _, path := range paths {
		for _, m := range example.FindAllStringSubmatch(readFile(t, path), -1) {
			file := chartValues.ReplaceAllString(m[1], "budgets:$1")
			checked++
			_, err := budgetfile.Parse([]byte(file))
			if err = errors.Join(err, validate(t, schema, file)); err != nil {
				t.Errorf("%s: %v\n%s", path, err, file)
			}
		}
	}
	if checked < 7 {
		t.Errorf("only %d budget files were found", checked)
	}
}

func fileWithLimit(fields string) string {
	return "budgets: [{name: a, limits: [{metric: m, " + fields + "}]}]"
}

func fileWithBudget(fields string) string {
	return "budgets: [{name: a, limits: [{metric: m, amount: 1, per: 1m}], " + fields + "}]"
}

// TestSchemaAgreesWithParser: both accept the documented spellings and reject typical mistakes.
func TestSchemaAgreesWithParser(t *testing.T) {
	valid := []string{
		"budgets: [{name: 42, unlimited: [hits]}]",
		"budgets: [{name: b, unlimited: [hits], regional: {survive: 2m, percent: 100}}]",
		fileWithLimit("amount: 1, align: month, zone: Europe/Berlin"),
		fileWithLimit("amount: 1, align: day, per: 1d, kind: window"),
		fileWithLimit("amount: 60, per: 1m, kind: sliding, slots: 60, burst: 5"),
		fileWithLimit("amount: 60, per: 1m, kind: bucket, burst: 5"),
		fileWithLimit("amount: 4, per: 30s, kind: slots"),
		fileWithLimit("amount: 4, per: 30s, kind: concurrency"),
		fileWithBudget("keyed: yes, mode: leased, degraded: open"),
		fileWithBudget("degraded: {share: 20}, weights: {m: {input: 1, output: 1_000}}"),
		fileWithBudget("sharing: {by: team, weights: {a: 3}, guaranteed: {b: 20}, reserved: 0}"),
		fileWithBudget("keyed: true, plans: {free: [], pro: [{metric: m, amount: 9}]}, " +
			"keys: {a: {plan: pro, blocked: true, blocked_for: 1h}, " +
			"b: {limits: [{metric: m, amount: 0, for: 1d}]}}"),
		fileWithBudget("keyed: true, keys_file: keys.csv, history: {days: 0}"),
	}
	for _, amount := range []string{
		"0", "30_000", `"30 000"`, `"1,000,000"`, "3e4", "30000.0", `"30000"`, "9007199254740992",
	} {
		valid = append(valid, fileWithLimit("per: 1m, amount: "+amount))
	}
	for _, fields := range []string{
		"amount: $5", "amount: $0.25, burst: $0.000001", "amount: $1_000", `amount: "$1,000.50"`,
		"metric: microdollars, amount: $5", "metric: dollars, amount: $5",
	} {
		valid = append(valid, "budgets: [{name: a, keyed: true, limits: [{per: 1d, kind: bucket, "+
			fields+"}], plans: {pro: [{amount: $9}]}, weights: {microdollars: {images: $0.04}}}]")
	}
	for _, per := range []string{"10ms", "1.5s", "1h30m", "1d12h", "1w", "1min", "2 hours"} {
		valid = append(valid, fileWithLimit("amount: 1, per: "+per))
	}
	invalid := []string{
		"budget: []", "budgets: []", "budgets: {name: a}", "budgets: [{name: a}]",
		"budgets: [{name: a, limits: []}]", "budgets: [{unlimited: [m]}]",
		"budgets: [{name: my budget, unlimited: [m]}]", "budgets: [{name: a, unlimited: [m, m]}]",
		"budgets: [{name: a, limits: [{metric: Tokens, amount: 1, per: 1m}]}]",
		"budgets: [{name: a, limits: {metric: m, amount: 1, per: 1m}}]",
	}
	for _, fields := range []string{
		"amount: 1", "per: 1m", "amount: 1, period: 1m", "amount: 1, per: 60", "amount: 1, per: 1M",
		"amount: 1, per: minute", "amount: 1, per: 1 month", "amount: -1, per: 1m",
		"amount: 1.5, per: 1m", "amount: 1M, per: 1m", `amount: "1,000", per: 1m`,
		"amount: 9007199254740993, per: 1m", "amount: 1, per: 1m, kind: token_bucket",
		"amount: 1, per: 1m, slots: 5", "amount: 1, per: 1m, kind: sliding, slots: 61",
		"amount: 1, per: 1m, zone: UTC", "amount: 1, align: year", "amount: 1, align: day, burst: 1",
		"amount: 1, align: day, kind: bucket", "amount: 1, per: 1m, kind: slots, burst: 1",
		"amount: 1, per: 1m, burst: 0", "amount: $5, per: 1m",
	} {
		invalid = append(invalid, fileWithLimit(fields))
	}
	for _, amount := range []string{"5", "$1,000", "$1,000.50", `"$1,50"`, "$0.0000001", "$-1", "$"} {
		invalid = append(invalid, "budgets: [{name: a, limits: [{per: 1d, amount: "+amount+"}]}]")
	}
	for _, fields := range []string{
		"keyd: true", "keyed: maybe", "key: org", "key: {org}", "mode: dry-run", "degraded: share",
		"degraded: {share: 0}", "weights: {m: 5}", "weights: {m: {input: 0}}",
		"sharing: {reserved: 10}", "sharing: {by: team, reserved: 101}",
		"keyed: true, plans: {pro: {m: 5}}", "keyed: true, plans: {pro: [{metric: m}]}",
		"keyed: true, keys: {a: pro}", "keyed: true, keys: {a: {blokced: true}}",
		"keyed: true, keys: {}, keys_file: a.csv", "history: {days: 401}",
		"regional: true", "regional: {}", "regional: {survive: 2m, percent: 0}",
	} {
		invalid = append(invalid, fileWithBudget(fields))
	}
	schema := compileSchema(t)
	for i, file := range slices.Concat(valid, invalid) {
		want := i < len(valid)
		if _, err := budgetfile.Parse([]byte(file)); (err == nil) != want {
			t.Errorf("%s: the parser says %v, want valid = %t", file, err, want)
		}
		if err := validate(t, schema, file); (err == nil) != want {
			t.Errorf("%s: the schema says %v, want valid = %t", file, err, want)
		}
	}
}

// TestSchemaCoversParser discovers the parser's fields and choices from its error messages, and
// compares them with the schema's.
func TestSchemaCoversParser(t *testing.T) {
	parser, described := map[string][]string{}, map[string][]string{}
	parserNames("%s", parser)
	schemaNames("%s", compileSchema(t), described)
	// These choices are not a list of names in the parser's messages.
	delete(described, "{budgets: [{keyed: %s}]} is")
	delete(described, "{budgets: [{degraded: %s}]} is")
	if got, want := fmt.Sprint(described), fmt.Sprint(parser); got != want || len(parser) < 8 {
		t.Errorf("the schema has\n%s\nbut the parser has\n%s", got, want)
	}
}

// parserNames records the field names or choices that the parser allows where place has its %s,
// and everything below.
func parserNames(place string, found map[string][]string) {
	const probe = "zzzzzz"
	nameList := regexp.MustCompile(
		`"` + probe + `"(?:: unknown field:| is not allowed;) use one of (\w+(?:, \w+)*)\n`)
	allowed := func(value string) []string {
		_, err := budgetfile.Parse(fmt.Appendf(nil, place, value))
		if m := nameList.FindStringSubmatch(fmt.Sprintln(err)); m != nil {
			return slices.Sorted(strings.SplitSeq(m[1], ", "))
		}
		return nil
	}
	if choices := allowed(probe); choices != nil {
		if slices.Contains(choices, "concurrency") { // messages omit its older name
			choices = slices.Sorted(slices.Values(append(choices, "slots")))
		}
		found[place+" is"] = choices
	}
	for _, shape := range []string{"%s", "[%s]"} {
		fields := allowed(fmt.Sprintf(shape, "{"+probe+": 1}"))
		at := fmt.Sprintf(place, shape)
		for _, field := range fields {
			found[at+" has"] = fields
			parserNames(fmt.Sprintf(at, "{"+field+": %s}"), found)
		}
	}
}

// schemaNames records the same as parserNames, for a schema.
func schemaNames(place string, s *jsonschema.Schema, found map[string][]string) {
	if s.Ref != nil {
		s = s.Ref
	}
	for _, alternative := range s.AnyOf {
		schemaNames(place, alternative, found)
	}
	if item, ok := s.Items.(*jsonschema.Schema); ok {
		schemaNames(fmt.Sprintf(place, "[%s]"), item, found)
	}
	if s.Enum != nil {
		for _, value := range s.Enum.Values {
			found[place+" is"] = append(found[place+" is"], fmt.Sprint(value))
		}
		slices.Sort(found[place+" is"])
	}
	for field, value := range s.Properties {
		found[place+" has"] = slices.Sorted(maps.Keys(s.Properties))
		schemaNames(fmt.Sprintf(place, "{"+field+": %s}"), value, found)
	}
}
