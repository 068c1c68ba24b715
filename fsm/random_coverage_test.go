package fsm_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
)

// coverage has what the random logs have not exercised yet. It is derived from the type
// fsm.Command, so a new command or field fails the test until a generator draws it.
type coverage struct {
	// unset has the paths of the fields that no successful command has set.
	unset map[string]bool
	// ineffective has the commands that have never changed anything.
	ineffective map[string]bool
	// rounded says that the charges of an account have been rounded before version 10.
	rounded bool
	// dormant counts the dormant overrides by budget, and woken says that an edit has revived some.
	dormant map[string]int
	woken   bool
}

func newCoverage() *coverage {
	c := &coverage{unset: map[string]bool{}, ineffective: map[string]bool{},
		dormant: map[string]int{}}
	for _, f := range loggedFields(reflect.TypeFor[fsm.Command]()) {
		c.ineffective[f.Name] = true
		c.expect(f.Name, f.Type)
	}
	return c
}

// loggedFields returns the fields of a struct that a log entry has.
func loggedFields(t reflect.Type) (fields []reflect.StructField) {
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() && f.Tag.Get("cbor") != "-" {
			fields = append(fields, f)
		}
	}
	return fields
}

// expect adds a field and all fields below it. TestRandomDocuments covers those of documents.
func (c *coverage) expect(path string, t reflect.Type) {
	c.unset[path] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		c.expect(path, t.Elem())
	case reflect.Struct:
		if t.PkgPath() == reflect.TypeFor[documents.Set]().PkgPath() {
			return
		}
		for _, f := range loggedFields(t) {
			c.expect(path+"."+f.Name, f.Type)
		}
	}
}

// record notes the commands of an entry.
func (c *coverage) record(commands []fsm.Command, results []fsm.Result) {
	for i, res := range results {
		if res.Code != fsm.CodeDone || len(c.unset)+len(c.ineffective) == 0 {
			continue
		}
		v := reflect.ValueOf(commands[i])
		for _, f := range loggedFields(v.Type()) {
			field := v.FieldByIndex(f.Index)
			c.visit(f.Name, field)
			if isSet(field) && tookEffect(commands[i], res) {
				delete(c.ineffective, f.Name)
			}
		}
	}
}

// recordDormancy notes whether an entry with only a PutBudget has revived dormant overrides.
func (c *coverage) recordDormancy(s *fsm.State, commands []fsm.Command) {
	before, isEdit := c.dormant, len(commands) == 1 && commands[0].PutBudget != nil
	c.dormant = map[string]int{}
	for _, name := range s.BudgetNames() {
		counts := s.KeyCounts(name)
		c.dormant[name] = counts.DormantOverrides
		applies := slices.ContainsFunc(counts.Overrides, func(n int) bool { return n > 0 })
		c.woken = c.woken || isEdit && applies && counts.DormantOverrides < before[name]
	}
}

// tookEffect reports whether a command with CodeDone changed the state.
func tookEffect(c fsm.Command, res fsm.Result) bool {
	switch {
	case c.Acquire != nil:
		return len(res.Grants) > 0
	case c.Decide != nil:
		return res.Decided != nil && res.Decided.Confirm
	case c.Spend != nil:
		return len(res.Spend.Decisions) > 0 && res.Spend.Decisions[0].Amount > 0
	case c.Return != nil:
		return len(res.Taken) > 0 && res.Taken[0] > 0
	case c.OpenSession != nil, c.DeleteBudget != nil, c.Reserve != nil, c.Settle != nil:
		return true
	}
	return res.Changed
}

func isSet(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() > 0
	}
	return !v.IsZero()
}

// visit notes the fields that are set in a value.
func (c *coverage) visit(path string, v reflect.Value) {
	if !isSet(v) {
		return
	}
	delete(c.unset, path)
	switch v.Kind() {
	case reflect.Pointer:
		c.visit(path, v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			c.visit(path, element)
		}
	case reflect.Struct:
		for _, f := range loggedFields(v.Type()) {
			c.visit(path+"."+f.Name, v.FieldByIndex(f.Index))
		}
	}
}

// missing describes what is not covered.
func (c *coverage) missing() (lines []string) {
	if !c.woken {
		lines = append(lines, "no edit has revived a dormant override")
	}
	if !c.rounded {
		lines = append(lines, "the charges of no account were rounded")
	}
	for _, path := range slices.Sorted(maps.Keys(c.unset)) {
		lines = append(lines, path+" was never set in a successful command")
	}
	for _, name := range slices.Sorted(maps.Keys(c.ineffective)) {
		lines = append(lines, name+" never took effect")
	}
	return lines
}

func TestCoverageReportsWhatIsMissing(t *testing.T) {
	c := newCoverage()
	c.record([]fsm.Command{
		{SetLimit: &fsm.SetLimit{Burst: 1}},
		{SetLimit: &fsm.SetLimit{Clear: true}},
		{Reserve: &fsm.Reserve{Cost: []fsm.Cost{{Name: "m"}}}},
	}, []fsm.Result{{Code: fsm.CodeDone}, {Code: fsm.CodeInvalid}, {Code: fsm.CodeDone}})
	missing := "\n" + strings.Join(c.missing(), "\n")
	for line, want := range map[string]bool{
		"SetLimit.Burst was": false, "SetLimit.Clear was": true, "SetLimit never": true,
		"Reserve.Cost.Name was": false, "Reserve.Cost.N was": true, "Reserve never": false,
		"Reserve.Whom.Source.Host was": true, "Acquire.Wait was": false,
	} {
		if got := strings.Contains(missing, "\n"+line); got != want {
			t.Errorf("%q is reported: got %t, want %t", line, got, want)
		}
	}
}
