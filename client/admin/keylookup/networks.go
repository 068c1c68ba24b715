package keylookup

import (
	"context"
	"slices"

	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
)

// addressKeys returns Caller.Keys and Caller.Networks for an address or a network.
func (l *Lookup) addressKeys(
	ctx context.Context, name string, n keyname.Name,
) (keys, networks []string) {
	own, _ := keymatch.Network(n.SettingsKey())
	if !own.Addr().Is6() {
		return n.Keys, nil
	}
	address := keyname.Parse(name, own.Addr().String())
	accounts := l.accountsByPrefixLength(ctx, name, address)
	for _, account := range accounts {
		if network := keymatch.Display(account); !slices.Contains(networks, network) {
			networks = append(networks, network)
		}
	}
	usual := accountkey.Address(own.Addr(), accountkey.DefaultIPv6Prefix)
	if networks == nil {
		networks = []string{usual}
	}
	if n.SettingsKey() != address.SettingsKey() { // the name is a network
		return n.Keys, slices.DeleteFunc(networks, func(key string) bool { return key != n.Keys[0] })
	}
	// If all accounts are smaller than the default network, that network includes other callers.
	includesOthers := !slices.ContainsFunc(networks, func(key string) bool {
		network, _ := keymatch.Network(key)
		return network.Bits() <= accountkey.DefaultIPv6Prefix
	})
	for _, key := range slices.Concat(n.Keys, networks, accounts) {
		if !slices.Contains(keys, key) && (!includesOthers || keymatch.Display(key) != usual) {
			keys = append(keys, key)
		}
	}
	return keys, networks
}

// accountsByPrefixLength returns the account of an IPv6 address for each prefix length and
// alternative that has usage. A key that only stores settings, such as a blocked network, says
// nothing about the size of accounts.
func (l *Lookup) accountsByPrefixLength(
	ctx context.Context, name string, address keyname.Name,
) (accounts []string) {
	probed := map[string]bool{} // one idle key of each kind is looked up in the usage history
	for _, prefix := range address.NeighborPrefixes() {
		listed := l.list(ctx, name, prefix)
		for i, other := range slices.Concat(listed.inUse, listed.active) {
			key, ok := address.KeyLike(other)
			if !ok || probed[key] && i >= len(listed.inUse) || slices.Contains(accounts, key) {
				continue
			}
			if probed[key] = true; i < len(listed.inUse) || l.isUsed(ctx, name, other) {
				accounts = append(accounts, key)
			}
		}
	}
	return accounts
}
