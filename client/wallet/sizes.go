package wallet

import (
	"context"
	"time"

	"github.com/leased-io/leased/internal/spend"
)

const (
	// SizeDelay is how long ShareSizes collects sizes for one call to the cluster.
	SizeDelay = 10 * time.Millisecond
	// shareTimeout bounds that call.
	shareTimeout = time.Second
)

// Sizes returns the sizes that the cluster has for some IDs.
func (r *Reporter) Sizes(ctx context.Context, ids []uint64) ([]spend.Size, error) {
	return r.config.ExchangeSizes(ctx, nil, ids[:min(len(ids), spend.MaxSizes)])
}

// ShareSizes sends sizes to the cluster in the background. It drops them if there are too many, or
// if the cluster does not respond.
func (r *Reporter) ShareSizes(sizes []spend.Size) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	if len(r.sizes) == 0 {
		r.loop.Go(r.sendSizes)
	}
	r.sizes = append(r.sizes, sizes[:min(len(sizes), spend.MaxSizes-len(r.sizes))]...)
}

func (r *Reporter) sendSizes() {
	select {
	case <-time.After(SizeDelay):
	case <-r.closing:
	}
	r.mu.Lock()
	sizes := r.sizes
	r.sizes = nil
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), shareTimeout)
	defer cancel()
	_, _ = r.config.ExchangeSizes(ctx, sizes, nil) // requests that lack a size only reserve more
}
