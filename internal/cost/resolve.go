package cost

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// Resolve sets dst, which has one entry per limit, to the credits that a cost draws. An error is an
// *Error, and leaves dst undefined. Map lookups dominate its time, so it does one for each name.
func (l *Layout) Resolve(dst []budget.Credits, cost map[string]int64) error {
	clear(dst)
	if len(cost) == 0 {
		return l.Validate(cost)
	}
	known := 0
	for i := range l.inputs {
		in := &l.inputs[i]
		n, ok := cost[in.name]
		if !ok {
			continue
		}
		if !inRange(n) {
			return &Error{Reason: OutOfRange, Name: in.name, N: n}
		}
		if over := in.add(dst, n); over != nil {
			return &Error{Reason: Overflow, Name: in.name, N: n, Weight: *over}
		}
		known++
	}
	if known != len(cost) {
		return l.Validate(cost)
	}
	return nil
}

// ResolveUsage is Resolve for the actual usage of a reservation. A name that used omits counts with
// its reserved amount, so an empty used resolves the reservation itself.
func (l *Layout) ResolveUsage(dst []budget.Credits, reserved Parts, used map[string]int64) error {
	clear(dst)
	if len(reserved) == 0 && len(used) == 0 {
		return l.Validate(used)
	}
	fromUsed, fromReserved := 0, 0
	for i := range l.inputs {
		in := &l.inputs[i]
		n, ok := used[in.name]
		if ok {
			fromUsed++
		} else if n, ok = reserved.get(in.name); ok {
			fromReserved++
		}
		if !inRange(n) {
			return &Error{Reason: OutOfRange, Name: in.name, N: n}
		}
		if over := in.add(dst, n); over != nil {
			return &Error{Reason: Overflow, Name: in.name, N: n, Weight: *over}
		}
	}
	switch {
	case fromUsed != len(used):
		return l.Validate(used)
	case len(used) == 0 && fromReserved != len(reserved):
		return l.Validate(reserved.Map())
	}
	return nil
}

// Validate returns an *Error if Resolve would. Of several faults, it reports the first name in
// alphabetical order that is unknown or has an amount out of range, or else the first limit that
// overflows.
func (l *Layout) Validate(cost map[string]int64) error {
	if len(cost) == 0 {
		return &Error{Reason: Empty, valid: l.Names()}
	}
	var invalid []string
	for name, n := range cost {
		if l.index(name) < 0 || !inRange(n) {
			invalid = append(invalid, name)
		}
	}
	if invalid == nil {
		return l.validateTotals(cost)
	}
	name := slices.Min(invalid)
	if l.index(name) < 0 {
		return &Error{Reason: UnknownName, Name: name, valid: l.Names()}
	}
	return &Error{Reason: OutOfRange, Name: name, N: cost[name]}
}

// validateTotals returns an *Error for the first limit whose weighted total is too large.
func (l *Layout) validateTotals(cost map[string]int64) error {
	for i, limit := range l.limits {
		var total budget.Credits
		for _, w := range l.levels.Draws(i, limit.Metric) {
			drawn, ok := w.Of(budget.Credits(cost[w.Cost]))
			if total += drawn; !ok || total > budget.MaxAmount {
				return &Error{Reason: Overflow, Name: w.Cost, N: cost[w.Cost], Weight: w}
			}
		}
	}
	return nil
}

func inRange(n int64) bool { return n >= 0 && n <= int64(budget.MaxAmount) }

// add adds the credits that n units of the input draw to dst. n must be in range. add returns the
// first weight that takes a total above budget.MaxAmount, or nil.
func (in *input) add(dst []budget.Credits, n int64) (over *budget.Weight) {
	for i := range in.draws {
		d := &in.draws[i]
		drawn, ok := d.weight.Of(budget.Credits(n))
		if !ok || dst[d.limit]+drawn > budget.MaxAmount {
			return &d.weight
		}
		dst[d.limit] += drawn
	}
	return nil
}
