package keylookup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/inline"
	"github.com/leased-io/leased/internal/keyname"
)

// maxRules bounds the rules of a domain in which a descriptor's usage is looked up.
const maxRules = 64

func isUnknownDomain(name string, err error) bool {
	return errors.Is(err, admin.ErrUnknownBudget) && keyname.IsDomain(name)
}

// FindAll is like Find, but returns a descriptor of an Envoy domain once for each budget that may
// count it: that of its rule, and those of the limit overrides that a request can carry.
func (l *Lookup) FindAll(ctx context.Context, name, text string) (callers []Caller, err error) {
	names := []string{name}
	if keyname.IsDomain(name) {
		_, err = l.budget(ctx, name)
	}
	if isUnknownDomain(name, err) {
		all, err := l.domainBudgets(ctx, name, err)
		if err != nil {
			return nil, err
		}
		var rules, overrides []string
		for _, b := range all {
			if strings.HasSuffix(b, inline.Suffix) {
				overrides = append(overrides, b)
			} else if !strings.HasSuffix(b, accountkey.ShadowSuffix) { // a block is to be enforced
				rules = append(rules, b)
			}
		}
		if names = l.matchRules(ctx, name, text, rules); len(names) == 0 {
			if len(l.matchRules(ctx, name, text, overrides)) == 0 {
				return nil, errNoRule(name, text)
			}
		}
		names = append(names, overrides...)
		l.warn("the change applies to " + strings.Join(names, ", "))
		text = keyname.Parse(name, text).Keys[0]
	}
	for _, name := range names {
		c, err := l.Find(ctx, name, text)
		if err != nil {
			return nil, err
		}
		callers = append(callers, c)
	}
	return callers, nil
}

// findRule returns the one budget that counts a descriptor of an Envoy domain.
func (l *Lookup) findRule(
	ctx context.Context, domain, descriptor string, unknown error,
) (budget.Budget, error) {
	all, err := l.domainBudgets(ctx, domain, unknown)
	if err != nil {
		return budget.Budget{}, err
	}
	key := keyname.Parse(domain, descriptor).Keys[0]
	switch found := l.matchRules(ctx, domain, descriptor, all); len(found) {
	case 0:
		return budget.Budget{}, errNoRule(domain, descriptor)
	case 1:
		l.warn(fmt.Sprintf("budget %s counts %q, and is used", found[0], key))
		return l.budgets[found[0]], nil
	default:
		return budget.Budget{}, fmt.Errorf("%w: several budgets count %q: give one of %s",
			admin.ErrInvalid, key, strings.Join(found, ", "))
	}
}

func errNoRule(domain, descriptor string) error {
	return fmt.Errorf("%w: no rule of %s is known to count %q: give a descriptor such as "+
		"site=a,user=b, or a budget from 'leased budget list'", admin.ErrInvalid, domain,
		keyname.Parse(domain, descriptor).Keys[0])
}

// domainBudgets returns the names of a domain's keyed budgets, or unknown if it has none.
func (l *Lookup) domainBudgets(
	ctx context.Context, domain string, unknown error,
) (names []string, err error) {
	all, err := l.client.Budgets(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		if name := b.Budget.Name; strings.HasPrefix(name, domain+"/") && b.Budget.Keyed {
			names, l.budgets[name] = append(names, name), b.Budget
		}
	}
	if len(names) == 0 {
		return nil, unknown
	}
	return names, nil
}

// matchRules returns those of the rules that count a descriptor. Names do not always decide that,
// so usage takes precedence.
func (l *Lookup) matchRules(
	ctx context.Context, domain, descriptor string, rules []string,
) []string {
	found, wildcard := keyname.MatchRules(domain, descriptor, rules)
	key := keyname.Parse(domain, descriptor).Keys[0]
	for _, names := range [][]string{found, rules[:min(len(rules), maxRules)]} {
		used := slices.DeleteFunc(slices.Clone(names),
			func(name string) bool { return !l.isUsed(ctx, name, key) })
		if len(used) > 0 {
			return used
		}
	}
	if wildcard {
		l.warn("the rule has a wildcard: if it has share_threshold too, give its pattern as the value")
	}
	if len(found) > 0 {
		return found
	}
	return slices.DeleteFunc(slices.Clone(rules[:min(len(rules), maxRules)]), // a block outlasts usage
		func(name string) bool { return !l.hasSettings(ctx, name, key) })
}
