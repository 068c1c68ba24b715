package middleware

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/internal/accountkey"
)

// ErrNoKey is returned when a request lacks what its key is made of. A server then responds with
// 401 or UNAUTHENTICATED. After any other error of a key, it responds with 400 or INVALID_ARGUMENT.
// A budget in shadow mode is skipped instead. If it has an enforced ancestor, the ancestor still
// applies, and a request may only omit the labels that no enforced level uses.
var ErrNoKey = errors.New("the request has no rate limit key")

// Request describes an HTTP or gRPC request. It must not be modified.
type Request struct {
	// Context has the values that earlier middleware has added, such as the authenticated user.
	Context context.Context //nolint:containedctx // as in http.Request
	Method  string          // POST for gRPC
	Host    string
	Path    string // the full method for gRPC
	// Route is the request's route, or "" if none matches. If the limiter cannot see the route, the
	// field equals Path, so build keys with the function Route.
	Route string
	// Header has the metadata for gRPC.
	Header http.Header
	// RemoteAddr is the peer of a server, as host:port.
	RemoteAddr string

	outgoing     bool   // the application sends the request
	routeUnknown bool   // the limiter cannot see the router
	warnSubtree  func() // set if the route is a subtree, which may hide a router
}

// Key derives an account's key from a request. Text that is not a valid key is hashed. Spellings
// that HTTP treats as equal, such as "Bearer x" and "bearer x", have one key.
type Key struct {
	of func(*Request) (string, error)
	// invalid is the error for a bad argument of the key's constructor. New reports it.
	invalid error
}

func invalidKey(format string, args ...any) Key {
	err := fmt.Errorf(format, args...)
	return Key{of: func(*Request) (string, error) { return "", err }, invalid: err}
}

// combine returns the key that f derives from other keys.
func combine(keys []Key, f func(*Request) (string, error)) Key {
	for _, key := range keys {
		if key.of == nil || key.invalid != nil {
			return invalidKey("%w", cmp.Or(key.invalid, errors.New("a part is the zero Key")))
		}
	}
	return Key{of: f}
}

// KeyFunc returns the key that f derives. f returns ErrNoKey if the request has none.
func KeyFunc(f func(*Request) (string, error)) Key {
	return Key{of: func(r *Request) (string, error) {
		text, err := f(r)
		return accountkey.Escape(text), err
	}}
}

// Labels derives a label from each key. If one key is missing and another is invalid, the error is
// that of the invalid one. With an error, labels has the values of the other keys.
func Labels(keys map[string]Key, r *Request) (labels map[string]string, err error) {
	labels = make(map[string]string, len(keys))
	for name, key := range keys {
		if value, keyErr := key.of(r); keyErr == nil {
			labels[name] = value
		} else if err == nil || errors.Is(err, ErrNoKey) {
			err = keyErr
		}
	}
	return labels, err
}

// Header returns the key that is the value of a header. Keys are visible to the cluster's
// operators, so Authorization and Cookie are hashed; see also Hashed. A repeated header is an
// error, because the application might use another value than the limiter. A value that is an IP
// address gets the prefix "header:", unless the header is named for one, like X-Real-IP.
func Header(name string) Key {
	name = http.CanonicalHeaderKey(name)
	missing := fmt.Errorf("%w: header %s is missing", ErrNoKey, name)
	return Key{of: func(r *Request) (string, error) {
		value, err := onlyValue(r.Header, name)
		if err != nil {
			return "", err
		}
		if key := accountkey.Header(name, value); key != "" {
			return key, nil
		}
		return "", missing
	}}
}

// onlyValue returns the value of a header that must not be repeated, or "" if it is missing.
func onlyValue(h http.Header, name string) (string, error) {
	switch values := h[name]; len(values) {
	case 0:
		return "", nil
	case 1:
		return values[0], nil
	default:
		return "", fmt.Errorf("header %s occurs %d times, must occur once", name, len(values))
	}
}

var errNoBearer = fmt.Errorf("%w: header Authorization has no bearer token", ErrNoKey)

// Bearer returns the key that is a hash of the bearer token. It names the same account as
// Header("Authorization"), but a request with another scheme has no key.
func Bearer() Key {
	return Key{of: func(r *Request) (string, error) {
		value, err := onlyValue(r.Header, "Authorization")
		if err != nil {
			return "", err
		}
		token, err := accountkey.BearerToken(value)
		if token == "" {
			return "", cmp.Or(err, errNoBearer)
		}
		return accountkey.Bearer(token), nil
	}}
}

