package deferred

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/spend"
)

// maxResponses bounds the background responses that a tracker polls at a time.
const maxResponses = 10_000

// Response is an admitted request for a background response. The provider reports its usage only to
// later requests for it.
type Response struct {
	// Request has the URL and the credentials with which the response was created.
	Request *http.Request
	Model   string // as the request names it
	// Initial is the provider's first reply. It is settled if the final one never becomes known.
	Initial  dialect.Result
	Accounts []Account
	// Settle calls charge with the index and the final cost of each account.
	Settle func(final dialect.Result, charge func(account int, cost client.Cost) error)
	// Detach announces that the accounts' funds pass to a job in the spend ledger, which Settle must
	// then settle. It returns the job's quote.
	Detach func(spend.JobID) Quote
}

// responseKey identifies a response at an upstream.
type responseKey struct{ host, id string }

func (k responseKey) ledgerID() spend.JobID { return ledgerID("background response", k.host, k.id) }

// trackedResponse is a Response that is being polled.
type trackedResponse struct {
	Response
	upstream Upstream
	key      responseKey
	holds    []*hold // by account; nil for one without a reservation in the cluster

	once    sync.Once
	ended   chan struct{}
	final   dialect.Result // set before ended is closed
	settled chan struct{}  // closed once the final result is charged
}

// TrackResponse starts to poll a response that the provider is still generating. It reports whether
// it has, in which case it has taken over the reservations and the caller must not settle them.
func (t *Tracker) TrackResponse(up Upstream, r Response) bool {
	first := r.Initial
	if first.Complete && !first.Pending || first.ID == "" || first.Status >= 300 {
		return false
	}
	b := &trackedResponse{Response: r, upstream: up, key: responseKey{r.Request.URL.Host, first.ID},
		ended: make(chan struct{}), settled: make(chan struct{})}
	if !t.addResponse(b) {
		up.Logger.Warn("background response is charged its estimate: cannot track it",
			"response", first.ID, "limit", maxResponses)
		return false
	}
	detach(r.Accounts, b.key.ledgerID(), r.Detach(b.key.ledgerID()))
	b.moveToCluster()
	go func() { // for twice reservationLifetime at most
		if b.task(t).wait() {
			b.settle()
		}
		close(b.settled)
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.responses, b.key)
	}()
	return true
}

// addResponse registers a response, unless the table is full or has that response already.
func (t *Tracker) addResponse(b *trackedResponse) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.responses) >= maxResponses || t.responses[b.key] != nil {
		return false
	}
	if t.responses == nil {
		t.responses = make(map[responseKey]*trackedResponse)
	}
	t.responses[b.key] = b
	return true
}

// task returns the task that polls the response. Closing the limiters' client aborts it.
func (b *trackedResponse) task(tracker *Tracker) task {
	get := newGet(b.Request, b.Request.URL.JoinPath(url.PathEscape(b.key.id)))
	began := time.Now()
	t := task{ended: b.ended, next: func() <-chan time.Time {
		tracker.mu.Lock()
		defer tracker.mu.Unlock()
		return time.After(pollDelay(time.Since(began), len(tracker.responses)))
	}}
	t.poll = func() bool {
		var result dialect.Result
		b.upstream.polling().get(context.Background(), get, func(resp *http.Response) {
			answer := b.upstream.Provider.Call(get).NewAnswer(resp.StatusCode, resp.Header)
			_, _ = io.Copy(answer, resp.Body) // a truncated body is not complete
			result = answer.Result()
		})
		switch {
		case isFinal(b.key, result):
			b.end(result)
		case result.Status == http.StatusNotFound, time.Since(began) > reservationLifetime:
			b.end(b.Initial)
		default:
			return false
		}
		return true
	}
	if cluster, ok := clusterOf(b.Accounts); ok {
		t.aborted = cluster.Closed()
	}
	return t
}

// isFinal reports whether a result shows that the response has ended.
func isFinal(key responseKey, r dialect.Result) bool {
	return r.Status == http.StatusOK && r.ID == key.id && r.Complete && !r.Pending
}

