package metrics

import "github.com/leased-io/leased/fsm"

// Memory is the estimated memory of the parts of the state that grow with the number of keys.
type Memory struct{ Accounts, History Store }

// Store is the memory of one part of the state. Capacity is 0 if it is not counted in bytes.
type Store struct {
	Bytes, Capacity int64
	Budgets         []fsm.BudgetMemory // the largest ones, by size
}

func (s Store) tell(tell func(name, help string, value float64, labels ...string), name string) {
	if s.Capacity == 0 {
		return
	}
	tell("store_bytes", "Estimated memory of all accounts, or of all usage history.",
		float64(s.Bytes), "store", name)
	tell("store_max_bytes", "Capacity for all accounts, or for all usage history.",
		float64(s.Capacity), "store", name)
	for _, b := range s.Budgets {
		tell("budget_store_bytes", "Estimated memory of the accounts of the 20 largest budgets, and of "+
			"the largest usage history.", float64(b.Bytes), "store", name, "budget", b.Budget)
		tell("budget_store_max_bytes", "Size at which a budget is full, given the size of the others.",
			float64(b.Capacity), "store", name, "budget", b.Budget)
	}
}

// maxAccounts returns how many accounts fit, at the average size of the present ones.
func (l Look) maxAccounts() int {
	s := l.Memory.Accounts
	switch {
	case s.Capacity == 0:
		return fsm.MaxAccounts
	case s.Bytes == 0 || l.Counts.Accounts == 0:
		return int(s.Capacity / typicalAccountBytes)
	}
	return int(float64(l.Counts.Accounts) * float64(s.Capacity) / float64(s.Bytes))
}

// typicalAccountBytes is the size of an account with a short key and one charge.
const typicalAccountBytes = 64
