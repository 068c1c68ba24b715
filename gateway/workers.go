package gateway

import (
	"context"
	"sync"
)

// workers owns the background goroutines of a gateway.
type workers struct {
	// start runs a function, whose context ends with stop. It does nothing after stop.
	start func(func(context.Context))
	// stop cancels all functions and waits for them.
	stop func()
}

func newWorkers() workers {
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex // orders start and cancel
	var running sync.WaitGroup
	return workers{
		start: func(f func(context.Context)) {
			mu.Lock()
			defer mu.Unlock()
			if ctx.Err() == nil {
				running.Go(func() { f(ctx) })
			}
		},
		stop: func() {
			mu.Lock()
			cancel()
			mu.Unlock()
			running.Wait()
		},
	}
}
