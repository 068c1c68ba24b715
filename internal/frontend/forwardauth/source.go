package forwardauth

import (
	"fmt"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/client/middleware"
)

// parseKey parses sources that are joined by "+", and alternatives that are separated by ",".
func parseKey(text string, hops int) (middleware.Key, error) {
	var alternatives []middleware.Key
	for alternative := range strings.SplitSeq(text, ",") {
		var parts []middleware.Key
		for source := range strings.SplitSeq(alternative, "+") {
			key, err := parseSource(source, hops)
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

func parseSource(text string, hops int) (middleware.Key, error) {
	switch kind, argument, _ := strings.Cut(text, ":"); {
	case text == "ip":
		return middleware.ClientIP(hops), nil
	case kind == "ip":
		bits, err := parseInt("the IPv6 prefix length", argument, 1, 128)
		return middleware.ClientNetwork(hops, int(bits)), err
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
		return middleware.Header(argument), nil
	case kind == "secret" && httpguts.ValidHeaderFieldName(argument):
		return middleware.Hashed(middleware.Header(argument)), nil
	case kind == "value" && argument != "":
		return middleware.Constant(argument), nil
	}
	return middleware.Key{}, fmt.Errorf("the source is %.64q, must be ip, ip:BITS, bearer, "+
		"cookie:NAME, route, method, host, header:NAME, secret:NAME or value:TEXT", text)
}
