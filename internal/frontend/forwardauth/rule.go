package forwardauth

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/middleware"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

const (
	maxPathLen = 1024
	maxHops    = 16
)

// rule is a parsed path.
type rule struct {
	budget string
	keys   map[string]middleware.Key // by label
	cost   client.Cost               // nil: one credit
	nginx  bool                      // every rejection has the status 403
}

// parseRule parses an escaped path: Prefix, the budget, and segments of the form name=value.
func parseRule(escaped string) (*rule, error) {
	if len(escaped) > maxPathLen {
		return nil, fmt.Errorf("path: has %d bytes, must have at most %d", len(escaped), maxPathLen)
	}
	name, options, err := splitPath(strings.TrimPrefix(escaped, Prefix))
	if err != nil {
		return nil, err
	}
	r, hops := &rule{budget: name, keys: map[string]middleware.Key{}}, int64(1)
	if text, found := options["hops"]; found {
		if hops, err = parseInt("hops", text, 1, maxHops); err != nil {
			return nil, err
		}
	}
	for name, value := range options {
		switch metric, isCost := strings.CutPrefix(name, "cost."); {
		case name == "hops":
		case name == "proxy":
			if r.nginx = value == "nginx"; !r.nginx {
				err = fmt.Errorf("proxy: is %.40q, must be nginx or be omitted", value)
			}
		case name == "cost":
			err = r.addCost(name, admission.OnlyMetric, value)
		case isCost:
			err = r.addCost(name, metric, value)
		default:
			if r.keys[name], err = parseKey(value, int(hops)); err != nil {
				err = fmt.Errorf("%.64s: %w", name, err)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}

// splitPath returns the budget, whose name may have slashes but no "=", and the options after it.
func splitPath(escaped string) (name string, options map[string]string, err error) {
	var parts []string
	options = map[string]string{}
	for segment := range strings.SplitSeq(strings.TrimSuffix(escaped, "/"), "/") {
		if segment, err = url.PathUnescape(segment); err != nil {
			return "", nil, fmt.Errorf("path: %w", err)
		}
		option, value, isOption := strings.Cut(segment, "=")
		_, repeated := options[option]
		switch {
		case !isOption && len(options) == 0:
			parts = append(parts, segment)
		case !isOption || repeated:
			return "", nil, fmt.Errorf("path: segment %.64q must be name=value, with a new name", segment)
		default:
			options[option] = value
		}
	}
	if name = strings.Join(parts, "/"); name == "" {
		return "", nil, fmt.Errorf("path: names no budget, must be like %sBUDGET/key=ip", Prefix)
	}
	return name, options, nil
}

func (r *rule) addCost(option, metric, text string) (err error) {
	if r.cost == nil {
		r.cost = client.Cost{}
	}
	r.cost[metric], err = parseInt(option, text, 0, int64(budget.MaxAmount))
	return err
}

func parseInt(option, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.64s: is %.40q, must be in %d..%d", option, text, least, most)
	}
	return n, nil
}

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
	return middleware.Key{}, fmt.Errorf("the source is %.64q, must be ip, route, method, host, "+
		"header:NAME, secret:NAME or value:TEXT", text)
}
