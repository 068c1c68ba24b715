package metering

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/spend"
)

// A provider may generate and bill a response that is not streamed even if the request is
// cancelled. So a request that costs money keeps waiting for its response when its caller leaves.
// Otherwise a caller that times out and retries would pay a typical response for each long one.

const (
	// abandonedTimeout bounds the wait for the response headers after the caller has left.
	abandonedTimeout = 10 * time.Minute
	// stopTimeout replaces it during a shutdown.
	stopTimeout = 5 * time.Second
)

// outlivesCaller reports whether the request waits for its response after its caller has left.
func (t *Ticket) outlivesCaller() bool {
	m := t.meter
	return m != nil && (!m.request.Stream || t.call.Provider.BillsAbandoned) && m.reservesMoney()
}

func (m *meter) reservesMoney() bool {
	return slices.ContainsFunc(m.accounts, func(a *account) bool { return a.money.Amount > 0 })
}

var errRequestTimeout = errors.New("leased: a request under a budget in dollars may last an hour")

// SendCancelable is Send, but always returns as soon as the request's context ends. base may still
// be running then.
func (t *Ticket) SendCancelable(base http.RoundTripper) (*http.Response, error) {
	caller := t.request.Context()
	if !t.outlivesCaller() || caller.Done() == nil {
		return t.Send(base)
	}
	type result struct {
		resp *http.Response
		err  error
	}
	done := make(chan result, 1)
	t.request = t.request.Clone(caller)
	go func() { // for at most abandonedTimeout after the caller has left
		resp, err := t.Send(base) //nolint:bodyclose // by the caller, or at the end of its context
		done <- result{resp, err}
	}()
	select {
	case r := <-done:
		return r.resp, r.err
	case <-caller.Done():
		return nil, caller.Err()
	}
}

// roundTripDetached sends r with a context that follows r's at most until the response begins, so
// that the response can be read after the caller has left. From then on, the function that it
// returns cancels the request.
func (t *Ticket) roundTripDetached(
	base http.RoundTripper, r *http.Request,
) (*http.Response, context.CancelCauseFunc, error) {
	caller, waits, sent := r.Context(), t.outlivesCaller(), t.body.sent
	ctx, cancel := t.meter.upstreamContext(caller)
	returned, clientClosing := make(chan struct{}), t.meter.clientClosing()
	defer close(returned)
	propagate := func() {
		if !waits || !sent.Load() || !t.meter.drainer().await(returned, clientClosing) {
			cancel(context.Cause(caller))
		}
	}
	detach := context.AfterFunc(caller, propagate)
	defer detach()
	if caller.Err() != nil {
		cancel(context.Cause(caller)) // AfterFunc is asynchronous
	}
	resp, err := base.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(err)
		if errors.Is(err, context.Canceled) && errors.Is(caller.Err(), context.DeadlineExceeded) {
			err = caller.Err()
		}
	}
	return resp, cancel, err
}

// upstreamContext returns the context of the upstream request. It bounds the duration of a request
// that costs money, so that the cluster can refund what a silent process has reserved.
func (m *meter) upstreamContext(caller context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(caller))
	if !m.reservesMoney() {
		return ctx, cancel
	}
	timer := time.AfterFunc(spend.RequestTimeout, func() { cancel(errRequestTimeout) })
	return ctx, func(cause error) {
		timer.Stop()
		cancel(cause)
	}
}

// clientClosing returns a channel that is closed when the request's client begins to close, or nil.
func (m *meter) clientClosing() <-chan struct{} {
	if w := m.wallet(); w != nil {
		return w.Reporter.Closing()
	}
	return nil
}

// await waits for the round trip of an abandoned request, and reports whether it returned in time.
func (d *Drainer) await(returned, clientClosing <-chan struct{}) bool {
	defer d.awaiting.Add(-1)
	if d.awaiting.Add(1) > maxDraining {
		return false
	}
	timeout := time.NewTimer(abandonedTimeout)
	defer timeout.Stop()
	for stopping, closing := d.signals(); ; stopping = nil {
		select {
		case <-returned:
			return true
		case <-timeout.C:
			return false
		case <-clientClosing:
			return false
		case <-closing:
			return false
		case <-stopping:
			timeout.Reset(stopTimeout)
		}
	}
}

// Stop announces a shutdown, which abandoned requests without a response must not hold up. Each
// WebSocket is closed as soon as it has no response in progress. Stop does not block.
func (d *Drainer) Stop() {
	stopping, _ := d.signals()
	d.stopOnce.Do(func() { close(stopping) })
}

// signals returns the channels that Stop and Close close.
func (d *Drainer) signals() (stopping, closing chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopping == nil {
		d.stopping, d.closing = make(chan struct{}), make(chan struct{})
	}
	return d.stopping, d.closing
}
