package fsm

import (
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// A budget with Sharing set divides each of its accounts among tenants, which a session label
// identifies. The ledger computes each tenant's share.

// clientLabel is the implicit label that identifies a session's client. An explicit label with this
// name takes precedence.
const clientLabel = "client"

// Tenant returns the value of a label of the session, or "" if it has no such label.
func (ss *session) Tenant(label string) string {
	if label == "key" && ss.Key != "" {
		return ss.Key
	}
	value, found := ss.Labels.Get(label)
	if !found && label == clientLabel && ss.Client != 0 {
		return strconv.FormatUint(ss.Client, 36)
	}
	return value
}

// requester returns the session's tenant and priority in a limit, or nil if it is not shared.
func (ss *session) requester(l *ledger.Limit) *budget.Requester {
	if l.Sharing() == nil {
		return nil
	}
	return &budget.Requester{Tenant: ss.Tenant(l.Sharing().By), Priority: ss.Priority}
}

// recordDemand records the request's demand on each shared limit, and stores the tenant's shares in
// sc.
func (s *State) recordDemand(ss *session, sc *scope, limitReqs []lease.Ask) {
	for _, lr := range limitReqs {
		if l, key := sc.limit(lr.Limit); l.Sharing() != nil {
			sc.shares[lr.Limit] = l.Divide(key, ss, ss.Priority, lr)
		}
	}
}

// withheldFromTenant returns what a shared account has left beyond a denied tenant's part. Recalls
// and notices add it to the tenant's need, because they know only the account's balance.
func (s *State) withheldFromTenant(id unreplicated.AccountID, part budget.Credits) budget.Credits {
	if l := s.ledger.Limit(id.Limit); l.Sharing() != nil {
		return max(0, l.Available(id.Key, s.t)-part)
	}
	return 0
}

// sharedBy reports whether a budget of the hierarchy is shared by a label.
func (h *hierarchy) sharedBy(label string) bool {
	return slices.ContainsFunc(h.policies, func(p *policy) bool {
		return p.Sharing != nil && p.Sharing.By == label
	})
}

// withoutSharingLabels returns labels without those that only identify the tenant. The rest must be
// the labels of the budget's key template.
func (h *hierarchy) withoutSharingLabels(labels budget.Labels) (rest budget.Labels) {
	keyLabels := h.policies[0].template.Labels()
	for _, l := range labels {
		if slices.Contains(keyLabels, l.Name) || !h.sharedBy(l.Name) {
			rest = append(rest, l)
		}
	}
	return rest
}
