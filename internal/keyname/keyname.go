// Package keyname interprets the name by which a person knows a caller: an address, a secret or an
// Envoy descriptor. It lists the keys that the front ends derive from it with package accountkey.
//
// It has no state, and two invariants:
//
//   - Name.Keys has only keys of the named caller. A key that may be another's is in Name.Similar.
//   - Neither the keys nor the warning of a secret contain it.
//
// The leader resolves names to accounts with it. The command line calls it to store settings, and
// the web UI to search.
package keyname

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
)

// alternatives is the number of a rule's alternatives, as in "bearer,cookie:id,ip", for which a
// name has keys. Tools read each of them.
const alternatives = 3

// Kind says what a name is.
type Kind int

// The kinds of names.
const (
	Plain      Kind = iota // a key as it is stored
	Address                // an IP address or a network
	Secret                 // a credential, or the result of Conceal
	Descriptor             // anything in a budget of the Envoy front end
)

// Name is an interpreted name.
type Name struct {
	Kind Kind
	// Keys are the caller's possible keys, the most likely first. Only the zero Name has none.
	Keys []string
	// Similar are keys that the person may have meant, but that may belong to another caller.
	Similar []string
	// Warning says why the text, taken as a key, matches no request of a front end. It may be empty.
	Warning string

	address netip.Addr // valid if the name is a single address
}

// Parse interprets a name in a budget.
func Parse(budgetName, text string) Name {
	if strings.HasPrefix(budgetName, accountkey.EnvoyPrefix) && !IsHash(text) {
		return parseDescriptor(budgetName, text)
	}
	if IsCredential(text) {
		n := ParseSecret(text)
		n.Warning = "a key is a credential in clear text, but the front ends use its hash, " + n.Keys[0]
		return n
	}
	if n, ok := parseConcealed(text); ok {
		return n
	}
	if n, ok := parseAddress(text); ok {
		return n
	}
	n := Name{Keys: inAlternatives(text), Warning: plainWarning(text),
		Similar: []string{accountkey.Escape(text), strings.TrimSpace(text), accountkey.Server(text)}}
	if strings.HasPrefix(text, "%") && !IsHash(text) || budget.ValidateKey(true, "%2:"+text) != nil {
		n.Keys = n.Keys[:1]
	}
	if address, ok := accountkey.ParseAddress(text); ok { // it has a port
		n.Similar = append(n.Similar, addressKeys(address, accountkey.DefaultIPv6Prefix)...)
	}
	n.Similar = slices.DeleteFunc(distinct(n.Similar), func(key string) bool { return key == text })
	return n
}

// parseAddress interprets an address without a port, or a network.
func parseAddress(text string) (n Name, ok bool) {
	bare := strings.TrimSpace(text)
	if _, err := netip.ParseAddrPort(bare); err == nil {
		return n, false
	}
	network, ok := keymatch.Network(bare)
	switch {
	case ok && strings.Contains(bare, "/") && network.Addr().Is6():
		n.Keys = addressKeys(network.Addr(), network.Bits())
	case ok && !network.IsSingleIP():
		n.Keys = []string{network.String()}
	case ok:
		n.address = network.Addr()
	default:
		if n.address, ok = accountkey.ParseAddress(bare); !ok {
			return n, false
		}
	}
	if n.Kind = Address; n.address.IsValid() {
		n.Keys = addressKeys(n.address, accountkey.DefaultIPv6Prefix)
	}
	if n.address.Is6() { // an application may use the whole address
		n.Keys = append(n.Keys, n.address.String())
	}
	if _, ok := keymatch.Network(text); !ok {
		n.Warning = fmt.Sprintf("key %q matches no request of a rule or middleware: the address is "+
			"spelled %q", text, n.SettingsKey())
	}
	return n, true
}

// SettingsKey returns the key under which the caller's settings apply to all its accounts. Each
// hash of a secret is such a key, and this is the most likely one.
func (n Name) SettingsKey() string {
	if n.address.IsValid() {
		return n.address.String()
	}
	return n.Keys[0]
}

func addressKeys(address netip.Addr, ipv6Prefix int) []string {
	return inAlternatives(accountkey.Address(address, ipv6Prefix))
}

// inAlternatives returns the keys of a caller in each alternative of a rule.
func inAlternatives(key string) (keys []string) {
	for n := 1; n <= alternatives; n++ {
		keys = append(keys, accountkey.Alternative(n, key))
	}
	return keys
}

// splitAlternative separates a prefix such as "%2:" from a key.
func splitAlternative(key string) (prefix, rest string) {
	rest = keymatch.Name(budget.Template{}, key)
	return key[:len(key)-len(rest)], rest
}

// Owns reports whether a stored key is the caller's. Beyond Keys, it knows later alternatives and
// IPv6 networks of every size.
func (n Name) Owns(key string) bool {
	if slices.Contains(n.Keys, key) {
		return true
	}
	key = keymatch.Display(key)
	if n.address.Is6() && strings.Contains(key, "/") {
		network, err := netip.ParsePrefix(key)
		return err == nil && network.Contains(n.address)
	}
	return slices.Contains(n.Keys, key)
}

// NeighborPrefixes returns what the keys of networks near an IPv6 address start with, or nil for
// another name. KeyLike turns such a key into the caller's. The last prefix is empty, because the
// caller may be the first from its part of the address space.
func (n Name) NeighborPrefixes() []string {
	if !n.address.Is6() {
		return nil
	}
	group, _, _ := strings.Cut(n.address.String(), ":")
	return append(inAlternatives(group+":"), "")
}

// KeyLike returns the key of an IPv6 address under the rule that has produced another caller's key.
// It returns false if that is not the key of an IPv6 network.
func (n Name) KeyLike(other string) (string, bool) {
	prefix, rest := splitAlternative(other)
	network, err := netip.ParsePrefix(rest)
	if err != nil || !network.Addr().Is6() || !n.address.Is6() {
		return "", false
	}
	return prefix + accountkey.Address(n.address, network.Bits()), true
}

// distinct removes repeated and empty keys, and keeps the order.
func distinct(keys []string) (unique []string) {
	for _, key := range keys {
		if key != "" && !slices.Contains(unique, key) {
			unique = append(unique, key)
		}
	}
	return unique
}
