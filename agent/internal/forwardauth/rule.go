package forwardauth

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/exemption"
	"github.com/leased-io/leased/client/middleware"
)

const (
	// maxPathLen has room for admission.MaxParts limits and a list of exemptions.
	maxPathLen = 4096
	maxHops    = 16
	// nextLimit is the segment between two limits. It is neither an option nor part of a budget name.
	nextLimit = "+"
)

// rule is a parsed path.
type rule struct {
	limits []limit
	exempt exemption.Set
	nginx  bool // every rejection has the status 403
	// addressHops is the option hops if a key or an exemption reads the client's address, or else 0.
	addressHops int
}

// limit is a budget with its options.
type limit struct {
	budget   string
	keys     map[string]middleware.Key // by label
	headers  []string                  // that the keys read
	cost     client.Cost               // nil: one credit
	optional bool                      // a request without the key skips the limit
}

// section is the text of a limit.
type section struct {
	budget  string
	options map[string]string
}

// isRuleOption reports whether an option applies to the whole rule, wherever it stands.
func isRuleOption(name string) bool {
	return name == "hops" || name == "proxy" || strings.HasPrefix(name, "exempt.")
}

// parseRule parses an escaped path: Prefix, and limits that are separated by nextLimit. A limit is
// a budget, and segments of the form name=value.
func parseRule(escaped string) (*rule, error) {
	if len(escaped) > maxPathLen {
		return nil, fmt.Errorf("path: has %d bytes, must have at most %d", len(escaped), maxPathLen)
	}
	sections, options, err := splitPath(strings.TrimPrefix(escaped, Prefix))
	if err != nil {
		return nil, err
	}
	if len(sections) > admission.MaxParts {
		return nil, fmt.Errorf("path: has %d limits, must have at most %d", len(sections),
			admission.MaxParts)
	}
	hops := int64(1)
	if text, found := options["hops"]; found {
		if hops, err = parseInt("hops", text, 1, maxHops); err != nil {
			return nil, err
		}
	}
	r := &rule{limits: make([]limit, len(sections))}
	for i, s := range sections {
		if s.budget == "" {
			return nil, fmt.Errorf("path: names no budget, must be like %sBUDGET/key=ip", Prefix)
		}
		keys := &sources{hops: int(hops)}
		if r.limits[i], err = parseLimit(s, keys); err != nil {
			return nil, err
		}
		if keys.readsAddress || options["exempt.network"] != "" {
			r.addressHops = int(hops)
		}
	}
	return r, r.setOptions(options, int(hops))
}

// splitPath returns the limits of a path, and the options of the whole rule. A budget's name and
// the value of an exemption may have slashes but no "=". Some proxies cannot send %2F.
func splitPath(escaped string) (sections []section, ruleOptions map[string]string, err error) {
	current, last := section{options: map[string]string{}}, "" // last is the latest option
	ruleOptions = map[string]string{}
	segments := strings.Split(escaped, "/")
	for i, segment := range segments {
		if segment, err = url.PathUnescape(segment); err != nil {
			return nil, nil, fmt.Errorf("path: %w", err)
		}
		name, value, isOption := strings.Cut(segment, "=")
		options := current.options
		if isRuleOption(name) {
			options = ruleOptions
		}
		switch _, repeated := options[name]; {
		case segment == "" && i == len(segments)-1 && last != "exempt.path": // a trailing slash
		case segment == nextLimit:
			sections = append(sections, current)
			current, last = section{options: map[string]string{}}, ""
		case !isOption && last == "":
			current.budget = strings.TrimPrefix(current.budget+"/"+segment, "/")
		case !isOption && strings.HasPrefix(last, "exempt."):
			ruleOptions[last] += "/" + segment
		case !isOption || repeated || name == "":
			return nil, nil, fmt.Errorf("path: segment %.64q must be name=value, with a new name", segment)
		default:
			options[name], last = value, name
		}
	}
	return append(sections, current), ruleOptions, nil
}

func (r *rule) setOptions(options map[string]string, hops int) (err error) {
	exempt := exemption.Config{TrustedHops: hops}
	for name, value := range options {
		switch name {
		case "hops":
		case "proxy":
			if r.nginx = value == "nginx"; !r.nginx {
				return fmt.Errorf("proxy: is %.40q, must be nginx or be omitted", value)
			}
		case "exempt.network":
			exempt.Networks = strings.Split(value, ",")
		case "exempt.path":
			exempt.Paths = strings.Split(value, ",")
		case "exempt.method":
			exempt.Methods = strings.Split(value, ",")
		default:
			return fmt.Errorf("path: option %.64q must be exempt.network, exempt.path or exempt.method",
				name)
		}
	}
	if r.exempt, err = exemption.New(exempt); err != nil {
		return fmt.Errorf("exempt: %w", err)
	}
	return nil
}

func parseLimit(s section, keys *sources) (l limit, err error) {
	l = limit{budget: s.budget, keys: map[string]middleware.Key{}}
	for name, value := range s.options {
		switch metric, isCost := strings.CutPrefix(name, "cost."); {
		case name == "optional" && (value == "true" || value == "false"): // else it is a label
			l.optional = value == "true"
		case name == "cost":
			err = l.addCost(name, admission.OnlyMetric, value)
		case isCost:
			err = l.addCost(name, metric, value)
		default:
			if l.keys[name], err = keys.parseKey(value); err != nil {
				err = fmt.Errorf("%.64s: %w", name, err)
			}
			if err != nil && name == "optional" {
				err = fmt.Errorf("optional: is %.40q, must be true or false", value)
			}
		}
		if err != nil {
			return l, err
		}
	}
	l.headers = keys.headers
	if l.optional && len(l.keys) == 0 {
		return l, errors.New("optional: the limit has no key, must have one")
	}
	return l, nil
}

func (l *limit) addCost(option, metric, text string) (err error) {
	if l.cost == nil {
		l.cost = client.Cost{}
	}
	l.cost[metric], err = parseInt(option, text, 0, int64(budget.MaxAmount))
	return err
}

func parseInt(option, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.64s: is %.40q, must be in %d..%d", option, text, least, most)
	}
	return n, nil
}
