package transport

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/cluster/keyname"
	"github.com/leased-io/leased/transport/leasedv1"
)

// findAccounts returns the accounts of the caller that a key names in a budget.
func findAccounts(
	st *fsm.State, name, key string, now budget.Instant,
) (accounts []*leasedv1.AccountID) {
	template, keyed := st.KeyTemplate(name)
	if !keyed || key == "" {
		return nil
	}
	for _, stored := range keyname.Resolve(name, template, key, keyname.Usage{
		Current: func(key string) bool { return st.HasUsage(name, key, now) },
		Past:    func(key string) bool { return st.HasUsageHistory(name, key) },
	}) {
		labels, ok := template.Match(stored)
		if !ok { // the history has keys of earlier templates
			continue
		}
		account := &leasedv1.AccountID{Key: stored, Labels: make(map[string]string, len(labels))}
		for _, l := range labels {
			account.Labels[l.Name] = l.Value
		}
		accounts = append(accounts, account)
	}
	return accounts
}
