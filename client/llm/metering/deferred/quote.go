package deferred

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// Quote is what a process must know about the requests of a job or a background response to price
// their results. It is stored as the job's note in the spend ledger. Amounts are microdollars, for
// all requests together.
type Quote struct {
	Requests int64 `json:"n"`
	Reserved int64 `json:"r"`
	// Typical is the probable cost. Notes of 0.4.0 lack it.
	Typical int64 `json:"t,omitempty"`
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
	// Siblings is the number of the batch job's other shares in the ledger.
	Siblings int `json:"o,omitempty"`
}

// Estimate returns the charge for n of the requests if their usage is unknown.
func (q Quote) Estimate(n int64) int64 {
	total := min(cmp.Or(q.Typical, q.Reserved), q.Reserved)
	if n <= 0 || n >= q.Requests {
		return total
	}
	return total / q.Requests * n
}

// Charge is the price of one or more results.
type Charge struct {
	Model        string
	Usage        dialect.Usage
	Microdollars int64
	Estimated    bool
}

// PriceFunc prices one of the results of the requests that a quote describes.
type PriceFunc func(Quote, dialect.Result) Charge

// note encodes the quote with as many models as fit.
func (q Quote) note() string {
	for {
		text, _ := json.Marshal(q) // it has only numbers and strings
		if len(text) <= spend.MaxNote {
			return string(text)
		}
		q.Models, q.Partial = q.Models[:len(q.Models)-1], true
	}
}

// openQuote returns the quote of a job in the spend ledger, and whether the job is unsettled.
func openQuote(ctx context.Context, w *wallet.Wallet, id spend.JobID) (q Quote, _ bool, _ error) {
	if untilOutage(w) <= 0 {
		return q, false, wallet.ErrOutage
	}
	note, open, err := w.Job(ctx, id)
	if err == nil && open {
		err = json.Unmarshal([]byte(note), &q)
	}
	return q, open && err == nil, err
}

// detach hands the accounts' money to the cluster, so that any process can settle it.
func detach(accounts []Account, id spend.JobID, q Quote) {
	for _, a := range accounts {
		a.Funds.Detach(id, q.note())
	}
	confirm(accounts)
}

// settleJob records the cost of each share of a job, unless a process has done so. The first share
// comes last, because other processes find the rest through it. It uses every wallet, because
// accounts may belong to different clients.
func settleJob(accounts []Account, id spend.JobID, shares ...Charge) {
	for n, c := range slices.Backward(shares) {
		for _, a := range accounts {
			if a.Wallet != nil {
				a.Wallet.SettleJob(shareID(id, n), c.Microdollars, c.Estimated)
			}
		}
	}
	confirm(accounts)
}

// confirm waits briefly until the cluster has what the accounts' wallets have queued.
func confirm(accounts []Account) {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	for _, a := range accounts {
		if a.Wallet != nil && untilOutage(a.Wallet) > 0 {
			a.Wallet.Sync(ctx)
		}
	}
}

// untilOutage returns for how long a silent cluster may still be electing a leader.
func untilOutage(w *wallet.Wallet) time.Duration {
	remaining, _, _ := w.Policy.Timeouts(true)
	return remaining
}

// walletOf returns the wallet of any of the accounts, or nil.
func walletOf(accounts []Account) *wallet.Wallet {
	for _, a := range accounts {
		if a.Wallet != nil {
			return a.Wallet
		}
	}
	return nil
}
