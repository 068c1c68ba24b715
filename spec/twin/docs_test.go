package twin

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

func document(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestTheDocumentsAreComplete: spec/trace-invariants.md has every invariant as it is here,
// and spec/trace-format.md every kind and every field of events, and every field of the report.
func TestTheDocumentsAreComplete(t *testing.T) {
	doc := document(t, "spec/trace-invariants.md")
	for _, i := range Invariants() {
		row := fmt.Sprintf("| `%s` | %s | %s |\n", i.Name, i.Rule, i.Text)
		if !strings.Contains(doc, row) {
			t.Errorf("spec/trace-invariants.md lacks the row %s", row)
		}
	}
	doc = document(t, "spec/trace-format.md")
	for _, k := range append(kindsInOrder[:], trace.KindHeader, trace.KindEnd) {
		if !strings.Contains(doc, fmt.Sprintf("\n| `%s` | ", k)) {
			t.Errorf("spec/trace-format.md has no row for kind %s", k)
		}
	}
	events, report, _ := strings.Cut(doc, "## The report\n")
	for _, of := range []struct {
		text  string
		names []string
	}{
		{events, fieldsOf(reflect.TypeFor[trace.Event]())},
		{report, fieldsOf(reflect.TypeFor[Report]())},
	} {
		for _, name := range of.names {
			if !strings.Contains(of.text, "`"+name+"`") {
				t.Errorf("spec/trace-format.md does not mention %s", name)
			}
		}
	}
}

// TestTheManualListsWhatIsNotProved compares the manual with features, which the report uses.
func TestTheManualListsWhatIsNotProved(t *testing.T) {
	want, theoremTable := "\n\n", document(t, "spec/proof-details.md")
	for _, f := range features {
		switch {
		case (f.theorem == 0) == (f.manual == ""):
			t.Errorf("%+v must have either a theorem or an item in the manual", f)
		case f.theorem == 0:
			want += "- " + f.manual + "\n"
		case !strings.Contains(theoremTable, fmt.Sprintf("\n| %d, ", f.theorem)):
			t.Errorf("spec/proof-details.md has no theorem %d, for %s", f.theorem, f.name)
		}
	}
	_, section, _ := strings.Cut(document(t, "docs/internals/verification.md"),
		"### What is not proved\n")
	if section, _, _ = strings.Cut(section, "\n#"); !strings.HasSuffix(section, want) {
		t.Errorf(`"What is not proved" in docs/internals/verification.md must end with%s`, want)
	}
}

// fieldsOf returns the JSON fields of a struct and of its parts, but for those of events.
func fieldsOf(of reflect.Type) (names []string) {
	for _, field := range reflect.VisibleFields(of) {
		if !field.IsExported() {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
		part := field.Type
		if part.Kind() == reflect.Slice || part.Kind() == reflect.Pointer {
			part = part.Elem()
		}
		if part.Kind() == reflect.Struct && part != reflect.TypeFor[trace.Event]() {
			names = append(names, fieldsOf(part)...)
		}
	}
	return names
}

// TestProvedStepsAreInTheProof: the steps that a report names are cases of the models in spec/rocq.
func TestProvedStepsAreInTheProof(t *testing.T) {
	for _, theorem := range theorems {
		model := strings.Join(provedSteps(t), " ")
		if theorem.model != "System.v" {
			data, err := os.ReadFile("../rocq/" + theorem.model)
			if err != nil {
				t.Fatal(err)
			}
			model = string(data)
		}
		for _, s := range theorem.steps {
			if !regexp.MustCompile(`\b` + s.name + `\b`).MatchString(model) {
				t.Errorf("%s has no step %s", theorem.model, s.name)
			}
		}
	}
}
