package keyname

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
)

// maxAlternative is the last alternative of a rule that keymatch gives a name.
const maxAlternative = 9

// maxLookups bounds a search. An IPv6 address takes about 1,200 for each spelling of other labels.
const maxLookups = 8192

// Query is a caller's name in a budget, with point lookups of the budget's stored keys.
type Query struct {
	Budget   string
	Template budget.Template
	Name     string
	// AnyAlternative lets plain text name an account in a later alternative of a rule. That may be
	// another caller's, such as a client with the name of a user, so it is meant for operators.
	AnyAlternative bool

	HasAccount, HasHistory, HasSettings func(key string) bool
}

// Resolve returns the stored keys of a caller's accounts, and whether the budget has counted it.
// The leader calls it for every API that reads, resets or credits an account by name.
//
// The first spelling with an account wins, or else the first with a usage history, or else the
// first with settings, or else the usual one. The amount of usage does not matter, so a name has
// the same account after a reset or a credit. The result is empty only if the name does not fit the
// template.
func Resolve(q Query) (keys []string, counted bool) {
	labels, ok := q.Template.Match(q.Name)
	if !ok {
		return nil, false
	}
	var all, usual []spelledLabel
	for _, l := range labels {
		n := Parse(q.Budget, l.Value)
		all = append(all, spelledLabel{l.Name, n.spellings(l.Value)})
		usual = append(usual, spelledLabel{l.Name, n.Keys[:1]})
	}
	for _, isCounted := range []func(string) bool{q.HasAccount, q.HasHistory} {
		if keys = q.search(all, isCounted); len(keys) > 0 {
			return keys, true
		}
	}
	for i, l := range usual {
		if _, ok := keymatch.Network(l.values[0]); ok { // an address's settings apply to its network
			all[i] = l
		}
	}
	if keys = q.search(all, q.HasSettings); len(keys) == 0 {
		keys = q.search(usual, func(string) bool { return true })
	}
	return keys[:min(len(keys), 1)], false
}

// spelledLabel is a label of a name, with the values that a front end may have derived from it.
type spelledLabel struct {
	name   string
	values []string
}

// search returns the matching keys of the first combination of spellings that has any.
func (q Query) search(name []spelledLabel, matches func(key string) bool) (keys []string) {
	// The label with the most spellings varies fastest, so that the bound cuts off no network.
	name = slices.SortedStableFunc(slices.Values(name),
		func(a, b spelledLabel) int { return len(b.values) - len(a.values) })
	labels := make(budget.Labels, len(name))
	for combination, lookups := 0, 0; len(keys) == 0 && lookups < maxLookups; combination++ {
		rest := combination
		for i, l := range name {
			labels[i] = budget.Label{Name: l.name, Value: l.values[rest%len(l.values)]}
			rest /= len(l.values)
		}
		if rest > 0 {
			break
		}
		try := func() {
			lookups++
			if key, err := q.Template.Key(labels); err == nil && matches(key) {
				keys = append(keys, key)
			}
		}
		try()
		for i, l := range labels {
			// An address or a hash is the same caller in every alternative, but plain text is not.
			_, isAddress := keymatch.Network(l.Value)
			isUnique := isAddress || IsHash(l.Value)
			for n := 2; n <= maxAlternative && (isUnique || q.AnyAlternative && len(keys) == 0); n++ {
				labels[i].Value = accountkey.Alternative(n, l.Value)
				try()
			}
			labels[i] = l
		}
	}
	return keys
}

// spellings returns the text of a name, and then the keys that a front end can derive from it.
func (n Name) spellings(text string) []string {
	keys := []string{text, n.SettingsKey()}
	if n.Kind == Secret {
		keys = append(keys, n.Keys...)
	} else if n.Kind == Plain && !strings.HasPrefix(text, "%") {
		keys = append(keys, Hashes(text)...)
	}
	keys = slices.DeleteFunc(distinct(keys),
		func(key string) bool { return key != text && key != keymatch.Display(key) })
	for bits := n.address.BitLen(); bits > 0 && n.address.Is6(); bits-- {
		keys = append(keys, accountkey.Address(n.address, bits))
	}
	return keys
}
