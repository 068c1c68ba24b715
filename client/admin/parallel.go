package admin

import (
	"context"
	"sync"
	"sync/atomic"
)

// forEach calls do for each index below n, with at most limit calls at a time. The first error
// cancels the remaining calls and is returned. It stands in for errgroup, whose module programs
// that embed the client would otherwise depend on.
func forEach(ctx context.Context, n, limit int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		workers sync.WaitGroup
		next    atomic.Int64
		first   atomic.Pointer[error]
	)
	for range min(limit, n) {
		workers.Go(func() {
			for i := int(next.Add(1) - 1); i < n && first.Load() == nil; i = int(next.Add(1) - 1) {
				if err := do(ctx, i); err != nil {
					first.CompareAndSwap(nil, &err)
					cancel()
				}
			}
		})
	}
	workers.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}
