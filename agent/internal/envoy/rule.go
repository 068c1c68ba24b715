package envoy

import (
	"fmt"
	"strings"
	"sync"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/accountkey"
)

// entry is one level of a descriptor. In a configuration, an empty value matches every value.
type entry struct{ key, value string }

func (e entry) String() string {
	if e.value == "" {
		return e.key
	}
	return e.key + "=" + e.value
}

func (e entry) isPattern() bool {
	return strings.Contains(e.key, "*") || strings.Contains(e.value, "*")
}

// node is a configured descriptor, or a domain.
type node struct {
	entry
	place  string // file:line
	shared bool   // all values that match share one count
	rule   *rule  // nil: it has none

	children map[entry]*node
	patterns []*node // the children with wildcards, in the order of the files
}

func (n *node) add(child *node) {
	if n.children == nil {
		n.children = map[entry]*node{}
	}
	if n.children[child.entry] = child; child.isPattern() {
		n.patterns = append(n.patterns, child)
	}
}

// child returns the child with the exact value, or else the first pattern that matches, or else the
// child without a value. It returns nil if there is none.
func (n *node) child(e entry) *node {
	if exact := n.children[e]; exact != nil && e.value != "" {
		return exact
	}
	for _, p := range n.patterns {
		if matches(p.key, e.key) && (p.value == "" || matches(p.value, e.value)) {
			return p
		}
	}
	return n.children[entry{key: e.key}]
}

// matches reports whether a text matches a pattern in which * stands for any text.
func matches(pattern, text string) bool {
	part, pattern, more := strings.Cut(pattern, "*")
	text, found := strings.CutPrefix(text, part)
	if !found || !more {
		return found && text == ""
	}
	for {
		if part, pattern, more = strings.Cut(pattern, "*"); !more {
			return strings.HasSuffix(text, part)
		}
		if _, text, found = strings.Cut(text, part); !found {
			return false
		}
	}
}

// match returns the rule of a descriptor and the key of its count, or nil. It does not backtrack.
func (n *node) match(entries []*ratelimitv3.RateLimitDescriptor_Entry) (*rule, string) {
	key := make([]byte, 0, 128)
	for _, in := range entries {
		e := entry{in.GetKey(), in.GetValue()}
		if n = n.child(e); n == nil {
			return nil, ""
		}
		if n.shared {
			e = n.entry
		}
		key = accountkey.AppendEntry(key, e.key, e.value)
	}
	return n.rule, accountkey.Escape(string(key))
}

// keyOf returns the key of a descriptor that has its own limit.
func keyOf(entries []*ratelimitv3.RateLimitDescriptor_Entry) string {
	var key []byte
	for _, e := range entries {
		key = accountkey.AppendEntry(key, e.GetKey(), e.GetValue())
	}
	return accountkey.Escape(string(key))
}

// rule is a rate_limit of the configuration, or the limit in a descriptor.
type rule struct {
	domain string
	path   []entry // nil for the limit in a descriptor
	rate
	budget budget.Budget

	name                     string
	replaces                 []string
	unlimited, shadow, quota bool
	metadata                 *structpb.Struct

	countersOnce sync.Once
	counters     ruleCounters
}

// hasShadowBudget is true for a rule with shadow_mode, and for any with Settings.ShadowMode.
func (r *rule) hasShadowBudget() bool { return r.budget.Mode == budget.ModeShadow }

// namespace returns what the names of a domain's budgets start with.
func namespace(domain string) string {
	const maxLen = 48 // leaves room for the rule's path
	if name := admission.BudgetName(accountkey.EnvoyPrefix, domain); len(name) <= maxLen {
		return name
	}
	return accountkey.EnvoyPrefix + accountkey.Hash(domain)[1:]
}

// newBudget returns the rule's budget. Its name depends on the rule's path and period, so counts
// survive reloads that change the amount or the order of rules.
func (r *rule) newBudget() budget.Budget {
	var readable []string
	var exact []byte
	for _, e := range r.path {
		readable = append(readable, strings.Replace(e.String(), "=", "-", 1))
		exact = accountkey.AppendEntry(exact, e.key, e.value)
	}
	name := admission.BudgetName(namespace(r.domain)+"/", strings.Join(readable, "."))
	name, _, _ = strings.Cut(name[len(namespace(r.domain)):], ":")
	name = fmt.Sprintf("%s%s/%s%s", namespace(r.domain), name, r.period(),
		accountkey.RuleSuffix(exact))
	b := budget.Budget{Name: name, Keyed: true, Limits: []budget.Limit{r.limit}}
	if r.shadow {
		b.Mode = budget.ModeShadow
	}
	return b.Canonical()
}

// String describes the rule in one line.
func (r *rule) String() string {
	text := fmt.Sprintf("%s %v: ", r.domain, r.path)
	if r.unlimited {
		return text + "unlimited"
	}
	return text + fmt.Sprintf("%d per %s, shadow_mode: %t, quota_mode: %t, budget: %s", r.amount,
		r.period(), r.shadow, r.quota, r.budget.Name)
}
