package middleware

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// ErrNoKey is returned when a request lacks what its key is made of. A server then responds with
// 401 or UNAUTHENTICATED. After any other error of a key, it responds with 400 or INVALID_ARGUMENT.
var ErrNoKey = errors.New("the request has no rate limit key")

// ipv6Prefix is the size of the smallest network that a subscriber gets, in bits.
const ipv6Prefix = 64

// Request describes an HTTP or gRPC request. It must not be modified.
type Request struct {
	// Context has the values that earlier middleware has added, such as the authenticated user.
	Context context.Context //nolint:containedctx // as in http.Request
	Method  string          // POST for gRPC
	Host    string
	Path    string // the full method for gRPC
	// Route is the pattern of the http.ServeMux that handles the request, and otherwise Path.
	Route string
	// Header has the metadata for gRPC.
	Header http.Header
	// RemoteAddr is the peer of a server, as host:port.
	RemoteAddr string
}

// Key derives an account's key from a request. Text that is not a valid key is hashed.
type Key struct {
	of func(*Request) (string, error)
}

// KeyFunc returns the key that f derives. f returns ErrNoKey if the request has none.
func KeyFunc(f func(*Request) (string, error)) Key {
	return Key{func(r *Request) (string, error) {
		text, err := f(r)
		return admission.EscapeKey(text), err
	}}
}

// Labels derives a label from each key.
func Labels(keys map[string]Key, r *Request) (labels map[string]string, err error) {
	labels = make(map[string]string, len(keys))
	for name, key := range keys {
		if labels[name], err = key.of(r); err != nil {
			return nil, err
		}
	}
	return labels, nil
}

// Header returns the key that is the value of a header. Keys are visible to the cluster's
// operators, so Authorization and Cookie are hashed; see also Hashed. A repeated header is an
// error, because the application might use another value than the limiter.
func Header(name string) Key {
	name = http.CanonicalHeaderKey(name)
	key := KeyFunc(func(r *Request) (string, error) {
		switch values := r.Header[name]; {
		case len(values) > 1:
			return "", fmt.Errorf("header %s occurs %d times, must occur once", name, len(values))
		case len(values) == 0 || values[0] == "":
			return "", fmt.Errorf("%w: header %s is missing", ErrNoKey, name)
		default:
			return values[0], nil
		}
	})
	if name == "Authorization" || name == "Cookie" {
		return Hashed(key)
	}
	return key
}

// Hashed returns a hash of a key that is a secret.
func Hashed(key Key) Key {
	return Key{func(r *Request) (string, error) {
		text, err := key.of(r)
		return admission.HashKey(text), err
	}}
}

// Route returns the key that is Request.Route.
func Route() Key { return KeyFunc(func(r *Request) (string, error) { return r.Route, nil }) }

// Method returns the key that is Request.Method.
func Method() Key { return KeyFunc(func(r *Request) (string, error) { return r.Method, nil }) }

// Host returns the key that is Request.Host, in lower case.
func Host() Key {
	return KeyFunc(func(r *Request) (string, error) { return strings.ToLower(r.Host), nil })
}

// Constant returns the same key for all requests.
func Constant(text string) Key {
	return KeyFunc(func(*Request) (string, error) { return text, nil })
}

// ClientIP returns the key that is the client's IPv4 address or IPv6 /64 network. trustedHops is
// the number of proxies in front of the server that append to X-Forwarded-For. The entries before
// theirs come from the client, and are ignored. With 0, the key is the address of the connection.
func ClientIP(trustedHops int) Key {
	return KeyFunc(func(r *Request) (string, error) {
		text, source := r.RemoteAddr, "the peer's address"
		if trustedHops > 0 {
			hops := strings.Split(strings.Join(r.Header["X-Forwarded-For"], ","), ",")
			text = strings.TrimSpace(hops[max(0, len(hops)-trustedHops)])
			source = "the client address in X-Forwarded-For"
		}
		address, err := netip.ParseAddr(strings.Trim(text, "[]"))
		if withPort, portErr := netip.ParseAddrPort(text); portErr == nil {
			address, err = withPort.Addr(), nil
		}
		if err != nil {
			return "", fmt.Errorf("%s is %.64q, must be an IP address", source, text)
		}
		if address = address.Unmap().WithZone(""); address.Is4() {
			return address.String(), nil
		}
		return netip.PrefixFrom(address, ipv6Prefix).Masked().String(), nil
	})
}

var joinEscaper = strings.NewReplacer(`\`, `\\`, `|`, `\|`)

// Join returns the key that consists of several, separated by "|".
func Join(keys ...Key) Key {
	keys = slices.Clone(keys)
	return KeyFunc(func(r *Request) (string, error) {
		parts := make([]string, len(keys))
		for i, key := range keys {
			part, err := key.of(r)
			if err != nil {
				return "", err
			}
			parts[i] = joinEscaper.Replace(part)
		}
		return strings.Join(parts, "|"), nil
	})
}

// FirstOf returns the first of the keys that a request has, such as an API key or else the client's
// address. The second starts with "%2:", and so on, so that no header can name an address's
// account.
func FirstOf(keys ...Key) Key {
	keys = slices.Clone(keys)
	return Key{func(r *Request) (text string, err error) {
		err = ErrNoKey
		for i, key := range keys {
			if text, err = key.of(r); errors.Is(err, ErrNoKey) {
				continue
			}
			if i == 0 {
				return text, err
			}
			prefix := "%" + strconv.Itoa(i+1) + ":"
			if len(prefix)+len(text) > budget.MaxKeyLen {
				text = admission.HashKey(text)
			}
			return prefix + text, err
		}
		return "", err
	}}
}

// cleanPath removes what lets a client write one path in several ways.
func cleanPath(decoded string) string { return path.Clean("/" + decoded) }
