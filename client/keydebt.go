package client

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/client/internal/debts"
	"github.com/leased-io/leased/lease"
)

// A key in debt can be evicted like any other. Its debt moves to a table, and back to the key when
// that is opened again: by a caller, or in the background once its limit has credits again. So the
// debt is repaid even if the key's next request goes to another process.

const (
	// maxEvictedDebts bounds the table, like the cluster's own table of debts. While it is full, keys
	// in debt are not evicted, so that no debt is forgiven.
	maxEvictedDebts = 1_000_000
	// maxRepayBatch bounds the keys that one round of repayment opens. They also take no more than a
	// quarter of MaxKeys.
	maxRepayBatch = 1024
	// repayRetry is when a debt is due if the key does not know when its limit has credits again.
	repayRetry = 10 * time.Second
)

// evictedDebt is what an evicted key owes.
type evictedDebt struct {
	layout *layout // of the key; keys without override share one
	debts  []lease.Debt
}

func (k *KeyedLimiter) newDebtTable(capacity int) *debts.Table[evictedDebt] {
	return debts.New[evictedDebt](debts.Config{Capacity: capacity,
		Batch: min(max(1, k.options.maxKeys/4), maxRepayBatch), Repay: k.repay})
}

// saveDebtLocked moves the debt of a key that is about to be evicted to the table.
func (k *KeyedLimiter) saveDebtLocked(l *Limiter, now lease.Reading) {
	owed, wait := l.holder.TakeDebts(now)
	if owed == nil {
		return
	}
	d := evictedDebt{layout: l.layout, debts: owed}
	k.debts.Put(l.key.id, d, cmp.Or(wait, repayRetry))
	k.countEvictedDebt(d, 1)
}

// restoreDebtLocked gives a key that was just opened the debt that it had when it was evicted.
func (k *KeyedLimiter) restoreDebtLocked(l *Limiter) {
	d, found := k.debts.Take(l.key.id)
	if !found {
		return
	}
	k.countEvictedDebt(d, -1)
	l.holder.RestoreDebts(d.layout.Limits(), d.layout.Levels(), d.debts)
	l.wakeLocked()
}

// countEvictedDebt adds a debt to the metrics, or subtracts it if sign is -1.
func (k *KeyedLimiter) countEvictedDebt(d evictedDebt, sign int64) {
	for _, debt := range d.debts {
		if r := k.record.limit(d.layout.Limits()[debt.Limit]); r != nil {
			r.evictedDebt.Add(sign * int64(debt.Amount))
		}
	}
}

// repay opens evicted keys, which then repay their debts. They count as idle from the start, so a
// caller's new key may evict them again at once.
func (k *KeyedLimiter) repay(ids []string) {
	for _, id := range ids {
		if k.table.get(id) != nil {
			continue
		}
		of := keyOf(id).account()
		if of.validate(k.parent.terms.Load().template) != nil {
			// The key template has changed, so the account no longer exists and cannot be charged.
			if d, found := k.debts.Take(id); found {
				k.countEvictedDebt(d, -1)
			}
			continue
		}
		if _, hasRoom := k.add(id, of, k.options.evictAfter); !hasRoom {
			return
		}
	}
}

// dropDebts empties the table when the limiter is closed.
func (k *KeyedLimiter) dropDebts() {
	for _, d := range k.debts.Close() {
		k.countEvictedDebt(d, -1)
	}
}
