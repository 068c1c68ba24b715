package access

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// keyLabel is the label by which a scope names a whole key.
const keyLabel = "key"

// MayReadKey reports whether the caller may read the account of a key in a budget with a key
// template. A scope may name the account by its whole key, or by the labels that it is made of.
func (g Grants) MayReadKey(name string, t budget.Template, key string) bool {
	if g.MayRead(name, budget.Labels{{Name: keyLabel, Value: key}}) {
		return true
	}
	if t.String() == "{key}" {
		return false
	}
	labels, ok := t.Match(key)
	return ok && g.MayRead(name, labels)
}

// MayReadThrough reports whether the caller may read an account of an ancestor of a budget, because
// it may read an account of that budget which is charged to it. The template is the budget's, and
// the labels are those of the ancestor's key.
func (g Grants) MayReadThrough(name string, t budget.Template, labels budget.Labels) bool {
	return g.any(func(c *Client) bool {
		for _, right := range c.scopes() {
			for _, s := range right.scopes {
				if !matches(s.Budget, name) {
					continue
				}
				if s, ok := s.inTermsOf(t); ok && !s.excludes(labels) {
					return true
				}
			}
		}
		return false
	})
}

// inTermsOf returns the scope with labels of a template only. It returns false if there is no such
// scope: a label that the template lacks would otherwise restrict nothing.
func (s Scope) inTermsOf(t budget.Template) (Scope, bool) {
	names, fits := t.Labels(), true
	for name := range s.Labels { // in any order, since all have to fit
		fits = fits && slices.Contains(names, name)
	}
	if fits {
		return s, true
	}
	// The pattern of a whole key, such as "acme/*", is split into the patterns of its labels.
	pattern, whole := s.Labels[keyLabel]
	if !whole || len(s.Labels) > 1 || strings.Contains(strings.TrimSuffix(pattern, "*"), "*") {
		return s, false
	}
	labels, ok := t.Match(pattern)
	s.Labels = make(map[string]string, len(labels))
	for _, l := range labels {
		s.Labels[l.Name] = l.Value
	}
	return s, ok
}
