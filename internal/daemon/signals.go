package daemon

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// WithSignals returns a context that the first SIGINT or SIGTERM cancels, which starts a graceful
// shutdown. The second signal calls exit, which must terminate the process.
func WithSignals(parent context.Context, exit func()) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { // after the first signal, it ends with the process
		select {
		case <-signals:
			cancel()
		case <-ctx.Done():
			return
		}
		<-signals
		exit()
	}()
	return ctx, cancel
}
