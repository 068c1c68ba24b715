package client

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/leased-io/leased/core/budget"
)

// keyLabel is the label that a plain key stands for.
const keyLabel = "key"

// ForLabels returns the limiter for the key that the budget's template builds from labels, such as
// an organization and a team. The labels must be exactly those of the template, optionally plus
// those by which one of the budgets is shared; otherwise the verdict is Invalid. The single label
// "key" is equivalent to For. ForLabels does not open the key and does not retain labels.
func (k *KeyedLimiter) ForLabels(labels map[string]string) Key {
	if key, found := labels[keyLabel]; found && len(labels) == 1 {
		return k.For(key)
	}
	return Key{of: k, id: encodeLabels(labels), labeled: true}
}

// encodeLabels returns a string that differs from the encoding of all other labels, and from every
// valid key: a NUL byte, and then each name and value behind its length, sorted by name.
func encodeLabels(labels map[string]string) string {
	names := make([]string, 0, budget.MaxLabels)
	for name := range labels {
		names = append(names, name)
	}
	slices.Sort(names)
	encoded := make([]byte, 1, 128)
	for _, name := range names {
		for _, text := range [...]string{name, labels[name]} {
			encoded = binary.AppendUvarint(encoded, uint64(len(text)))
			encoded = append(encoded, text...)
		}
	}
	return string(encoded)
}

// decodeLabels reverses encodeLabels. The result is not nil.
func decodeLabels(encoded string) map[string]string {
	rest := encoded[1:]
	next := func() (text string) {
		length, n := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		end := n + int(length)
		text, rest = rest[n:end], rest[end:]
		return text
	}
	labels := make(map[string]string)
	for rest != "" {
		name := next()
		labels[name] = next()
	}
	return labels
}

// account returns the key or the labels, which are not validated.
func (k Key) account() account {
	if k.labeled {
		return account{labels: decodeLabels(k.id)}
	}
	return account{key: strings.Clone(k.id)} // the caller's string may be part of a large one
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
