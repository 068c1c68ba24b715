// Package exemption decides which requests no limit applies to, for the middleware and for forward
// authentication.
//
// A Set is immutable. Its invariant is that a client cannot make a request exempt by the way it
// writes it: a request whose path or address is open to interpretation is limited. Keys are
// normalised for the same reason, so the two must not share their form of a path. /api/../health
// has the key of /health, but an application may route it to /api.
//
// The Go API of this package may change in any release.
package exemption

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/internal/accountkey"
)

// Config lists what is exempt. middleware.Exempt documents the fields.
type Config struct {
	Networks    []string
	TrustedHops int
	Paths       []string
	Methods     []string
}

// Request is what a Set looks at.
type Request struct {
	Method string
	// EscapedPath is the path as the client sent it, without the query.
	EscapedPath string
	// RemoteAddr is the peer's address, and ForwardedFor has the X-Forwarded-For headers.
	RemoteAddr   string
	ForwardedFor []string
}

// Set matches exempt requests. The zero Set matches none.
type Set struct {
	networks    []netip.Prefix
	trustedHops int
	paths       []string // escaped
	subtrees    []string // escaped, with a trailing slash
	methods     []string
}

// New returns the set of a configuration, or an error that names the first bad entry.
func New(c Config) (Set, error) {
	s := Set{trustedHops: c.TrustedHops, methods: slices.Clone(c.Methods)}
	if c.TrustedHops < 0 {
		return Set{}, fmt.Errorf("the number of trusted hops is %d, must be 0 or more", c.TrustedHops)
	}
	for _, text := range c.Networks {
		network, ok := parseNetwork(text)
		if !ok {
			return Set{}, fmt.Errorf("the network is %.64q, must be like 10.0.0.0/8 or 192.0.2.1", text)
		}
		s.networks = append(s.networks, network)
	}
	for _, text := range c.Paths {
		base, isSubtree := strings.CutSuffix(text, "/*")
		if !strings.HasPrefix(text, "/") || strings.ContainsAny(base, "*?#") || !isPlain(base) {
			return Set{}, fmt.Errorf("the path is %.64q, must be like /health or /static/*", text)
		}
		if escaped := (&url.URL{Path: base, RawPath: base}).EscapedPath(); isSubtree {
			s.subtrees = append(s.subtrees, escaped+"/")
		} else {
			s.paths = append(s.paths, escaped)
		}
	}
	for _, method := range c.Methods {
		if !httpguts.ValidHeaderFieldName(method) || method != strings.ToUpper(method) {
			return Set{}, fmt.Errorf("the method is %.64q, must be in upper case, like OPTIONS", method)
		}
	}
	return s, nil
}

func parseNetwork(text string) (netip.Prefix, bool) {
	network, err := netip.ParsePrefix(text)
	if address, addressErr := netip.ParseAddr(text); addressErr == nil {
		network, err = netip.PrefixFrom(address, address.BitLen()), nil
	}
	const mappedBits = 96 // ::ffff:0:0/96
	if network.Addr().Is4In6() {
		network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-mappedBits)
	}
	return network, err == nil && network.IsValid()
}

// Matches reports whether the method, the path or the client's address of a request is exempt.
func (s *Set) Matches(r Request) bool {
	return slices.Contains(s.methods, r.Method) || s.matchesPath(r.EscapedPath) ||
		len(s.networks) > 0 && s.matchesClient(r)
}

func (s *Set) matchesPath(escaped string) bool {
	for _, subtree := range s.subtrees {
		if rest, found := strings.CutPrefix(escaped, subtree); found {
			if decoded, err := url.PathUnescape(rest); err == nil && isPlain(decoded) {
				return true
			}
		}
	}
	return slices.Contains(s.paths, escaped)
}

// isPlain reports whether no server resolves a decoded path to a parent directory. Some take a
// backslash for a slash, cut a segment at a semicolon, decode twice, accept overlong UTF-8, or drop
// control characters and trailing spaces.
func isPlain(decoded string) bool {
	return utf8.ValidString(decoded) && !strings.ContainsAny(decoded, `\;%`) &&
		!strings.ContainsFunc(decoded, unicode.IsControl) &&
		!strings.HasPrefix(decoded, "..") && !strings.Contains(decoded, "/..")
}

func (s *Set) matchesClient(r Request) bool {
	// A forwarded request comes from a proxy, whose own address must not exempt all its clients.
	text, trusted := r.RemoteAddr, len(r.ForwardedFor) == 0
	if s.trustedHops > 0 {
		text, trusted = accountkey.ForwardedFor(r.ForwardedFor, s.trustedHops)
	}
	address, ok := accountkey.ParseAddress(text)
	return trusted && ok && slices.ContainsFunc(s.networks, func(network netip.Prefix) bool {
		return network.Contains(address)
	})
}