// Cookie returns the key that is a hash of one cookie's value, without quotes and percent-encoding.
// A cookie with several values is an error, because the application might use another value than
// the limiter.
func Cookie(name string) Key {
	if !httpguts.ValidHeaderFieldName(name) { // both are tokens
		return invalidKey("the cookie name is %.64q, must be an HTTP token", name)
	}
	missing := fmt.Errorf("%w: cookie %s is missing", ErrNoKey, name)
	return Key{of: func(r *Request) (string, error) {
		key, err := accountkey.FindCookie(r.Header["Cookie"], name)
		if key == "" {
			return "", cmp.Or(err, missing)
		}
		return key, nil
	}}
}

// Hashed returns a hash of a key that is a secret.
func Hashed(key Key) Key {
	return combine([]Key{key}, func(r *Request) (string, error) {
		text, err := key.of(r)
		return accountkey.Hash(text), err
	})
}

// Method returns the key that is Request.Method.
func Method() Key { return KeyFunc(func(r *Request) (string, error) { return r.Method, nil }) }

// Host returns the key that is Request.Host in lower case, without a trailing dot and without the
// port. An IPv4 address gets the prefix "host:". In an outgoing request it does not, and a port
// other than 80 and 443 is part of the key.
func Host() Key {
	return Key{of: func(r *Request) (string, error) {
		if r.outgoing {
			return accountkey.Server(r.Host), nil
		}
		return accountkey.Host(r.Host), nil
	}}
}

// Constant returns the same key for all requests.
func Constant(text string) Key {
	return KeyFunc(func(*Request) (string, error) { return text, nil })
}

// ClientIP returns the key that is the client's IPv4 address or IPv6 /64 network. trustedHops is
// the number of proxies in front of the server that append to X-Forwarded-For. The entries before
// theirs come from the client, and are ignored. With 0, or if a request has no X-Forwarded-For,
// the key is the address of the connection.
func ClientIP(trustedHops int) Key {
	return ClientNetwork(trustedHops, accountkey.DefaultIPv6Prefix)
}

// ClientNetwork is like ClientIP, with another prefix length for IPv6, in 1..128. Many providers
// give each subscriber a /56 or a /48.
func ClientNetwork(trustedHops, ipv6Prefix int) Key {
	if ipv6Prefix < 1 || ipv6Prefix > 128 {
		return invalidKey("the IPv6 prefix length is %d, must be in 1..128", ipv6Prefix)
	}
	return Key{of: func(r *Request) (string, error) {
		text, source := r.RemoteAddr, "the peer's address"
		forwarded := r.Header["X-Forwarded-For"]
		if trustedHops > 0 && (len(forwarded) > 0 || r.RemoteAddr == "") {
			text, _ = accountkey.ForwardedFor(forwarded, trustedHops)
			source = "the client address in X-Forwarded-For"
		}
		address, ok := accountkey.ParseAddress(text)
		if !ok {
			return "", fmt.Errorf("%s is %.64q, must be an IP address", source, text)
		}
		return accountkey.Address(address, ipv6Prefix), nil
	}}
}

// Join returns the key that consists of several, separated by "|".
func Join(keys ...Key) Key {
	keys = slices.Clone(keys)
	return combine(keys, func(r *Request) (_ string, err error) {
		parts := make([]string, len(keys))
		for i, key := range keys {
			if parts[i], err = key.of(r); err != nil {
				return "", err
			}
		}
		return accountkey.Join(parts...), nil
	})
}

// FirstOf returns the first of the keys that a request has, such as an authenticated user or else
// the client's address. Each alternative has its own accounts, and the settings of a name apply in
// all of them. A client can invent a header to leave its address's account, so limit an API key and
// the address with two Rules instead.
func FirstOf(keys ...Key) Key {
	keys = slices.Clone(keys)
	return combine(keys, func(r *Request) (text string, err error) {
		err = ErrNoKey
		for i, key := range keys {
			if text, err = key.of(r); !errors.Is(err, ErrNoKey) {
				return accountkey.Alternative(i+1, text), err
			}
		}
		return "", err
	})
}

// cleanPath removes what lets a client write one path in several ways.
func cleanPath(decoded string) string { return path.Clean("/" + decoded) }
