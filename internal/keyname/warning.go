package keyname

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
)

var (
	// hostWithPort matches a domain name with a port, but not a key such as "user:42".
	hostWithPort = regexp.MustCompile(`^(?i:localhost|[a-z0-9.-]+\.[a-z]+):\d{1,5}$`)
	// malformedAddress matches mistakes such as 192.0.2.*, 192.0.2.300 and 192.0.2.1-192.0.2.9.
	malformedAddress = regexp.MustCompile(
		`^\d+(\.[\d*]+){3}([-/][\d.]*)?$|^[\da-fA-F:]*::[\da-fA-F:]*(\*|/\d*)$`)
	// secretFormat matches JSON web tokens, and the API keys of common issuers.
	secretFormat = regexp.MustCompile(`^(eyJ[\w-]+\.|(sk|pk|rk|ghp|xox[a-z])[-_])[\w.-]{16,}$`)
)

// plainWarning says why a text that is no address, network or Authorization header matches no
// request of a front end, or returns "".
func plainWarning(text string) string {
	_, err := netip.ParseAddrPort(text)
	switch {
	case strings.TrimSpace(text) != text:
		return fmt.Sprintf("key %q has white space around it, which HTTP removes", text)
	case err == nil || hostWithPort.MatchString(text):
		return fmt.Sprintf("key %q has a port, but rules and server middleware count addresses and "+
			"hosts without one", text)
	case malformedAddress.MatchString(text):
		return fmt.Sprintf("key %q is neither an IP address nor a network such as 192.0.2.0/24", text)
	case secretFormat.MatchString(text):
		return fmt.Sprintf("a key looks like a secret in clear text, which matches no request of a "+
			"rule that hashes it: for secret:NAME write %q", accountkey.Secret(text))
	}
	return ""
}

// NetworkWarning says that the settings of an IPv6 address or network apply to no account, or
// returns "". The budget counts IPv6 clients by networks of the given prefix lengths.
func NetworkWarning(k budget.KeySettings, ipv6Prefixes []int) string {
	network, ok := keymatch.Network(k.Key)
	if !ok || k.Empty() || network.Addr().Is4() || len(ipv6Prefixes) == 0 {
		return ""
	}
	accounts := keymatch.Accounts(budget.Template{}, k.Key)
	for _, bits := range ipv6Prefixes {
		if bits > network.Bits() || slices.Contains(accounts, accountkey.Address(network.Addr(), bits)) {
			return ""
		}
	}
	bits := ipv6Prefixes[0]
	return fmt.Sprintf("key %q matches no account while the budget counts IPv6 clients by /%d "+
		"network: write %q", k.Key, bits, accountkey.Address(network.Addr(), bits))
}
