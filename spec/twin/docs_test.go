package twin_test

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

func readPage(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestInvariantsAreDocumented(t *testing.T) {
	page := readPage(t, "trace-invariants.md")
	for _, i := range twin.Invariants() {
		row := fmt.Sprintf("| `%s` | %s | %s |\n", i.Name, i.Rule, i.Text)
		if !strings.Contains(page, row) {
			t.Errorf("spec/trace-invariants.md lacks the row %s", row)
		}
	}
}

func TestFieldsAreDocumented(t *testing.T) {
	events, report, _ := strings.Cut(readPage(t, "trace-format.md"), "## The report\n")
	requireFields(t, events, reflect.TypeFor[trace.Event]())
	requireFields(t, report, reflect.TypeFor[twin.Report]())
}

// requireFields requires that a text mentions the JSON fields of a struct, and of the checker's
// structs within it.
func requireFields(t *testing.T, text string, of reflect.Type) {
	for field := range of.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "-" {
			continue
		}
		if !field.Anonymous && !strings.Contains(text, "`"+name+"`") {
			t.Errorf("spec/trace-format.md does not mention the field %q of %s", name, of)
		}
		part := field.Type
		if part.Kind() == reflect.Slice || part.Kind() == reflect.Pointer {
			part = part.Elem()
		}
		if part.Kind() == reflect.Struct && part.PkgPath() == of.PkgPath() {
			requireFields(t, text, part)
		}
	}
}
