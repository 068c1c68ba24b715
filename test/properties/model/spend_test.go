package model

import (
	"context"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// This file checks that the spend ledger records each cost once (docs/llm/teams-and-spend.md). No
// budget here limits money: fsm's TestRandomSpend and test/properties/spend cover admission.

// spendBooks has the costs that were settled, by budget.
type spendBooks struct {
	// all bounds the history from above, unless a hold was stranded, and delivered from below.
	all, delivered map[string]int64
	stranded       bool
	jobs           byte // the ID of the last job
	// queued has the costs that a client must deliver once it reaches the cluster. A revocation, a
	// deleted budget and a restore may each lose them.
	queued map[*client.Client]map[string]int64
}

func newSpendBooks() spendBooks {
	return spendBooks{all: map[string]int64{}, delivered: map[string]int64{},
		queued: map[*client.Client]map[string]int64{}}
}

// pay reserves money and settles it, as the metering engine does for a request. In the
// background the request becomes a job that nobody reads, which must cost its typical price.
func (w *world) pay(s step) {
	r := w.newRequest(s, 0)
	if w.open(r) != nil {
		return
	}
	purse, cost := walletOf(r.limiter), s.number("used")
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer cancel()
	q := wallet.Request{Amount: 3, Typical: 1, Exclusive: s.get("option") == "background"}
	switch reservation, err := purse.Reserve(ctx, q); {
	case err != nil:
		purse.Unreserved(q.Amount).Settle(cost, false)
	case q.Exclusive:
		w.spend.jobs++
		reservation.Detach(spend.JobID{w.spend.jobs}, "")
		cost = q.Typical
	default:
		reservation.Settle(cost, false)
	}
	r.process.reporter = purse.Reporter
	w.spend.all[r.budget] += cost
	if r.process.revoked != "" || w.policies[r.budget] == nil {
		return
	}
	if w.spend.queued[r.client] == nil {
		w.spend.queued[r.client] = map[string]int64{}
	}
	w.spend.queued[r.client][r.budget] += cost
}

func walletOf(l limiter) *wallet.Wallet {
	if key, keyed := l.(client.Key); keyed {
		return key.Internal().Wallet()
	}
	return l.(*client.Limiter).Internal().Wallet()
}

// flushSpend waits until the clients that can reach the cluster have reported their costs.
func (w *world) flushSpend() {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*reconnectTime)
	defer cancel()
	for _, p := range w.processes {
		if p.isolated || w.spend.queued[p.client] == nil {
			continue
		}
		if err := p.reporter.Flush(ctx); err != nil {
			w.violate("usage", nil, "client %s cannot report its spend: %v", p.name, err)
		}
		for name, cost := range w.spend.queued[p.client] {
			w.spend.delivered[name] += cost
		}
		delete(w.spend.queued, p.client)
	}
}

func (w *world) judgeSpend(name string, got int64) {
	least, most := w.spend.delivered[name], w.spend.all[name]
	if got < least || got > most && !w.spend.stranded {
		w.violate("usage", nil, "the history of %s has %d microdollars, want %d to %d", name, got, least,
			most)
	}
}
