package ledger

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/fsm/internal/accounttable"
)

// The ledger counts its accounts, and records the client that created each account of a sample of
// the keys. The caller chooses the sample, and uses the counts for quotas.

// AccountsCreatedBy returns the number of active accounts whose recorded creator is a client.
func (ld *Ledger) AccountsCreatedBy(client uint64) int { return ld.sampledAccounts[client] }

// countCreator adds n to the accounts that a client has created.
func (l *Limit) countCreator(client uint64, n int) {
	m := l.budgetMemory
	if m.creators == nil {
		m.creators = map[uint64]int{}
	}
	for _, counts := range [...]map[uint64]int{l.ledger.sampledAccounts, m.creators} {
		if counts[client] += n; counts[client] == 0 {
			delete(counts, client)
		}
	}
	m.sampled += n
}

// setCreator records the client that created key's account.
func (t *table) setCreator(key string, client uint64) {
	if t.creators == nil {
		t.creators = map[string]uint64{}
	}
	t.creators[strings.Clone(key)] = client // the key may be part of a long string
}

// registerAccounts adds the accounts of a limit that was read from a snapshot to the counts.
func (l *Limit) registerAccounts() {
	l.recount()
	for _, t := range l.activeTables() {
		l.ledger.accounts += t.len()
		for _, client := range t.creators {
			l.countCreator(client, 1)
		}
	}
}

// countRow adds an account that was restored or converted to the counts.
func (l *Limit) countRow(r *accounttable.Row) {
	l.ledger.accounts++
	if r.Creator != 0 {
		l.countCreator(r.Creator, 1)
	}
	if !l.spec.Concurrent() {
		l.counters.granted += r.Open.Sum + r.Spent.Sum
		l.counters.spent += r.Open.Sum + r.Spent.Sum
	}
}

// releaseAccounts subtracts the accounts of tables that are no longer active from the counts.
func (l *Limit) releaseAccounts(tables []*table) {
	for _, t := range tables {
		l.ledger.accounts -= t.len()
		for _, client := range t.creators { // in any order
			l.countCreator(client, -1)
		}
		t.creators = nil
	}
}

// releaseAccount is releaseAccounts for one account of an active table. Creator may be 0.
func (l *Limit) releaseAccount(creator uint64) {
	l.ledger.accounts--
	if creator != 0 {
		l.countCreator(creator, -1)
	}
}

// checkCreators verifies the counts by client, and that only active accounts have a creator.
func (ld *Ledger) checkCreators() error {
	created, byBudget := map[uint64]int{}, map[*budgetMemory]map[uint64]int{}
	for _, l := range ld.limits {
		if byBudget[l.budgetMemory] == nil {
			byBudget[l.budgetMemory] = map[uint64]int{}
		}
		for row := int32(0); l.ownsTable() && int(row) < l.table.Len(); row++ {
			if client := l.table.Read(row, new(accounttable.Row)).Creator; client != 0 {
				created[client]++
				byBudget[l.budgetMemory][client]++
			}
		}
		for _, t := range l.tables() {
			if t == nil {
				continue
			}
			for key, client := range t.creators {
				if client == 0 || t.get(key) == nil || !slices.Contains(l.activeTables(), t) ||
					!ld.rules.AccountQuotas {
					return fmt.Errorf("client %d created an account of limit %d and key %q",
						client, l.serial, key)
				}
				created[client]++
				byBudget[l.budgetMemory][client]++
			}
		}
	}
	if !maps.Equal(created, ld.sampledAccounts) {
		return fmt.Errorf("%d clients created accounts, and %d are counted",
			len(created), len(ld.sampledAccounts))
	}
	for name, m := range ld.memory {
		if !maps.Equal(byBudget[m], m.creators) {
			return fmt.Errorf("the creators of budget %q are counted wrongly", name)
		}
	}
	return nil
}
