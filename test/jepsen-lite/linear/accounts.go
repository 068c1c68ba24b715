package linear

import (
	"cmp"
	"fmt"
)

// Account is what operations charge: a budget, and a key if it has keys.
type Account struct{ Budget, Key string }

// Compare puts accounts into an order.
func (a Account) Compare(b Account) int {
	return cmp.Or(cmp.Compare(a.Budget, b.Budget), cmp.Compare(a.Key, b.Key))
}

// opened returns the session that an operation opened, or 0.
func (op *Op) opened() uint64 {
	switch {
	case op.Input.Opens:
		return op.Input.Session
	case op.Input.Kind == OpenSession && op.Output != nil && op.Output.Answer == Done:
		return op.Output.Session
	}
	return 0
}

// byAccount parts a history by the accounts that its operations are of: with the same changes of
// its budget in all parts of it, they have nothing in common but the numbers of sessions, leases
// and revisions. A budget that was only changed is in one part, with no key.
func byAccount(h History) (map[Account]History, string) {
	opened := map[uint64]Account{} // by session
	for _, op := range h {
		account, id := Account{op.Input.Budget, op.Input.Key}, op.opened()
		if id == 0 {
			continue
		}
		if other, twice := opened[id]; twice && other != account {
			return nil, fmt.Sprintf("session %d was opened on %v and on %v", id, other, account)
		}
		opened[id] = account
	}
	parts := map[Account]History{}
	changes := map[string]History{} // by budget
	var all History                 // of every account
	for _, op := range h {
		account := Account{op.Input.Budget, op.Input.Key}
		switch op.Input.Kind {
		case TakeOver:
			all = append(all, op)
			continue
		case PutBudget, DeleteBudget:
			changes[op.Input.Budget] = append(changes[op.Input.Budget], op)
			continue
		case OpenSession, GetBudget:
			if op.Output == nil {
				continue // nobody has the session; nobody has read
			}
		case Acquire, GiveBack:
			var known bool
			if account, known = opened[op.Input.Session]; !known {
				return nil, fmt.Sprintf("nobody was told of session %d", op.Input.Session)
			}
		}
		parts[account] = append(parts[account], op)
	}
	used := map[string]bool{}
	for account := range parts {
		parts[account] = append(parts[account], changes[account.Budget]...)
		used[account.Budget] = true
	}
	for budget, changed := range changes {
		if !used[budget] {
			parts[Account{Budget: budget}] = changed
		}
	}
	for account := range parts {
		parts[account] = append(parts[account], all...)
	}
	return parts, ""
}
