package replay

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
)

func (m *mapping) warn(text string) { intern(&m.warnings, "Warning: "+text) }

// warnOfUnusedKeys warns if no request has one of the keys of --keys-file.
func (m *mapping) warnOfUnusedKeys(e *engine, keys []string) {
	if len(keys) == 0 {
		return
	}
	keys, example := slices.Sorted(slices.Values(keys)), ""
	for _, t := range e.targets {
		for _, k := range t.levels[0].keys {
			_, sources := t.levels[0].resolver.Resolve(k.name)
			for _, source := range sources {
				if _, found := slices.BinarySearch(keys, source); found {
					return
				}
			}
			if example == "" || k.name != "" && k.name < example {
				example = k.name
			}
		}
	}
	m.warn(fmt.Sprintf("no key of --keys-file occurs in the log. The file has keys such as %s, and "+
		"the log such as %s. Keys are case-sensitive.", budget.Quote(keys[0]), budget.Quote(example)))
}

// skippedRequest is a request that a budget could not decide.
type skippedRequest struct {
	file  string
	line  int64
	level *level // for which it has no valid key; nil if it names no budget
}

// skip records the first skipped request.
func (e *engine) skip(r *request, lv *level) {
	if e.firstSkipped.Load() == nil {
		e.firstSkipped.Store(&skippedRequest{r.file, r.line, lv})
	}
}

// checkSkipped returns an error if a request was skipped. It may run concurrently with the engine.
func (m *mapping) checkSkipped(e *engine) error {
	s := e.firstSkipped.Load()
	if s == nil {
		return nil
	}
	if s.level == nil {
		return fmt.Errorf("%s:%d: the field %s names no budget: check --budget-field",
			s.file, s.line, m.fields[m.budget].Name)
	}
	var fields []string
	for _, label := range s.level.labels {
		for _, source := range m.labels[label] {
			fields = append(fields, m.fields[source.field].Name)
		}
	}
	return fmt.Errorf("%s:%d: the key of budget %q is missing or invalid (read from %s): "+
		"check --key and --label", s.file, s.line, s.level.budget.Name, list(fields))
}
