// Package legacy gives the deprecated package refine access to parts of the checker that package
// twin does not export. Importing twin sets Checker.
package legacy

import (
	"iter"

	"github.com/leased-io/leased/trace"
)

// Family is what a budget's event tells.
type Family struct{ Template, Parent, Weights string }

// Who is what a session was opened for.
type Who struct {
	Budget, Key string
	Labels      map[string]string
}

// Rule is an action of the model with its guards.
type Rule struct {
	Action, Spec string
	Guards       []string
}

// Families answers questions about a set of budgets, as the checker does.
type Families interface {
	// Check returns the guard that refuses a budget's event and the reason, or empty strings.
	Check(e *trace.Event) (guard, why string)
	Key(w Who, in string) (string, bool)
	Line(name string) []string
	Draws(line []string, budget, metric string) string
}

// Checker is what twin provides.
var Checker struct {
	Rules           func() []Rule
	Steps, Refusals []string
	WhoIs           func(*trace.Event) Who
	Families        func(iter.Seq2[string, Family]) Families
}
