package llm_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm"
)

// program returns a process that sends through base, and its client.
func (w *spendWorld) program(base http.RoundTripper) (*process, *client.Client) {
	c := w.client()
	l, err := c.Limiter(w.t.Context(), "llm")
	if err != nil {
		w.t.Fatal(err)
	}
	return &process{world: w.world, transport: &llm.Transport{Limiter: l, Base: base, Prices: w}}, c
}

// A program that closed its client with the context of a signal was charged its last reservations.
func TestCloseReportsSpendAfterItsContextHasEnded(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		p, c := w.program(w)
		p.order(order{Cap: 9000, Output: 10}, 200)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
		w.wantCharged()
	})
}

// lateUsage is a provider whose streams report their usage shortly after their finish reason.
type lateUsage struct{ *spendWorld }

func (p lateUsage) RoundTrip(*http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	p.billed.Add(10)
	go func() {
		_, _ = io.WriteString(w, `data: {"choices":[{"finish_reason":"stop"}]}`+"\n\n")
		pass(300 * time.Millisecond)
		_, _ = io.WriteString(w, `data: {"usage":{"completion_tokens":10}}`+"\n\ndata: [DONE]\n\n")
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: body}, nil
}

// A program that left a stream at its finish reason and exited was charged the whole reservation.
func TestCloseWaitsForRequestsThatAreEnding(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		w.leaveStreamAndClose()
		w.wantCharged()
	})
}

// The same request was not recorded at all if it had been admitted without a hold.
func TestCloseWaitsForShadowRequests(t *testing.T) {
	inSpendWorld(t, 1, func(_ *testing.T, w *spendWorld) {
		w.put(budget.Rules{Mode: budget.ModeShadow}, monthly(1))
		w.leaveStreamAndClose()
		w.wantRecorded()
	})
}

func (w *spendWorld) leaveStreamAndClose() {
	t := w.t
	p, c := w.program(lateUsage{w})
	resp, err := p.post(t.Context(), chat, `{"model":"m","stream":true}`)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = resp.Body.Read(make([]byte, 1024))
	_ = resp.Body.Close()
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
