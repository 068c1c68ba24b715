package refine

import (
	"github.com/leased-io/leased/spec/twin/internal/legacy"
	"github.com/leased-io/leased/trace"
)

// Families has the key template, parent and weights of each budget, by its name. Each method takes
// time in proportion to the number of budgets.
//
// Deprecated: use twin.Check, which verifies the key of every account.
type Families map[string]Family

// Family is what a budget's event tells.
//
// Deprecated: use the fields of trace.Event.
type Family struct {
	Template, Parent string
	Weights          string // METRIC:COST*TIMES, with commas between
}

// Who is what a session was opened for.
//
// Deprecated: use the fields of trace.Event.
type Who struct {
	Budget, Key string
	Labels      map[string]string // in place of the key, if there are any
}

// WhoIs reads a session's event.
//
// Deprecated: use the fields of trace.Event.
func WhoIs(e *trace.Event) Who { return Who(legacy.Checker.WhoIs(e)) }

// Learn takes a budget's event. It returns the guard that refuses the event and the reason, or
// empty strings.
func (fs Families) Learn(e *trace.Event) (guard, why string) {
	if guard, why = fs.checker().Check(e); guard == "" {
		fs[e.Budget] = Family{Template: e.Template, Parent: e.Parent, Weights: e.Weights}
	}
	return guard, why
}

// Key returns the key of a session's account in a budget. It returns false for a budget that is
// neither the session's own nor above it.
func (fs Families) Key(w Who, in string) (string, bool) {
	return fs.checker().Key(legacy.Who(w), in)
}

// Line returns a budget and all above it.
func (fs Families) Line(name string) []string { return fs.checker().Line(name) }

// Draws names the costs that draw on the limits of a metric in one budget of a line, with their
// weights.
func (fs Families) Draws(line []string, budget, metric string) string {
	return fs.checker().Draws(line, budget, metric)
}

func (fs Families) checker() legacy.Families {
	return legacy.Checker.Families(func(yield func(string, legacy.Family) bool) {
		for name, f := range fs {
			if !yield(name, legacy.Family(f)) {
				return
			}
		}
	})
}
