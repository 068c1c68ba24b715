package keyname

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/leased-io/leased/internal/keymatch"
)

// format is what a key reveals about its source.
type format struct {
	description string // completes "the keys ..."
	ipv6Prefix  int    // 0 unless the key is an IPv6 network
}

func formatOf(key string) format {
	const addresses = "are IP addresses"
	_, key = splitAlternative(key)
	if network, ok := keymatch.Network(key); ok &&
		(network.Addr().Is4() || !strings.Contains(key, "/")) {
		return format{description: addresses}
	}
	switch network, err := netip.ParsePrefix(key); {
	case err == nil && network.Addr().Is6():
		return format{addresses, network.Bits()}
	case IsHash(key):
		return format{description: "are hashes"}
	case strings.Contains(key, "|"):
		return format{description: `combine several values with "|"`}
	}
	return format{description: "are plain text"}
}

// Mismatch compares the name with the keys that requests have produced in a budget. If these show
// that the name has the wrong format, it returns one of them and a description such as
// "are hashes". Otherwise both results are empty.
func (n Name) Mismatch(used []string) (example, description string) {
	own := formatOf(n.Keys[0])
	isNetwork := own.ipv6Prefix > 0 && !n.address.IsValid()
	var otherSource, otherPrefix string
	sameSource := false
	for _, key := range used {
		switch f := formatOf(key); {
		case f == own:
			return "", ""
		case isNetwork && f.ipv6Prefix > 0:
			otherPrefix = key
		case f.description == own.description:
			sameSource = true
		default:
			// A later alternative says nothing about the source of the first.
			if alternative, _ := splitAlternative(key); alternative == "" {
				otherSource = key
			}
		}
	}
	switch {
	case otherPrefix != "":
		return otherPrefix, fmt.Sprintf("are IPv6 /%d networks", formatOf(otherPrefix).ipv6Prefix)
	case otherSource != "" && !sameSource:
		return otherSource, formatOf(otherSource).description
	}
	return "", ""
}
