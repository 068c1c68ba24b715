package metering

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// The size of a thread or file decides how much money a request reserves, so the processes of a
// fleet share those sizes through the cluster.

const (
	// sizeTimeout bounds how long a request waits for the sizes that its process lacks.
	sizeTimeout = 500 * time.Millisecond
	// sizeRetryDelay is how long the size of a thread may take to follow its last response.
	sizeRetryDelay = 5 * wallet.SizeDelay
)

// wallet returns the wallet of any of the request's accounts, or nil.
func (m *meter) wallet() *wallet.Wallet {
	if i := slices.IndexFunc(m.accounts, (*account).usesLedger); i >= 0 {
		return m.accounts[i].wallet
	}
	return nil
}

// fetchSizes corrects the estimate with the sizes that other processes have learned. Without them,
// the request only reserves more.
func (m *meter) fetchSizes(ctx context.Context) {
	w := m.wallet()
	if len(m.estimate.UnknownIDs) == 0 || w == nil || m.call.Overshoot == OvershootOptimistic {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	sizes, err := w.Reporter.Sizes(ctx, m.estimate.UnknownIDs)
	if err == nil && len(sizes) == 0 && m.request.Continues != "" {
		sleep(ctx, sizeRetryDelay)
		if ctx.Err() == nil {
			sizes, _ = w.Reporter.Sizes(ctx, m.estimate.UnknownIDs)
		}
	}
	if len(sizes) > 0 {
		m.engine.estimator.AddSizes(sizes)
		m.estimate = m.engine.estimator.Estimate(m.family, m.request)
	}
}

func (m *meter) shareSizes(sizes []spend.Size) {
	if w := m.wallet(); w != nil && len(sizes) > 0 {
		w.Reporter.ShareSizes(sizes)
	}
}