// end records the final result. Only the first call counts.
func (b *trackedResponse) end(result dialect.Result) {
	b.once.Do(func() {
		b.final = result
		close(b.ended)
	})
}

// settle charges the final result. The reservations in the cluster come last, because they may have
// to wait for the end of an outage.
func (b *trackedResponse) settle() {
	costs := make([]client.Cost, len(b.Accounts))
	b.Settle(b.final, func(i int, cost client.Cost) error {
		if costs[i] = cost; b.holds[i] == nil {
			return b.Accounts[i].Reservation.Settle(cost)
		}
		return nil
	})
	confirm(b.Accounts)
	ctx, cancel := context.WithTimeout(context.Background(), reservationLifetime)
	defer cancel()
	for i, h := range b.holds {
		if h == nil {
			continue
		}
		if err := h.settle(ctx, costs[i]); err != nil {
			b.upstream.Logger.Warn("failed to settle request",
				"budget", b.Accounts[i].Status.Budget, "error", err)
		}
	}
}

// Retrieval is a request that reads or cancels a response, which another process may have created.
type Retrieval struct {
	Request *http.Request
	Route   dialect.Call
	// Accounts returns the sender's accounts for a model family. They only provide a cluster client:
	// the response is charged to the accounts that created it.
	Accounts func(ctx context.Context, family string) []Account
	// FinalCost returns what a usage costs in the metrics of a reservation.
	FinalCost func(model, family string, u dialect.Usage, reserved client.Cost) (client.Cost, error)
	Price     PriceFunc
}

// settleMoney settles the money of a response that another process has created.
func (r Retrieval) settleMoney(
	ctx context.Context, key responseKey, family string, result dialect.Result,
) error {
	accounts := r.Accounts(ctx, family)
	w := walletOf(accounts)
	if w == nil && len(accounts) > 0 { // a limit on some models does not apply to a retrieval
		w = limiterWallet(accounts[0].Limiter)
	}
	if w == nil || !result.Reported && !result.Failed {
		return nil
	}
	quote, open, err := openQuote(ctx, w, key.ledgerID())
	if open {
		settleJob([]Account{{Wallet: w}}, key.ledgerID(), r.Price(quote, result))
	}
	return err
}

// ForwardRetrieval sends a retrieval through base. If the reply shows that a background response
// has ended, its usage is charged before the caller gets the last bytes.
func (t *Tracker) ForwardRetrieval(
	up Upstream, r Retrieval, base http.RoundTripper,
) (*http.Response, error) {
	resp, err := base.RoundTrip(withoutCompression(r.Request))
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	key := responseKey{r.Request.URL.Host, dialect.Retrieves(r.Request)}
	charge := func(result dialect.Result) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Request.Context()), clusterTimeout)
		defer cancel()
		t.mu.Lock()
		b := t.responses[key]
		t.mu.Unlock()
		if b != nil {
			b.end(result)
			select {
			case <-b.settled:
			case <-ctx.Done():
			}
			return
		}
		family := up.Provider.Family(result.Model)
		for _, err := range []error{
			r.settleMoney(ctx, key, family, result), r.settleInCluster(ctx, key, family, result),
		} {
			if err != nil && !errors.Is(err, client.ErrUnknownReservation) {
				up.Logger.Warn("failed to settle background response", "response", key.id, "error", err)
			}
		}
	}
	resp.Body = &retrievedBody{ReadCloser: resp.Body, key: key, charge: charge,
		answer: r.Route.NewAnswer(resp.StatusCode, resp.Header)}
	return resp, nil
}

// retrievedBody forwards a retrieved response and parses a copy.
type retrievedBody struct {
	io.ReadCloser
	key    responseKey
	answer *dialect.Answer
	charge func(final dialect.Result) // nil after its call
}

// Read forwards the next bytes.
func (b *retrievedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.charge != nil {
		_, _ = b.answer.Write(p[:n])
		if result := b.answer.Result(); isFinal(b.key, result) && (result.Reported || err != nil) {
			b.charge(result)
			b.charge = nil
		}
	}
	return n, err
}
