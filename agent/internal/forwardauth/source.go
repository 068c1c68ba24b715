package forwardauth

import (
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/client/middleware"
)

// sources parses the key sources of a limit.
type sources struct {
	hops         int
	readsAddress bool
	headers      []string // the canonical names of the headers that the keys read
}

// parseKey parses sources that are joined by "+", and alternatives that are separated by ",".
func (s *sources) parseKey(text string) (middleware.Key, error) {
	var alternatives []middleware.Key
	for alternative := range strings.SplitSeq(text, ",") {
		var parts []middleware.Key
		for source := range strings.SplitSeq(alternative, "+") {
			key, err := s.parseSource(source)
			if err != nil {
				return key, err
			}
			parts = append(parts, key)
		}
		if len(parts) > 1 {
			parts[0] = middleware.Join(parts...)
		}
		alternatives = append(alternatives, parts[0])
	}
	return middleware.FirstOf(alternatives...), nil
}

func (s *sources) parseSource(text string) (middleware.Key, error) {
	kind, argument, _ := strings.Cut(text, ":")
	s.readsAddress = s.readsAddress || kind == "ip"
	switch {
	case text == "ip":
		return middleware.ClientIP(s.hops), nil
	case kind == "ip":
		bits, err := parseInt("the IPv6 prefix length", argument, 1, 128)
		return middleware.ClientNetwork(s.hops, int(bits)), err
	case text == "bearer":
		return middleware.Bearer(), nil
	case kind == "cookie" && httpguts.ValidHeaderFieldName(argument):
		return middleware.Cookie(argument), nil
	case text == "route":
		return middleware.Route(), nil
	case text == "method":
		return middleware.Method(), nil
	case text == "host":
		return middleware.Host(), nil
	case kind == "header" && httpguts.ValidHeaderFieldName(argument):
		return s.header(argument), nil
	case kind == "secret" && httpguts.ValidHeaderFieldName(argument):
		return middleware.Hashed(s.header(argument)), nil
	case kind == "value" && argument != "":
		return middleware.Constant(argument), nil
	}
	return middleware.Key{}, fmt.Errorf("the source is %.64q, must be ip, ip:BITS, bearer, "+
		"cookie:NAME, route, method, host, header:NAME, secret:NAME or value:TEXT", text)
}

func (s *sources) header(name string) middleware.Key {
	s.headers = append(s.headers, http.CanonicalHeaderKey(name))
	return middleware.Header(name)
}

// rejectAliases returns an error if a header differs from one of names only by "_" and "-". CGI,
// PHP and WSGI give both one name, so the application might use another value than the limiter.
func rejectAliases(h http.Header, names []string) error {
	for _, name := range names {
		for sent := range h {
			if len(sent) == len(name) && sent != name && strings.EqualFold(
				strings.ReplaceAll(sent, "_", "-"), strings.ReplaceAll(name, "_", "-")) {
				return fmt.Errorf("header %s must be spelled %s", sent, name)
			}
		}
	}
	return nil
}
