package transport

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keyname"
	"github.com/leased-io/leased/transport/leasedv1"
)

// findAccounts returns the accounts of the caller that a key names in a budget.
func findAccounts(
	st *fsm.State, req *leasedv1.GetBudgetRequest, key string, now budget.Instant,
) (accounts []*leasedv1.AccountID) {
	name := req.GetName()
	template, keyed := st.KeyTemplate(name)
	if !keyed || key == "" {
		return nil
	}
	keys, counted := keyname.Resolve(keyname.Query{
		Budget: name, Template: template, Name: key, AnyAlternative: req.GetAnyAlternative(),
		HasAccount: func(key string) bool { return st.HasAccount(name, key) },
		HasHistory: func(key string) bool { return st.HasUsageHistory(name, key) },
		HasSettings: func(key string) bool {
			_, ok := st.KeySettings(name, key, now)
			return ok
		},
	})
	for _, stored := range keys {
		labels, _ := template.Match(stored) // the template has built it
		account := &leasedv1.AccountID{Key: stored, Labels: map[string]string{}, Unused: !counted}
		for _, l := range labels {
			account.Labels[l.Name] = l.Value
		}
		accounts = append(accounts, account)
	}
	return accounts
}
