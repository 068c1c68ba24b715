package envoy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// This file relates a configuration to the cluster's budgets.

// Prefixes returns, for each domain, what the names of its budgets start with.
func (c *Config) Prefixes() (all []string) {
	for domain := range c.domains {
		all = append(all, namespace(domain)+"/")
	}
	slices.Sort(all)
	return all
}

// describe returns a rule's line of /rlconfig. It includes the limits that the cluster enforces if
// they differ from the rule's.
func (s *Server) describe(r *rule) string {
	if s.InForce == nil || r.unlimited {
		return r.String()
	}
	b, differs := s.InForce(r.budget.Name)
	if !differs {
		return r.String()
	}
	var limits []string
	for _, l := range b.Limits {
		limits = append(limits, fmt.Sprintf("%d per %s", l.InForce(), l.ID().Period()))
	}
	if len(limits) == 0 {
		limits = append(limits, "unlimited")
	}
	if b.Mode == budget.ModeShadow {
		limits = append(limits, "shadow mode")
	}
	last := ", budget: " + r.budget.Name // scripts take the rest of the line for the name
	return strings.TrimSuffix(r.String(), last) + ", in_force: " + strings.Join(limits, " and ") + last
}
