package plan

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

// parsed reads a budget file that has no errors.
func parsed(t *testing.T, text string) *budgetfile.Parsed {
	t.Helper()
	files, err := budgetfile.ParseFiles(budgetfile.File{Name: "f", Data: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func statusOf(budgets []budget.Budget) []admin.BudgetStatus {
	list := make([]admin.BudgetStatus, len(budgets))
	for i, b := range budgets {
		list[i].Budget = b
	}
	return list
}

// TestPlan: the hierarchy is valid after each step, and the steps of one wave are independent.
func TestPlan(t *testing.T) {
	const limits = ", limits: [{metric: m, amount: 1, per: 1h}]}\n"
	file := func(budgets ...string) string {
		return "budgets:\n- {" + strings.Join(budgets, limits+"- {") + limits
	}
	for name, c := range map[string]struct{ existing, files, want string }{
		"a family, children first": {"", file("name: c, parent: b", "name: b, parent: a", "name: a",
			"name: x"),
			"a0 x0 b1 c2"},
		"nothing new":       {file("name: a"), file("name: a", "name: b, parent: a"), "a= b0"},
		"a parent is there": {file("name: a"), file("name: b, parent: a"), "b0"},
		"labels for all, upward": {file(`name: b, parent: a`, `name: a`), file(`name: a, key: "{o}"`,
			`name: b, parent: a, key: "{o}"`), "b0 a1"},
		"swapped": {file("name: b, parent: a", "name: a"), file("name: a, parent: b",
			"name: b"), "b0 a1"},
	} {
		var existing []admin.BudgetStatus
		if c.existing != "" {
			existing = statusOf(parsed(t, c.existing).Budgets)
		}
		p, err := newPlan(parsed(t, c.files), existing, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var got []string
		for _, s := range p.Steps {
			if s.unchanged {
				got = append(got, s.Desired.Name+"=")
			} else {
				got = append(got, fmt.Sprint(s.Desired.Name, s.wave))
			}
		}
		if text := strings.Join(got, " "); text != c.want {
			t.Errorf("%s: got %s, want %s", name, text, c.want)
		}
	}
	for want, c := range map[string]struct{ existing, files string }{
		"f:3:62: budgets[1].limits[1].zone: \"europe/berlin\" is not allowed: did you mean " +
			"Europe/Berlin? Otherwise use the " +
			"name of a zone ": {file("name: a"), "budgets:\n- {name: b" + limits + "- {name: c, limits: [" +
			"{metric: z, amount: 1, per: 1h}, {zone: europe/berlin, metric: m, amount: 1, align: day}]}\n"},
		`f:3:21: budgets[1].parent: "aa" is neither in the cluster nor in the files: define it, or ` +
			`correct the name`: {file("name: a"), file("name: x", "name: b, parent: aa")},
		`f:2:10: budgets[0].name: "a" is not allowed; use a definition compatible with its descendant ` +
			`budget "b": parent: "a" has the key "{o}", but budget "b" has no key: give it a key with the ` +
			`same labels`: {file("name: b, parent: a", "name: a"), file(`name: a, key: "{o}"`)},
		`these budgets are compatible, but cannot be applied in any order: first apply one of them ` +
			`without a parent: `: {file(`name: b, parent: a, key: "{o}"`, `name: a, key: "{o}"`),
			file(`name: b, parent: a, key: "{p}"`, `name: a, key: "{p}"`)},
	} {
		_, err := newPlan(parsed(t, c.files), statusOf(parsed(t, c.existing).Budgets), nil)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// TestLargestPlan plans the maximum number of budgets, all with one parent.
func TestLargestPlan(t *testing.T) {
	var file strings.Builder
	file.WriteString("budgets:\n- {name: root, limits: [{metric: m, amount: 1, per: 1h}]}\n")
	for i := range 9_999 {
		fmt.Fprintf(&file, "- {name: b%d, parent: root, limits: [{metric: m, amount: 1, per: 1h}]}\n", i)
	}
	all := parsed(t, file.String())
	p, err := newPlan(all, nil, nil)
	if err != nil || p.waves != 2 || len(p.Steps) != 10_000 {
		t.Fatalf("got %+v, %v", p, err)
	}
	more := parsed(t, "budgets: [{name: one, limits: [{metric: m, amount: 1, per: 1h}]}]")
	_, err = newPlan(more, statusOf(all.Budgets), nil)
	if err == nil || err.Error() != "the cluster would have 10001 budgets; the maximum is 10000" {
		t.Errorf("one too many: %v", err)
	}
}

func TestChanges(t *testing.T) {
	p, err := newPlan(parsed(t, `budgets:
- name: llm
  limits:
  - {metric: requests, amount: 500, per: 1m}
  - {metric: tokens, amount: 9, per: 1m}
- name: new
  key: "{org}"
  limits:
  - {metric: m, amount: 5, align: day}
  - {metric: m, amount: 5, per: 1h, kind: sliding}
  - {metric: m, amount: 5, per: 1h, kind: bucket}
  - {metric: jobs, amount: 5, per: 1m, kind: slots}
  degraded: {share: 2}
`), statusOf(parsed(t, `budgets:
- name: llm
  mode: shadow
  limits: [{metric: requests, amount: 400, per: 1m}, {metric: tokens, amount: 9, per: 1m}]
`).Budgets), nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []Change{{Name: "llm", Change: "changed", Diff: []string{
		"- limit: {metric: requests, amount: 400, per: 1m}",
		"- mode: shadow",
		"+ limit: {metric: requests, amount: 500, per: 1m}",
	}}, {Name: "new", Change: "created", Diff: []string{
		`+ key: "{org}"`,
		"+ limit: {metric: jobs, amount: 5, per: 1m, kind: slots}",
		"+ limit: {metric: m, amount: 5, per: 1h, kind: bucket, burst: 5}",
		"+ limit: {metric: m, amount: 5, per: 1h, kind: sliding, slots: 10}",
		"+ limit: {metric: m, amount: 5, align: day, zone: UTC}",
		"+ degraded: {share: 2}",
	}}}
	if got := p.Preview(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	// After a failure, the steps that were not applied are omitted.
	p.Steps[0].Result = &Result{PutResult: admin.PutResult{Revision: 2, Changed: true,
		Complies: 1500 * time.Millisecond}}
	want[0].Revision, want[0].CompliesInMS = 2, 1500
	if got := p.Changes(); !reflect.DeepEqual(got, want[:1]) {
		t.Errorf("got %+v", got)
	}
}
