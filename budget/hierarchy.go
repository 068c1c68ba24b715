package budget

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MaxLevels is the maximum depth of a hierarchy: a budget, its parent, the parent's parent and so
// on.
const MaxLevels = 6

// Level is one budget's part of the limits that a request is charged to.
type Level struct {
	Budget string `json:"budget" cbor:"1,keyasint"`
	// Limits is the number of limits that the budget has. Those of its parent follow.
	Limits  int      `json:"limits" cbor:"2,keyasint"`
	Weights []Weight `json:"weights,omitempty" cbor:"3,keyasint,omitempty"`
	// Shadow reports that this budget is in shadow mode, and another level is not. If all levels are,
	// it is false, and the Rules have ModeShadow.
	Shadow bool `json:"shadow,omitempty" cbor:"4,keyasint,omitempty"`
	// KeyLabels has the labels of the budget's key template. The lowest enforced level also has the
	// fair sharing labels from there up. It is set only if the first level has Shadow set. A request
	// may then omit the labels that no enforced level has.
	KeyLabels []string `json:"key_labels,omitempty" cbor:"5,keyasint,omitempty"`
}

// Levels lists the levels of a budget's hierarchy, from the budget itself up to the root. It is
// empty for a budget without a parent or weights, because all limits are its own.
type Levels []Level

// Validate returns a *FieldError if these cannot be the levels of limits.
func (ls Levels) Validate(limits []Limit) error {
	if len(ls) == 0 {
		return nil
	}
	if len(ls) > MaxLevels {
		return tooDeep(len(ls))
	}
	for i, l := range ls {
		at := "levels[" + strconv.Itoa(i) + "]"
		switch {
		case !validName(l.Budget, nameByte):
			return &FieldError{Field: at + ".budget", Value: Quote(l.Budget), Allowed: allowedName}
		case l.Limits < 0 || l.Limits > len(limits):
			return &FieldError{Field: at + ".limits", Value: strconv.Itoa(l.Limits),
				Allowed: "0.." + strconv.Itoa(len(limits))}
		}
		for _, p := range weightProblems(l.Weights, limits[:l.Limits]) {
			return &FieldError{Field: at + "." + p.Field, Value: p.Value, Allowed: p.Allowed}
		}
		limits = limits[l.Limits:]
	}
	if len(limits) > 0 {
		return &FieldError{Field: "levels", Value: strconv.Itoa(len(limits)) + " limits of none",
			Allowed: "each limit in one"}
	}
	return nil
}

// Of returns the level that has the limit with an index, and how far up it is. Without levels it
// returns a zero Level.
func (ls Levels) Of(limit int) (l Level, up int) {
	for i, l := range ls {
		if limit < l.Limits {
			return l, i
		}
		limit -= l.Limits
	}
	return Level{}, 0
}

// Hierarchy returns the budgets that admissions to b draw on: b, its parent and so on up to the
// root. named looks a budget up. If it does not know one, the hierarchy ends there, and whole is
// false.
//
// Each budget must be valid by itself. The error is a *FieldError of b. There is one if the parents
// form a circle, if there are more than MaxLevels levels or MaxLimits limits, and if the key of a
// level needs a label that the level below does not have.
func Hierarchy(
	b Budget, named func(name string) (Budget, bool),
) (levels []Budget, whole bool, err error) {
	levels = []Budget{b}
	labels, limits := b.KeyTemplate().Labels(), len(b.Limits)
	for below := b; below.Parent != ""; below = levels[len(levels)-1] {
		up, known := named(below.Parent)
		if !known {
			return levels, false, nil
		}
		if slices.ContainsFunc(levels, func(c Budget) bool { return c.Name == up.Name }) {
			return nil, false, &FieldError{Field: "parent", Value: path(append(levels, up)),
				Allowed: "a line of parents that ends"}
		}
		levels = append(levels, up)
		if len(levels) > MaxLevels {
			return nil, false, tooDeep(len(levels))
		}
		if limits += len(up.Limits); limits > MaxLimits {
			return nil, false, &FieldError{Field: "limits",
				Value:   fmt.Sprintf("%d limits in %s", limits, path(levels)),
				Allowed: fmt.Sprintf("at most %d in all levels", MaxLimits)}
		}
		needed := up.KeyTemplate()
		for _, label := range needed.Labels() {
			if !slices.Contains(labels, label) {
				return nil, false, &FieldError{Field: "parent", Value: Quote(up.Name),
					Allowed: fmt.Sprintf("a budget whose key needs only labels of %s; %s has %s, and "+
						"budget %s has none of that name", Quote(below.KeyTemplate().String()),
						Quote(needed.String()), label, Quote(below.Name))}
			}
		}
		labels = needed.Labels()
	}
	return levels, true, nil
}

func tooDeep(levels int) *FieldError {
	return &FieldError{Field: "parent", Value: strconv.Itoa(levels) + " levels",
		Allowed: fmt.Sprintf("at most %d", MaxLevels)}
}

// path names the budgets of a hierarchy, from the lowest one up.
func path(levels []Budget) string {
	names := make([]string, len(levels))
	for i, b := range levels {
		names[i] = b.Name
	}
	return strings.Join(names, " < ")
}

// ParentsFirst returns the budgets in their order, except that each comes after its parent if that
// is among them. Budgets whose parents form a circle come last.
func ParentsFirst(budgets []Budget) []Budget {
	missing := make(map[string]bool, len(budgets))
	for _, b := range budgets {
		missing[b.Name] = true
	}
	sorted := make([]Budget, 0, len(budgets))
	rest := slices.Clone(budgets)
	for range MaxLevels {
		before := len(sorted)
		var later []Budget
		for _, b := range rest {
			if missing[b.Parent] {
				later = append(later, b)
			} else {
				sorted = append(sorted, b)
			}
		}
		for _, b := range sorted[before:] {
			delete(missing, b.Name)
		}
		rest = later
	}
	return append(sorted, rest...)
}
