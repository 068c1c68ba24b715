package transport

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// The permissions of a batch of direct decisions are checked in two steps. Its sessions are checked
// under the state's lock, and fail the whole batch. Its keys are checked afterwards, and each fails
// only its own item. The second step is skipped if the caller may lease with any key.

// restrictedSessions has the budget of each parent session whose caller may use only some keys.
type restrictedSessions map[lease.SessionID]string

// batchFinding returns what keeps a caller from one of the sessions of a batch. As in an Acquire, a
// session that its owner may use no more counts as unknown.
func batchFinding(g access.Grants, by Caller, st *fsm.State, b *direct.Batch) finding {
	for i, session := range b.Sessions {
		u, refused := useOf(g, by, st, session.ID)
		allowed := g.MayLease(u.Budget, u.Labels) || u.Parent && g.MayLeaseSome(u.Budget, nil)
		if refused == (finding{}) && !allowed {
			refused = finding{unknown: true, what: fmt.Sprintf("lease from budget %q anymore", u.Budget)}
		}
		if refused != (finding{}) {
			refused.session = i
			return refused
		}
	}
	return finding{}
}

// findRestricted returns the restricted sessions of the batches among cmds, or nil if none is.
func findRestricted(g access.Grants, st *fsm.State, cmds []fsm.Command) (found restrictedSessions) {
	for i := range cmds {
		if cmds[i].Decide == nil {
			continue
		}
		for _, session := range cmds[i].Decide.Sessions {
			if u, _ := st.UseOf(session.ID); u.Parent && !g.MayLease(u.Budget, nil) {
				if found == nil {
					found = restrictedSessions{}
				}
				found[session.ID] = u.Budget
			}
		}
	}
	return found
}

// forbid sets b.Forbidden to the items that name a key which the caller may not use. It returns the
// finding for one of them, for the log.
func (r restrictedSessions) forbid(g access.Grants, b *direct.Batch) (found finding) {
	var items direct.ItemReader
	items.Reset(string(b.Items))
	labels, denied := make(budget.Labels, 0, budget.MaxLabels), ""
	isForbidden := func(p direct.Part) bool {
		name, restricted := r[b.Sessions[p.Session].ID]
		if !restricted {
			return false
		}
		wellFormed := true
		if direct.HasLabels(p.Key) {
			labels, wellFormed = direct.AppendLabels(labels[:0], p.Key)
		} else {
			labels = append(labels[:0], budget.Label{Name: "key", Value: p.Key})
		}
		if wellFormed && g.MayLease(name, labels) {
			return false
		}
		denied = name
		return true
	}
	for i, parts := 0, items.Next(); parts != nil; i, parts = i+1, items.Next() {
		if slices.ContainsFunc(parts, isForbidden) {
			b.Forbidden = append(b.Forbidden, i)
		}
	}
	if len(b.Forbidden) == 0 {
		return finding{}
	}
	return finding{what: fmt.Sprintf("lease from budget %q with some of its keys", denied)}
}

// voidForbiddenUpdates makes the updates of accounts that the caller may not use name nothing. They
// keep their places, so the response acknowledges them and its renewals stay in order. It returns
// the finding for one of them, for the log.
func voidForbiddenUpdates(g access.Grants, st *fsm.State, u *direct.Updates) (found finding) {
	if g.Operates() {
		return finding{}
	}
	checkHold := func(id *direct.ID) {
		if use, open := st.UseOfHold(*id); open && !g.MayLease(use.Budget, use.Labels) {
			*id, found = direct.ID{}, lacks("lease", use.Budget)
		}
	}
	for i := range u.Settlements {
		checkHold(&u.Settlements[i].ID)
	}
	for i := range u.Renewals {
		checkHold(&u.Renewals[i])
	}
	for i := range u.Records {
		r := &u.Records[i]
		key := string(r.Key)
		labels := labelsOf(key, nil)
		if direct.HasLabels(key) {
			labels, _ = direct.AppendLabels(nil, key)
		}
		if !g.MayLease(r.Budget, labels) {
			found = finding{what: "record usage of budget " + budget.Quote(r.Budget)}
			r.Budget, r.Key = "", nil
		}
	}
	return found
}
