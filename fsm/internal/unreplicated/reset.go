package unreplicated

import (
	"maps"
	"slices"
)

// RecallAll recalls the unspent credits of accounts that were reset. Every node applies the reset,
// so each notifies only its own clients.
func (w *Waitlist) RecallAll(accounts []AccountID) {
	if len(accounts) == 0 {
		return
	}
	tx := w.begin()
	defer tx.end()
	for _, account := range accounts {
		holders := w.holdings.byAccount[account]
		for _, id := range slices.Sorted(maps.Keys(holders)) {
			r := holders[id]
			if r.amount == 0 || tx.now >= r.until {
				continue
			}
			r.recalled, r.at, r.until = true, tx.now, tx.now.Add(recallTimeout)
			holders[id] = r
			if r.listener != nil {
				notice := tx.noticeTo(r.listener)
				notice.Recalled = append(notice.Recalled, Recall{id, r.limit})
			}
		}
	}
}
