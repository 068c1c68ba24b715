package keylookup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/keyname"
)

// maxRules bounds the rules of a domain in which a descriptor's usage is looked up.
const maxRules = 64

func isUnknownDomain(name string, err error) bool {
	return errors.Is(err, admin.ErrUnknownBudget) && keyname.IsDomain(name)
}

// findRule returns the budget that counts a descriptor of an Envoy domain. It returns unknown if
// the domain has no budgets. A name does not reveal a wildcard, so usage takes precedence.
func (l *Lookup) findRule(
	ctx context.Context, domain, descriptor string, unknown error,
) (budget.Budget, error) {
	all, err := l.client.Budgets(ctx)
	if err != nil {
		return budget.Budget{}, err
	}
	var rules, found []string
	for _, b := range all {
		if name := b.Budget.Name; strings.HasPrefix(name, domain+"/") && b.Budget.Keyed {
			rules, l.budgets[name] = append(rules, name), b.Budget
		}
	}
	if len(rules) == 0 {
		return budget.Budget{}, unknown
	}
	for _, suffix := range keyname.RuleSuffixes(domain, descriptor) {
		found = slices.DeleteFunc(slices.Clone(rules),
			func(name string) bool { return !strings.HasSuffix(name, suffix) })
		if len(found) > 0 {
			break
		}
	}
	key := keyname.Parse(domain, descriptor).Keys[0]
	for _, names := range [][]string{found, rules[:min(len(rules), maxRules)]} {
		used := slices.DeleteFunc(slices.Clone(names),
			func(name string) bool { return !l.isUsed(ctx, name, key) })
		if len(used) > 0 {
			found = used
			break
		}
	}
	switch len(found) {
	case 0:
		return budget.Budget{}, fmt.Errorf("%w: no rule of %s is known to count %q: give a descriptor "+
			"such as site=a,user=b, or a budget from 'leased budget list'", admin.ErrInvalid, domain, key)
	case 1:
		l.warn(fmt.Sprintf("budget %s counts %q, and is used", found[0], key))
		return l.budgets[found[0]], nil
	}
	return budget.Budget{}, fmt.Errorf("%w: several budgets count %q: give one of %s",
		admin.ErrInvalid, key, strings.Join(found, ", "))
}
