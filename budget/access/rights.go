package access

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Rights decide who may do what. Nil Rights allow everything, except to a Caller that is TokenOnly.
type Rights struct {
	byName map[string]*Client
	// byToken finds clients by the hashes of their tokens. How long a look takes says something of a
	// hash at most, and whoever sends a token cannot choose its hash.
	byToken map[TokenHash]*Client
}

// NewRights returns the rights that valid clients have. They are nil, and not in force, unless one
// of the clients operates the cluster: otherwise nobody could ever change them.
func NewRights(clients []Client) *Rights {
	if !slices.ContainsFunc(clients, func(c Client) bool { return c.Operate }) {
		return nil
	}
	return PartialRights(clients)
}

// MaxLookup bounds the tokens of one lookup: all valid ones, and as many others.
const MaxLookup = 4096

// WithTokens returns the part of a policy that applies to callers with the given tokens or with
// none. It reveals no other token's hash.
func WithTokens(clients []Client, tokens map[TokenHash]bool) (part []Client) {
	other := func(t TokenHash) bool { return !tokens[t] }
	for _, c := range clients {
		c.Tokens = slices.DeleteFunc(slices.Clone(c.Tokens), other)
		if len(c.Tokens) > 0 || c.Name == Everybody {
			part = append(part, c)
		}
	}
	return part
}

// PartialRights returns the rights of some clients of a policy that is in force.
func PartialRights(clients []Client) *Rights {
	r := &Rights{byName: map[string]*Client{}, byToken: map[TokenHash]*Client{}}
	for i := range clients {
		c := &clients[i]
		r.byName[c.Name] = c
		for _, t := range c.Tokens {
			r.byToken[t] = c
		}
	}
	return r
}

// Caller is what somebody who calls has proven.
type Caller struct {
	// Name is that in its certificate. It is empty if it has none.
	Name string
	// Member says that the certificate is that of a member of the cluster.
	Member bool
	// Token is the hash of the token that it has shown, if HasToken is set.
	Token    TokenHash
	HasToken bool
	// TokenOnly says that it connected by TLS without a client certificate. It has no permissions
	// unless rights are in force and know its token.
	TokenOnly bool
}

// Grants are the rights of one caller.
type Grants struct {
	// Name is that of the client that the caller is, or of its certificate. It is empty if nothing is
	// known of the caller.
	Name string

	everything     bool
	own, everybody *Client // nil: there is none
}

// Of returns what a caller may do. A token says who it is, whatever its certificate says. It
// returns false if the token is nobody's, or if the caller needs a known token and has none.
func (r *Rights) Of(c Caller) (Grants, bool) {
	switch {
	case c.TokenOnly && (r == nil || !c.HasToken):
		return Grants{}, false
	case r == nil:
		return Grants{everything: true}, true
	case c.HasToken:
		own := r.byToken[c.Token]
		if own == nil {
			return Grants{}, false
		}
		return Grants{own.Name, own.Operate, own, r.byName[Everybody]}, true
	}
	own := r.byName[c.Name] // of a name that is empty there is none
	return Grants{c.Name, c.Member || own != nil && own.Operate, own, r.byName[Everybody]}, true
}

// Operates reports whether the caller may do everything.
func (g Grants) Operates() bool { return g.everything }

// MayBackUp reports whether the caller may take backups.
func (g Grants) MayBackUp() bool { return g.any(func(c *Client) bool { return c.Backup }) }

// MayLease reports whether the caller may lease of a budget for whom the labels name.
func (g Grants) MayLease(name string, labels budget.Labels) bool {
	return g.any(func(c *Client) bool { return covers(c.Lease, name, labels) })
}

// MayLeaseSome reports whether the caller may lease of a budget with some labels that include the
// given ones.
func (g Grants) MayLeaseSome(name string, labels budget.Labels) bool {
	return g.any(func(c *Client) bool {
		for _, s := range c.Lease {
			if matches(s.Budget, name) && !s.excludes(labels) {
				return true
			}
		}
		return false
	})
}

// MayChange reports whether the caller may put, delete and override a budget. With a key, it is
// about an override of that one alone.
func (g Grants) MayChange(name, key string) bool {
	var labels budget.Labels
	if key != "" {
		labels = budget.Labels{{Name: "key", Value: key}}
	}
	return g.any(func(c *Client) bool { return covers(c.Change, name, labels) })
}

// MayCredit reports whether the caller may reset and credit the account that the labels name. They
// must be exactly those that its key is made of.
func (g Grants) MayCredit(name string, labels budget.Labels) bool {
	return g.any(func(c *Client) bool {
		return covers(c.Credit, name, labels) || covers(c.Change, name, labels)
	})
}

// MayRead reports whether the caller may see how a budget is used by whom the labels name.
func (g Grants) MayRead(name string, labels budget.Labels) bool {
	return g.any(func(c *Client) bool {
		return covers(c.Read, name, labels) || covers(c.Lease, name, labels) ||
			covers(c.Change, name, labels) || covers(c.Credit, name, labels)
	})
}

// MaySee reports whether the caller may see what a budget is, because it may see how somebody uses
// it.
func (g Grants) MaySee(name string) bool {
	return g.any(func(c *Client) bool {
		for _, right := range c.scopes() {
			for _, s := range right.scopes {
				if matches(s.Budget, name) {
					return true
				}
			}
		}
		return false
	})
}

// MaySeeAny reports whether there may be a budget that the caller may see.
func (g Grants) MaySeeAny() bool {
	return g.any(func(c *Client) bool {
		return len(c.Lease)+len(c.Change)+len(c.Read)+len(c.Credit) > 0
	})
}

// MayLeaseAny reports whether the caller may lease from some budget.
func (g Grants) MayLeaseAny() bool {
	return g.any(func(c *Client) bool { return len(c.Lease) > 0 })
}

// MayReadAll reports whether the caller may see everything that the cluster shows.
func (g Grants) MayReadAll() bool {
	return g.any(func(c *Client) bool {
		for _, s := range c.Read {
			if s.Budget == "*" && len(s.Labels) == 0 {
				return true
			}
		}
		return false
	})
}

// any reports whether the caller's own rights or those of everybody allow something.
func (g Grants) any(allow func(*Client) bool) bool {
	return g.everything || g.own != nil && allow(g.own) || g.everybody != nil && allow(g.everybody)
}

func covers(scopes []Scope, name string, labels budget.Labels) bool {
	for _, s := range scopes {
		if matches(s.Budget, name) && s.has(labels) {
			return true
		}
	}
	return false
}

// has reports whether the labels have all those of the scope.
func (s Scope) has(labels budget.Labels) bool {
	for name, pattern := range s.Labels { // in any order, since all have to match
		value, found := labels.Get(name)
		if !found || !matches(pattern, value) {
			return false
		}
	}
	return true
}

// excludes reports whether one of the labels has a value that the scope does not allow.
func (s Scope) excludes(labels budget.Labels) bool {
	for _, l := range labels {
		if pattern, limited := s.Labels[l.Name]; limited && !matches(pattern, l.Value) {
			return true
		}
	}
	return false
}

func matches(pattern, text string) bool {
	if begin, open := strings.CutSuffix(pattern, "*"); open {
		return strings.HasPrefix(text, begin)
	}
	return pattern == text
}
