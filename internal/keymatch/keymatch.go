// Package keymatch decides which keys' settings apply to an account. The state machine, replay and
// the tools share it, so a name in a budget file means the same to all of them.
//
// An account has, in this order of precedence:
//
//  1. The settings of its own key.
//  2. Those of its name, which is its key without the prefix of a rule's alternative: "192.0.2.1"
//     for "%2:192.0.2.1".
//  3. If the name is an address or a network, those of its other spellings. If it is an IPv6
//     network of a usual size, also those of the addresses and networks in it. The lowest key wins.
//  4. Those of the networks that contain it, the smallest first.
//
// The plan and each override come from the first of these keys that has one, except that a plan
// also hides the overrides of wider networks. Any block applies, and so does any override of 0 in
// a wider network.
//
// The package is pure. Its results are part of the state machine's rules, so changing one needs a
// new cluster version.
package keymatch

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// alternativePrefixes are those that accountkey.Alternative gives the second to ninth alternative.
var alternativePrefixes = [...]string{"%2:", "%3:", "%4:", "%5:", "%6:", "%7:", "%8:", "%9:"}

// usualPrefixLengths are the sizes of the IPv6 networks that providers give a subscriber.
var usualPrefixLengths = [...]int{64, 56, 48}

// cutAlternative returns a label's value without the prefix of an alternative.
func cutAlternative(value string) (name string, found bool) {
	if len(value) > 3 && value[0] == '%' && value[1] >= '2' && value[1] <= '9' && value[2] == ':' {
		return value[3:], true
	}
	return value, false
}

func isPlain(t budget.Template) bool { return t.String() == "" || t.String() == "{key}" }

// Name returns the name of an account in a budget with the template t. If several labels have the
// prefix of an alternative, only the first in the template loses it.
func Name(t budget.Template, account string) string {
	if !strings.Contains(account, "%") {
		return account
	}
	if isPlain(t) {
		name, _ := cutAlternative(account)
		return name
	}
	labels, _ := t.Match(account)
	for _, label := range t.Labels() {
		value, _ := labels.Get(label)
		if name, found := cutAlternative(value); found {
			key, _ := t.Key(withLabel(labels, label, name)) // it is shorter than a valid key
			return key
		}
	}
	return account
}

func withLabel(labels budget.Labels, name, value string) budget.Labels {
	labels = slices.Clone(labels)
	labels[slices.IndexFunc(labels, func(l budget.Label) bool { return l.Name == name })].Value = value
	return labels
}

// Alternatives returns the labels that differ from the given ones only in that one value comes from
// a later alternative of a rule.
func Alternatives(labels budget.Labels) (all []budget.Labels) {
	for _, l := range labels {
		if _, found := cutAlternative(l.Value); found {
			continue
		}
		for _, prefix := range alternativePrefixes {
			all = append(all, withLabel(labels, l.Name, prefix+l.Value))
		}
	}
	return all
}

// Accounts returns the accounts that the plan and overrides of a key can apply to, the key first.
// It omits the members of a network.
func Accounts(t budget.Template, key string) []string {
	names := append([]string{key}, containers(key)...)
	accounts := slices.Clone(names)
	for _, name := range names {
		if isPlain(t) {
			for _, prefix := range alternativePrefixes {
				accounts = append(accounts, prefix+name)
			}
			continue
		}
		labels, _ := t.Match(name)
		for _, other := range Alternatives(labels) {
			if account, err := t.Key(other); err == nil && Name(t, account) == name {
				accounts = append(accounts, account)
			}
		}
	}
	return accounts
}

// Network returns the addresses that a key names: one address, or a network in CIDR notation.
func Network(key string) (network netip.Prefix, ok bool) {
	if !mayBeAddress(key) { // a parse error would allocate
		return network, false
	}
	var err error
	if strings.Contains(key, "/") {
		network, err = netip.ParsePrefix(key)
	} else {
		var address netip.Addr
		address, err = netip.ParseAddr(key)
		network = netip.PrefixFrom(address, address.BitLen())
	}
	if address := network.Addr(); address.Is4In6() && network.Bits() >= 96 {
		network = netip.PrefixFrom(address.Unmap(), network.Bits()-96)
	}
	return network.Masked(), err == nil
}

// Enclosing returns the smallest network that contains the address or network of a name, and more.
// If there is none, the result's length is -1.
func Enclosing(name string) netip.Prefix {
	member, ok := Network(name)
	if !ok {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(member.Addr(), member.Bits()-1).Masked()
}

// mayBeAddress reports whether a key has a dot or a colon, and only the characters of a network.
func mayBeAddress(key string) (separated bool) {
	for _, c := range []byte(key) {
		switch {
		case c == '.', c == ':':
			separated = true
		case '0' <= c && c <= '9', 'a' <= c && c <= 'f', 'A' <= c && c <= 'F', c == '/':
		default:
			return false
		}
	}
	return separated
}

// IsIndexed reports whether the settings of a key can apply to accounts with another name. Such a
// key is a network, or an address other than IPv4 in its usual spelling.
func IsIndexed(key string) bool {
	if !strings.ContainsAny(key, ":/") {
		return false
	}
	_, ok := Network(key)
	return ok
}

// containers returns the other names whose accounts have all settings of a key.
func containers(key string) (names []string) {
	if !IsIndexed(key) {
		return nil
	}
	network, _ := Network(key)
	address := network.Addr()
	if network.IsSingleIP() {
		names = append(names, address.String())
	}
	if address.Is6() || !network.IsSingleIP() {
		names = append(names, network.String())
	}
	for _, bits := range usualPrefixLengths {
		if address.Is6() && bits < network.Bits() {
			names = append(names, netip.PrefixFrom(address, bits).Masked().String())
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == key })
}

// Display is Name for a label's value, or for an account whose template is unknown. It keeps a
// prefix that is not at the start, because that may be part of the name.
func Display(account string) string {
	name, _ := cutAlternative(account)
	return name
}
