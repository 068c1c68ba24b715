package deferred

import (
	"context"
	"slices"

	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// Share is the part of a batch job that an account pays for: the requests to the models that its
// limit covers. The ledger charges one amount to all accounts of a job, so each distinct share is a
// job of its own there.
type Share struct{ Quote }

// detach hands the accounts' money to the cluster, and sets b.quotes.
func (b *jobBill) detach(id spend.JobID) {
	indexOf := func(s Share) int {
		return slices.IndexFunc(b.quotes, func(q Quote) bool { return q.Excluded == s.Excluded })
	}
	for _, s := range b.Shares {
		if indexOf(s) < 0 {
			b.quotes = append(b.quotes, s.Quote)
		}
	}
	// The first share comes last, so that a process that finds it also finds the others.
	for i, s := range slices.Backward(b.Shares) {
		s.Siblings = len(b.quotes) - 1
		b.Accounts[i].Funds.Detach(shareID(id, indexOf(s)), s.note())
	}
	confirm(b.Accounts)
}

// openShares returns the quotes of a job's shares in the ledger, or nil if the job is settled.
func openShares(ctx context.Context, w *wallet.Wallet, id spend.JobID) ([]Quote, error) {
	first, open, err := openQuote(ctx, w, id)
	if !open {
		return nil, err
	}
	quotes := []Quote{first}
	for n := range first.Siblings { // ctx has a deadline
		q, _, err := openQuote(ctx, w, shareID(id, n+1))
		if err != nil {
			return nil, err
		}
		quotes = append(quotes, q)
	}
	return quotes, nil
}

// covers reports whether a share pays for a result of a model. Every share pays for a model that
// the quote does not name, which is not certain to be right.
func (q Quote) covers(model string) (covered, certain bool) {
	if i := slices.Index(q.Models, model); i >= 0 {
		return q.Excluded>>i&1 == 0, true
	}
	return true, q.Excluded == 0
}
