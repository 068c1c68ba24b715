package model

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// This file has what a restore does to credits, the usage history and the audit log. See
// docs/operations/backup.md.

// creditIDLifetime is how long the cluster remembers the ID of a reset or credit.
const creditIDLifetime = 24 * time.Hour

// creditRequest is a reset or credit that the cluster has accepted.
type creditRequest struct {
	of     budget.Budget
	target admin.CreditTarget
	amount budget.Credits // 0 for a reset
	result admin.CreditResult
	at     time.Time
}

// savedCredit is what was credited to a fixed window before a backup.
type savedCredit struct {
	policy string
	limit  int
	caller string
	amount int64
}

// savedLedger is what the ledger of a backup must contain at least.
type savedLedger struct {
	requests []creditRequest
	credits  []savedCredit
	usage    map[series][]charge
	spend    map[string]int64
	audit    []admin.AuditRecord
}

// saveLedger precedes a backup.
func (w *world) saveLedger() savedLedger {
	saved := savedLedger{requests: slices.Clone(w.creditRequests), usage: map[series][]charge{}}
	w.flushSpend()
	saved.spend = maps.Clone(w.spend.delivered)
	var err error
	saved.audit, err = w.operator().Audit(w.t.Context(), admin.AuditQuery{})
	w.check(err)
	for s, charges := range w.usage {
		for _, c := range charges {
			// A limiter may not have reported its overrun yet, and its session ends with the cluster. A
			// durable reservation stays open.
			if r := c.request; !r.is(durable) {
				c.request = &request{n: r.n, spent: min(r.spent, r.n),
					reportLost: r.reportLost || r.mayBeUnreported() || r.awaitsShadowReport()}
			}
			saved.usage[s] = append(saved.usage[s], c)
		}
	}
	for _, p := range w.policies {
		for i, l := range p.limits {
			for _, caller := range parameters["key"] {
				key := accountKey(p.Budget, caller)
				n := l.credited(key, w.clock.now().Add(-l.Per), time.Time{}, w.now())
				if n > 0 && l.hasCommonWindows() && (key != "" || caller == "k1") {
					saved.credits = append(saved.credits, savedCredit{p.Name, i, caller, n})
				}
			}
		}
	}
	return saved
}

// restoreLedger puts the ledger of a backup into the model, and checks the restored cluster.
func (w *world) restoreLedger(b *backup) {
	clear(w.spend.queued)
	w.spend.delivered, w.spend.stranded = b.ledger.spend, len(w.spend.all) > 0
	w.usage, w.creditRequests = b.ledger.usage, b.ledger.requests
	for _, c := range b.ledger.credits {
		p := w.policies[c.policy]
		a := p.limits[c.limit].accounts[accountKey(p.Budget, c.caller)]
		a.credits = append(a.credits, p.limits[c.limit].newCredit(c.amount, w.now()))
	}
	audit, err := w.operator().Audit(w.t.Context(), admin.AuditQuery{})
	w.check(err)
	if want := b.ledger.audit; len(audit) <= len(want) ||
		!reflect.DeepEqual(audit[len(audit)-len(want):], want) {
		w.violate("audit", nil, "the restored log %+v does not end with %+v", audit, want)
	}
	w.creditRequests = slices.DeleteFunc(w.creditRequests, func(r creditRequest) bool {
		return b.taken.Sub(r.at) >= creditIDLifetime
	})
	for _, r := range w.creditRequests {
		if p := w.policies[r.of.Name]; p != nil && p.SameKeys(r.of) {
			w.repeatCredit(r)
		}
	}
	// A snapshot is as old as its last log entry, whose clock lags by the delay of a failure. If that
	// entry is the previous restore, its gap continues.
	lastEntry := b.taken.earliest().Add(-idleEntryInterval - 2*time.Second)
	if lastEntry.After(w.restoredAt) {
		w.earliestGap = lastEntry
	}
	w.restoredAt = w.clock.now()
	for name := range w.policies {
		page, err := w.operator().Usage(w.t.Context(), name, admin.UsageQuery{})
		w.check(err)
		if n := len(page.Gaps); !w.wrongClocks &&
			(n == 0 || page.Gaps[n-1].From.After(b.taken.Add(2*time.Second)) ||
				page.Gaps[n-1].From.Before(w.earliestGap)) {
			w.violate("usage", nil, "budget %s has the gaps %v, want one from %s", name, page.Gaps,
				b.taken.Time)
		}
	}
}

// repeatCredit checks that a restored cluster knows the id of a reset or credit.
func (w *world) repeatCredit(r creditRequest) {
	var again admin.CreditResult
	var err error
	if r.amount == 0 {
		again, err = w.operator().ResetAccount(w.t.Context(), r.of.Name, r.target)
	} else {
		again, err = w.operator().CreditAccount(w.t.Context(), r.of.Name, r.target, r.amount)
	}
	if !again.Repeated || !slices.Equal(again.Limits, r.result.Limits) {
		w.violate("idempotency", nil, "got %+v, and after a restore %+v: %v", r.result, again, err)
	}
}
