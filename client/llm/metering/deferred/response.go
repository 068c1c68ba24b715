package deferred

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// StoreResponse writes the record of the background response that r has created, and takes over
// the accounts' reservations. The caller must pass the result to TrackResponse.
func StoreResponse(b Billing, r *http.Request, id string) *Work {
	for _, a := range b.Accounts {
		if a.Hold != "" { // after a failure, only this process can settle the reservation
			_ = a.moveToCluster(context.Background(), a.Hold.id(), true)
		}
	}
	w := newWork(b, backgroundResponse, r, id)
	w.store()
	return w
}

// TrackResponse polls a response after the reply that has created it, or settles it if the latest
// result of that reply is final.
func (t *Tracker) TrackResponse(w *Work, latest dialect.Result) {
	if IsFinal(latest) {
		t.settleNow(w, &outcome{result: latest})
	} else {
		t.track(w, latest)
	}
}

// IsFinal reports whether a result shows that its response has ended.
func IsFinal(r dialect.Result) bool { return r.Complete && !r.Pending }

// pollResponse returns the outcome of a response, or nil if it is not known to have ended.
func (w *Work) pollResponse(latest dialect.Result) *outcome {
	var result dialect.Result
	err := w.get(context.Background(), w.request, requestTimeout, func(resp *http.Response) error {
		answer := w.Provider.Call(w.request).NewAnswer(resp.StatusCode, resp.Header)
		_, err := io.Copy(answer, resp.Body) // a truncated body is not complete
		result = answer.Result()
		return err
	})
	if IsFinal(result) && result.ID == w.name {
		return &outcome{result: result}
	}
	if errors.Is(err, errNotFound) {
		return &outcome{result: latest, lost: true}
	}
	return nil
}

// ForwardRetrieval sends a request that reads or cancels a response through base. If the reply
// shows that a background response has ended, it is settled before the caller gets the last bytes.
// billing returns the caller's access for a model family. The accounts that have created the
// response pay for it.
func (t *Tracker) ForwardRetrieval(
	p *dialect.Provider, billing func(family string) Billing, r *http.Request, base http.RoundTripper,
) (*http.Response, error) {
	resp, err := base.RoundTrip(withoutCompression(r))
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	settle := func(result dialect.Result) {
		if result.ID != dialect.Retrieves(r) {
			return
		}
		family := p.Family(result.Model)
		w := newWork(billing(family), backgroundResponse, r, result.ID)
		if !result.Reported && !result.Failed {
			w.wallets = nil // only the creator can estimate its usage
		}
		ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
		defer cancel()
		// The reply names a snapshot even if the request named an alias, which is usually the family.
		w.candidates = [][]client.ReservationID{responseHoldIDs(r.URL.Host, result.ID, result.Model),
			responseHoldIDs(r.URL.Host, result.ID, family)}
		await(ctx, t.finish(ctx, w, &outcome{result: result}))
	}
	resp.Body = &retrievedBody{ReadCloser: resp.Body, onFinal: settle,
		answer: p.Call(r).NewAnswer(resp.StatusCode, resp.Header)}
	return resp, nil
}

// retrievedBody forwards a retrieved response and parses a copy.
type retrievedBody struct {
	io.ReadCloser
	answer  *dialect.Answer
	onFinal func(dialect.Result) // nil after its call
}

// Read forwards the next bytes.
func (b *retrievedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.onFinal != nil {
		_, _ = b.answer.Write(p[:n])
		if result := b.answer.Result(); IsFinal(result) && (result.Reported || err != nil) {
			b.onFinal(result)
			b.onFinal = nil
		}
	}
	return n, err
}
