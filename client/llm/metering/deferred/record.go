package deferred

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/spend"
)

// MaxModels bounds the models of a job. Quote.Excluded has a bit for each.
const MaxModels = 64

// Quote is what a process must know about the work's requests to price their results. Amounts are
// microdollars, for all requests together.
//
// An account pays only for the models that its limit covers. The ledger charges one amount to all
// accounts of a job, so each distinct share of the work has its own quote and ledger job.
type Quote struct {
	Requests int64 `json:"n"`
	Reserved int64 `json:"r"`
	Typical  int64 `json:"t,omitempty"`
	// Surcharge is the price of the tools and media that results do not report.
	Surcharge int64 `json:"s,omitempty"`
	// FreeToolInput is that of a background response's dialect.Estimate.
	FreeToolInput bool `json:"f,omitempty"`
	// Models are the requested names. Results have other names for an alias or an Azure deployment.
	Models []string `json:"m,omitempty"`
	// Partial means that Models lacks some.
	Partial bool `json:"p,omitempty"`
	// Excluded has bit i set if the account does not pay for Models[i]. The amounts omit those models.
	Excluded uint64 `json:"x,omitempty"`
}

// Estimate returns the charge for n of the requests if their usage is unknown.
func (q Quote) Estimate(n int64) int64 {
	total := min(q.Typical, q.Reserved)
	if n <= 0 || n >= q.Requests {
		return total
	}
	return total / q.Requests * n
}

// record is the note of the work's first share in the spend ledger.
type record struct {
	Quote
	Siblings int    `json:"o,omitempty"` // the number of other shares
	Unbilled bool   `json:"u,omitempty"` // no account pays money
	Holds    []Hold `json:"h,omitempty"`
	// Queues concatenates the fingerprints of a batch job's queues, and Size its kilotokens in each.
	Queues string `json:"q,omitempty"`
	Size   int64  `json:"k,omitempty"`
}

// encode returns the note. It drops the models that do not fit, then all fingerprints except the
// last one, which is the upstream's, and then the holds.
func (r record) encode() string {
	for {
		text, _ := json.Marshal(r) // it has only numbers and strings
		switch {
		case len(text) <= spend.MaxNote:
			return string(text)
		case len(r.Models) > 0:
			r.Models, r.Partial = r.Models[:len(r.Models)-1], true
		case len(r.Queues) > fingerprintLength:
			r.Queues = r.Queues[fingerprintLength:]
		default:
			r.Holds = r.Holds[:len(r.Holds)-1]
		}
	}
}

// store writes the record of work that this process has started, and hands its money over to it.
func (w *Work) store() {
	var payers []Account
	shareOf := func(a Account) int {
		return slices.IndexFunc(w.shares, func(q Quote) bool { return q.Excluded == a.Quote.Excluded })
	}
	for _, a := range w.Accounts {
		if a.Hold != "" {
			w.record.Holds, w.holds = append(w.record.Holds, a.Hold), append(w.holds, a.Hold.id())
		}
		if a.Funds == nil {
			continue
		}
		payers = append(payers, a)
		if shareOf(a) < 0 {
			w.shares = append(w.shares, a.Quote)
		}
	}
	w.record.Unbilled = len(payers) == 0
	if w.record.Unbilled && len(w.holds) > 0 && len(w.wallets) > 0 {
		payers, w.shares = []Account{{Funds: w.wallets[0].Unreserved(0)}}, []Quote{{}}
	}
	// The first share comes last, so that a process that finds it also finds the others.
	for _, a := range slices.Backward(payers) {
		w.record.Quote, w.record.Siblings = a.Quote, len(w.shares)-1
		a.Funds.Detach(shareID(w.id, shareOf(a)), w.record.encode())
	}
	w.flush()
}

// load reads the work's record, if that is not settled, and finds its open holds. It returns their
// budgets.
func (w *Work) load(ctx context.Context) (budgets []string, _ error) {
	if len(w.wallets) == 0 {
		return nil, nil
	}
	for n := 0; n <= w.record.Siblings; n++ { // ctx has a deadline
		var share record
		note, open, err := w.wallets[0].Job(ctx, shareID(w.id, n))
		if open {
			err = json.Unmarshal([]byte(note), &share)
		}
		if err != nil {
			return nil, err
		}
		if n == 0 {
			w.record = share
		}
		if n > 0 || open {
			w.shares = append(w.shares, share.Quote)
		}
	}
	for _, h := range w.record.Holds {
		w.candidates = append(w.candidates, []client.ReservationID{h.id()})
	}
	for _, series := range w.candidates {
		for _, id := range series {
			held, err := w.cluster.Get(ctx, id)
			if errors.Is(err, client.ErrUnknownReservation) {
				break
			} else if err != nil {
				return nil, err
			}
			if held.State == client.ReservationOpen {
				w.holds, budgets = append(w.holds, id), append(budgets, held.Budget)
			}
		}
	}
	return budgets, nil
}

// flush waits briefly until the cluster has what the wallets have queued, except in an outage.
func (w *Work) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	for _, wallet := range w.wallets {
		if !wallet.InOutage() {
			wallet.Sync(ctx)
		}
	}
}
