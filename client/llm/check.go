package llm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// maxWarned bounds the budgets whose latest warning is remembered.
const maxWarned = 1024

// Check returns an error that names each metric of a limiter's budget, or of its ancestors, that no
// request draws on, so that its limits have no effect. It also reports a limit on money if Prices
// is nil. It returns nil while the limiter does not know its budget. A Transport logs the same
// error as a warning when a request finds it, so later edits of the budget are reported too.
func (t *Transport) Check(l Limiter) error {
	status := l.Status()
	return t.check(&status)
}

func (t *Transport) check(status *client.Status) error {
	var problems []error
	for _, name := range status.Names {
		if name == dialect.Microdollars && t.Prices == nil {
			problems = append(problems, fmt.Errorf("budget %q has the metric %q, but no prices are "+
				"configured: its requests are rejected", status.Budget, name))
		}
		if slices.Contains(dialect.Metrics(), name) || limitsConcurrency(status, name) {
			continue
		}
		if owner, limited := ownerOf(status, name); limited {
			problems = append(problems, fmt.Errorf("budget %q: no request draws on the metric %q, so it "+
				"limits nothing: use a limit of kind slots, or one of %s",
				owner, name, strings.Join(dialect.Metrics(), ", ")))
		}
	}
	return errors.Join(problems...)
}

// ownerOf returns the budget with a limit that a cost name draws on, and false if the name is an
// unlimited metric. A name that is no limit's metric is taken for an input of a weighted limit.
func ownerOf(status *client.Status, name string) (owner string, limited bool) {
	for _, l := range status.Limits {
		switch {
		case l.Metric == name:
			return l.Budget, true
		case !slices.Contains(status.Names, l.Metric):
			owner, limited = l.Budget, true
		}
	}
	return owner, limited
}

// warnings has the latest error of Check that was logged for each budget.
type warnings struct {
	mu   sync.Mutex
	last map[string]string
}

// warnUnknownMetrics logs the error of Check, unless that was the last one logged for the budget.
func (t *Transport) warnUnknownMetrics(status *client.Status) {
	err := t.check(status)
	if err != nil && t.warnings.isNew(status.Budget, err.Error()) {
		t.log().Warn("budget has a limit that cannot be applied", "error", err)
	}
}

func (w *warnings) isNew(budget, text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last[budget] == text {
		return false
	}
	if w.last == nil || len(w.last) >= maxWarned {
		w.last = make(map[string]string)
	}
	w.last[budget] = text
	return true
}
