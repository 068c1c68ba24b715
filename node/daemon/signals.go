package daemon

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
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

// Reloader runs a process's reloads, on SIGHUP and optionally at an interval.
type Reloader struct {
	signals chan os.Signal // size 1: one reload serves all earlier signals
}

// NewReloader catches SIGHUP until Close. Call it before a slow start, so that an early signal is
// kept for Run instead of terminating the process.
func NewReloader() *Reloader {
	r := &Reloader{signals: make(chan os.Signal, 1)}
	signal.Notify(r.signals, syscall.SIGHUP)
	return r
}

// Run blocks until done is closed. It calls reload(true) after a SIGHUP, and reload(false) at each
// interval unless that is 0. The calls do not overlap.
func (r *Reloader) Run(done <-chan struct{}, interval time.Duration, reload func(signaled bool)) {
	tick := time.Tick(interval) // nil if interval is 0
	for {
		select {
		case <-done:
			return
		case <-r.signals:
			reload(true)
		case <-tick:
			reload(false)
		}
	}
}

// Close stops catching SIGHUP.
func (r *Reloader) Close() { signal.Stop(r.signals) }
