package llm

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
)

// The provider reports the usage of a background response only to later requests for it. So the
// response stays reserved, and the transport that created it polls it until it ends. Its
// reservations move to the cluster where possible (see background_cluster.go), so that any other
// transport that sees the end can settle them too.

const (
	// maxBackground bounds the background responses that a transport polls at a time.
	maxBackground = 10_000
	// The delay between polls doubles from firstPoll to slowestPoll. The cluster must remember a
	// settled reservation for longer than slowestPoll.
	firstPoll   = 2 * time.Second
	slowestPoll = 30 * time.Second
)

// responseKey identifies a response at an upstream.
type responseKey struct{ host, id string }

// backgroundResponses are the unfinished background responses that a transport has created.
type backgroundResponses struct {
	mu    sync.Mutex
	byKey map[responseKey]*backgroundResponse
}

// add registers a response, unless the table is full or has that response already.
func (t *backgroundResponses) add(b *backgroundResponse) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byKey) >= maxBackground || t.byKey[b.key] != nil {
		return false
	}
	if t.byKey == nil {
		t.byKey = make(map[responseKey]*backgroundResponse)
	}
	t.byKey[b.key] = b
	return true
}

func (t *backgroundResponses) get(key responseKey) *backgroundResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byKey[key]
}

func (t *backgroundResponses) remove(key responseKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKey, key)
}

// backgroundResponse is a response that the provider generates after its request has ended.
type backgroundResponse struct {
	key     responseKey
	request *metered
	poll    *http.Request
	initial dialect.Result     // settled if the final result never becomes known
	holds   map[*account]*hold // the accounts that have a reservation in the cluster

	once  sync.Once
	ended chan struct{}
	final dialect.Result // set before ended is closed
	done  chan struct{}  // closed once the final result is charged
}

// preparePoll keeps the URL and the credentials of a request for a background response.
func (c *metered) preparePoll(r *http.Request) {
	if c.request.Background {
		c.poll = ask(r, r.URL.JoinPath())
	}
}

// deferSettlement starts to poll a response that the provider continues in the background. It
// reports whether it has, in which case the caller must not settle.
func (c *metered) deferSettlement(result dialect.Result) bool {
	finished := result.Complete && !result.Pending
	if c.poll == nil || finished || result.ID == "" || result.Status >= 300 {
		return false
	}
	b := &backgroundResponse{
		key: responseKey{c.poll.URL.Host, result.ID}, request: c, initial: result,
		poll:  ask(c.poll, c.poll.URL.JoinPath(url.PathEscape(result.ID))),
		ended: make(chan struct{}), done: make(chan struct{}),
	}
	if !c.transport.background.add(b) {
		c.transport.log().Warn("background response is charged its estimate: cannot track it",
			"response", result.ID, "limit", maxBackground)
		return false
	}
	c.body = nil // a prompt may be large, and the response may take hours
	b.holds = c.moveToCluster(b.key)
	go b.run() // until the response ends, or for twice keptFor at most
	return true
}

// run waits for the final result and charges it.
func (b *backgroundResponse) run() {
	t := b.request.transport
	defer t.background.remove(b.key)
	defer close(b.done)
	closed := clientClosed(b.request.accounts)
	if !b.pollUntilEnd(closed) {
		return
	}
	costs := make(map[*account]client.Cost)
	b.request.settleWith(b.final, func(a *account, cost client.Cost) error {
		if b.holds[a] == nil {
			return a.reservation.Settle(cost)
		}
		costs[a] = cost
		return nil
	})
	ctx, cancel := context.WithTimeout(context.Background(), keptFor)
	defer cancel()
	for _, a := range b.request.accounts {
		if h := b.holds[a]; h != nil {
			if err := h.settle(ctx, costs[a]); err != nil {
				t.log().Warn("failed to settle request", "budget", a.status.Budget, "error", err)
			}
		}
	}
}

// pollUntilEnd polls the provider until the response has ended. It reports false if the limiters'
// client is closed first.
func (b *backgroundResponse) pollUntilEnd(closed <-chan struct{}) bool {
	giveUp := time.Now().Add(keptFor)
	for delay := firstPoll; ; delay = min(2*delay, slowestPoll) {
		select {
		case <-closed:
			return false
		case <-b.ended:
			return true
		case <-time.After(delay):
		}
		switch result := b.fetch(); {
		case isFinal(b.key, result):
			b.end(result)
			return true
		case result.Status == http.StatusNotFound, time.Now().After(giveUp):
			b.end(b.initial)
			return true
		}
	}
}

// fetch reads the response from the provider. The result is zero if that fails.
func (b *backgroundResponse) fetch() dialect.Result {
	t := b.request.transport
	ctx, cancel := context.WithTimeout(context.Background(), watchTimeout)
	defer cancel()
	resp, err := t.base().RoundTrip(b.poll.Clone(ctx))
	if err != nil {
		return dialect.Result{}
	}
	defer resp.Body.Close()
	answer := t.dialect().Call(b.poll).NewAnswer(resp.StatusCode, resp.Header)
	_, _ = io.Copy(answer, resp.Body) // a truncated body is not complete
	return answer.Result()
}

// end records the final result. Only the first call counts.
func (b *backgroundResponse) end(result dialect.Result) {
	b.once.Do(func() {
		b.final = result
		close(b.ended)
	})
}

// isFinal reports whether a result shows that the response has ended.
func isFinal(key responseKey, r dialect.Result) bool {
	return r.Status == http.StatusOK && r.ID == key.id && r.Complete && !r.Pending
}

// retrieve forwards a request that reads or cancels a response. If the reply shows that a
// background response has ended, its usage is charged before the caller gets the last bytes.
func (t *Transport) retrieve(r *http.Request, call dialect.Call) (*http.Response, error) {
	resp, err := t.base().RoundTrip(plain(r))
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	key := responseKey{r.URL.Host, dialect.Retrieves(r)}
	answer := call.NewAnswer(resp.StatusCode, resp.Header)
	resp.Body = &retrievedBody{ReadCloser: resp.Body, key: key, answer: answer,
		charge: func(result dialect.Result) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), decisionTime)
			defer cancel()
			if b := t.background.get(key); b != nil {
				b.end(result)
				select {
				case <-b.done:
				case <-ctx.Done():
				}
			} else if err := t.settleInCluster(ctx, key, result); err != nil &&
				!errors.Is(err, client.ErrUnknownReservation) {
				t.log().Warn("failed to settle background response", "response", key.id, "error", err)
			}
		}}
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
