package client

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/shadow"
)

// keyLabel is the label that a plain key stands for.
const keyLabel = "key"

// ForLabels returns the limiter for the key that the budget's template builds from labels, such as
// an organization and a team. The labels must be exactly those of the template, optionally plus
// those by which one of the budgets is shared; otherwise the verdict is Invalid. The single label
// "key" is equivalent to For. ForLabels does not open the key and does not retain labels.
// Below an enforced budget, a missing label that only shadow levels need becomes "(missing)". A Key
// keeps that value when those levels are enforced, so call ForLabels for each request.
func (k *KeyedLimiter) ForLabels(labels map[string]string) Key {
	if !k.opens() {
		return Key{}
	}
	if completed := shadow.CompleteLabels(k.terms.Load().Levels, labels); completed != nil {
		labels = completed
	}
	if key, found := labels[keyLabel]; found && len(labels) == 1 {
		return Key{handle{setup: k.setup, id: key}}
	}
	sorted := make(budget.Labels, 0, budget.MaxLabels)
	for name, value := range labels {
		sorted = append(sorted, budget.Label{Name: name, Value: value})
	}
	slices.SortFunc(sorted, func(a, b budget.Label) int { return strings.Compare(a.Name, b.Name) })
	return Key{handle{setup: k.setup, id: direct.EncodeLabels(sorted), labeled: true}}
}

// account returns the key or the labels, which are not validated.
func (k handle) account() account {
	if k.setup != nil && k.keys == nil {
		return k.standalone
	}
	key, amount := k.split()
	if !k.labeled { // the caller's string may be part of a large one
		return account{key: strings.Clone(key), amount: amount}
	}
	decoded, _ := direct.AppendLabels(make(budget.Labels, 0, budget.MaxLabels), key)
	labels := make(map[string]string, len(decoded))
	for _, l := range decoded {
		labels[l.Name] = l.Value
	}
	return account{labels: labels, amount: amount}
}

// validate checks the account of a key against the budget's template, as far as the client can:
// only the cluster knows which additional labels are allowed.
func (a account) validate(template budget.Template) error {
	labels := budget.Labels{{Name: keyLabel, Value: a.key}}
	if len(a.labels) > 0 {
		labels = budget.LabelsOf(a.labels)
		if err := labels.Validate(); err != nil {
			return err
		}
	} else if err := budget.ValidateKey(true, a.key); err != nil {
		return err
	}
	return fitsTemplate(labels, template)
}

// fitsTemplate returns an error if a template cannot build a key from valid labels. The zero
// Template accepts all.
func fitsTemplate(labels budget.Labels, template budget.Template) error {
	if template.String() == "" {
		return nil
	}
	_, err := template.Key(labels)
	return err
}

// matches reports whether the account has all labels of one of the keys.
func (a account) matches(keys []budget.Labels) bool {
	differs := func(l budget.Label) bool {
		if a.labels == nil {
			return l.Name != keyLabel || l.Value != a.key
		}
		return a.labels[l.Name] != l.Value
	}
	return slices.ContainsFunc(keys, func(key budget.Labels) bool {
		return !slices.ContainsFunc(key, differs)
	})
}

// isValid reports whether the key passes account.validate.
func (k handle) isValid() bool {
	if k.keys == nil {
		return true
	}
	template := k.terms.Load().template
	key, _ := k.split()
	if k.hasAmount && k.validateAmount() != nil {
		return false
	}
	if !k.labeled {
		return account{key: key}.validate(template) == nil
	}
	labels, _ := direct.AppendLabels(make(budget.Labels, 0, budget.MaxLabels), key)
	return len(labels) > 0 && labels.Validate() == nil && fitsTemplate(labels, template) == nil
}

// invalidKey returns the decision on a key that is not valid.
func (k handle) invalidKey() Decision {
	err := cmp.Or(k.validateAmount(), k.account().validate(k.terms.Load().template))
	d := k.invalid(rpc.Invalidf("%w", cmp.Or(err, errors.New("labels: are malformed"))))
	d.noIdentity = true
	return d
}

// isAmbiguous reports whether k is an invalid key that looks like the id of another one.
func (k handle) isAmbiguous() bool { return k != k.handleOf(k.id) }
