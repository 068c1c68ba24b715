package plan

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestATemplateEditIsDescribed(t *testing.T) {
	for _, c := range []struct {
		from, to      string
		named         bool
		note, warning string
	}{
		{"{user}", "{user}", true, "", ""},
		{"{user}", "u:{user}", true, "keys whose names change start with empty accounts", ""},
		{"{user}", "{id}", true, "keeps its usage", "only the label user will be rejected"},
		{"", "{org}/{id}", true, "empty accounts", "callers must send the labels org, id"},
		{"{user}", "", true, "one empty account", "callers must send no key"},
		{"{user}", "u:{user}", false, "", "callers will be denied"},
	} {
		var p Plan
		p.describeTemplate(&reader{hasSources: c.named}, &Step{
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
