package middleware

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// Config configures a Limiter. It needs Budget, Rules or both.
type Config struct {
	Budget string
	// Key selects the account of a keyed budget. Labels does so for a budget with a key template, by
	// label name. Without either, all requests share one account.
	Key    Key
	Labels map[string]Key
	// Cost returns the cost of a request. If it is nil, the cost is one credit of the budget's default
	// metric.
	Cost func(*Request) client.Cost
	// MaxWait is how long a request waits for credits, at most 10 minutes. By default, a server does
	// not wait, and a client waits for 10 minutes or until its context ends.
	MaxWait time.Duration
	// FailFast rejects a request at once if its credits cannot arrive within MaxWait or before the
	// deadline of its context. See client.FailFast.
	FailFast bool
	// Route returns the route of an HTTP request for the key Route, such as "/orders/{id}", or "" if
	// none matches. It runs before the router does. See MuxRoute.
	Route func(*http.Request) string
	// Reject writes the status and body of each request that Handler rejects, in place of the
	// default response. The RateLimit and Retry-After headers are already set.
	Reject func(http.ResponseWriter, *http.Request, Rejection)
	// RejectGRPC returns the error of each call that a server interceptor rejects. If it returns
	// nil, the call fails with the default status.
	RejectGRPC func(context.Context, Rejection) error
	// OmitHeaders omits RateLimit and RateLimit-Policy from responses. Retry-After is still set.
	OmitHeaders bool
	// Logger gets the reason why a server could not decide a request, which its caller is not told.
	// The default is slog.Default().
	Logger *slog.Logger
	// Rules are further limits. A request is charged to all limits or to none. There are at most 16,
	// including that of Budget.
	Rules []Rule
	// Exempt lists the requests to which no limit applies.
	Exempt Exempt
	// FailOpen admits requests during an outage of the cluster, whatever the degraded setting of the
	// budgets is. Known blocks and denials still hold, and overload never fails open.
	FailOpen bool
}

// Rule is one of several limits. Budget, Key, Labels and Cost are as in Config.
type Rule struct {
	Budget string
	Key    Key
	Labels map[string]Key
	Cost   func(*Request) client.Cost
	// Optional skips the rule for a request that lacks its key (ErrNoKey), instead of rejecting the
	// request. An invalid key is still an error.
	Optional bool
}

// Exempt lists requests that need no key and are not charged. One matching entry is enough.
type Exempt struct {
	// Networks are client networks such as "10.0.0.0/8", or single addresses.
	Networks []string
	// TrustedHops selects the client's address for Networks, as in ClientIP. With 0, a request that
	// has X-Forwarded-For matches no network, because its peer is a proxy.
	TrustedHops int
	// Paths are exact paths such as "/health", or subtrees such as "/static/*". For gRPC, the path is
	// the full method. Another spelling, such as "/x/../health", is not exempt.
	Paths []string
	// Methods are HTTP methods, such as "OPTIONS" for CORS preflight requests.
	Methods []string
}

// Rejection says why a server rejects a request.
type Rejection struct {
	// Status is the default HTTP status: 429 over the limit, 401 or 400 for a missing or invalid key,
	// 503 in an outage or under overload, and 500 for a misconfiguration.
	Status int
	// RetryAfter is the time until the limit has enough credits, or 0 if that is unknown.
	RetryAfter time.Duration
	// Quota is that of the limit that has rejected the request, if it is known.
	Quota client.Quota
	// Err matches the errors of package client, or ErrNoKey. It can name keys and nodes, so it is
	// not meant for end users.
	Err error
}

// rules validates the limits of a configuration, and returns them with Labels in place of Key.
func (c Config) rules() ([]Rule, error) {
	var rules []Rule
	if len(c.Rules) == 0 || c.Budget != "" || c.Key.of != nil || len(c.Labels) > 0 || c.Cost != nil {
		first, err := Rule{Budget: c.Budget, Key: c.Key, Labels: c.Labels, Cost: c.Cost}.withLabels()
		if err != nil {
			return nil, err
		}
		rules = append(rules, first)
	}
	for i, rule := range c.Rules {
		rule, err := rule.withLabels()
		if err != nil {
			return nil, fmt.Errorf("rule %d of Rules: %w", i, err)
		}
		rules = append(rules, rule)
	}
	if len(rules) > admission.MaxParts {
		return nil, fmt.Errorf("there are %d limits, must be at most %d", len(rules), admission.MaxParts)
	}
	return rules, nil
}

func (r Rule) withLabels() (Rule, error) {
	switch {
	case r.Budget == "":
		return r, errors.New("the field Budget is empty")
	case r.Key.of != nil && len(r.Labels) > 0:
		return r, errors.New("both Key and Labels are set, at most one may be")
	case r.Optional && r.Key.of == nil && len(r.Labels) == 0:
		return r, errors.New("the rule is optional, so it must have Key or Labels")
	}
	if r.Labels = maps.Clone(r.Labels); r.Key.of != nil {
		r.Labels = map[string]Key{admission.KeyLabel: r.Key}
	}
	for name, key := range r.Labels {
		if key.of == nil {
			return r, fmt.Errorf("label %q is the zero Key", name)
		}
		if key.invalid != nil {
			return r, fmt.Errorf("label %q: %w", name, key.invalid)
		}
	}
	return r, nil
}
