package accountkey

import (
	"net/netip"
	"strings"
)

// DefaultIPv6Prefix is the size of the smallest network that a subscriber gets, in bits.
const DefaultIPv6Prefix = 64

// ParseAddress parses an IP address, which may have brackets, a zone and a port. It returns an
// IPv4-mapped address as IPv4.
func ParseAddress(text string) (address netip.Addr, ok bool) {
	text = trimSpace(text)
	address, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil {
		withPort, err := netip.ParseAddrPort(text)
		if err != nil {
			return netip.Addr{}, false
		}
		address = withPort.Addr()
	}
	return address.Unmap().WithZone(""), true
}

// Address returns the key for a result of ParseAddress: an IPv4 address, or the IPv6 network with a
// prefix length in 1..128.
func Address(address netip.Addr, ipv6Prefix int) string {
	if address.Is4() {
		return address.String()
	}
	return netip.PrefixFrom(address, ipv6Prefix).Masked().String()
}

// ForwardedFor returns the entry of the X-Forwarded-For headers that is hops from the end, where
// hops is at least 1. If there are fewer entries, it returns the first, and complete is false.
func ForwardedFor(headers []string, hops int) (entry string, complete bool) {
	list := strings.Join(headers, ",")
	for ; ; hops-- {
		i := strings.LastIndexByte(list, ',')
		if i < 0 || hops <= 1 {
			return trimSpace(list[i+1:]), hops <= 1
		}
		list = list[:i]
	}
}

// Host returns the key for the Host header of a request that a server receives. It is that of
// Server without any port, because a client can send any port and reach the same site. An
// address gets the prefix "host:", so that a client cannot name the account of another's address.
func Host(text string) string {
	text = trimSpace(text)
	if end := strings.IndexByte(text, ']'); strings.HasPrefix(text, "[") && end > 0 {
		text = text[:end+1]
	} else if _, err := netip.ParseAddr(text); err != nil { // not IPv6 without brackets
		text, _, _ = strings.Cut(text, ":")
	}
	key := Server(text)
	if hasAddress(key) {
		return Escape("host:" + key)
	}
	return key
}

// Server returns the key for a host with an optional port (RFC 9110, section 4.2.3) that a client
// calls. It is in lower case, without a trailing dot, and without the ports 80 and 443.
func Server(text string) string {
	text = strings.ToLower(trimSpace(text))
	if strings.Contains(text, "/") { // a gRPC target, such as dns:///host:443
		return Escape(text)
	}
	host, port := text, ""
	if i := strings.LastIndexByte(text, ':'); i >= 0 && strings.Trim(text[i+1:], "0123456789") == "" &&
		(strings.HasSuffix(text[:i], "]") || !strings.Contains(text[:i], ":")) {
		host, port = text[:i], strings.TrimLeft(text[i+1:], "0")
	}
	if !strings.HasPrefix(host, "[") {
		host = strings.TrimRight(strings.ToLower(percentDecode(host)), ".")
	} else if address, ok := ParseAddress(host); ok && address.Is4() {
		host = address.String()
	} else if ok {
		host = "[" + address.String() + "]"
	}
	if port == "" || port == "80" || port == "443" {
		return Escape(host)
	}
	return Escape(host + ":" + port)
}
