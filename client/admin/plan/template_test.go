package plan

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestATemplateEditIsDescribed(t *testing.T) {
	for _, c := range []struct {
		from, to      string
		note, warning string
	}{
		{"{user}", "{user}", "", ""},
		{"{user}", "u:{user}", "keys whose names change start with empty accounts", ""},
		{"{user}", "{id}", "keeps its usage", "only the label user will be rejected"},
		{"", "{org}/{id}", "empty accounts", "callers must send the labels org, id"},
		{"{user}", "", "one empty account", "callers must send no key"},
	} {
		var p Plan
		p.describeTemplate(&Step{
			current: budget.Budget{Name: "b", Template: c.from}.Canonical(),
			Desired: budget.Budget{Name: "b", Template: c.to}.Canonical()})
		for i, want := range []string{c.note, c.warning} {
			got := strings.Join([][]string{p.Notes, p.DenialWarnings}[i], "\n")
			if !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%+v: got %q, want %q", c, got, want)
			}
		}
	}
}
