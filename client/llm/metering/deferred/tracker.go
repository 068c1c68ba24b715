package deferred

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/spend"
)

const (
	// reservationLifetime is how long work stays reserved if no process sees it end. Providers keep
	// jobs for that long, and it is the cluster's maximum.
	reservationLifetime = 24 * time.Hour
	// pollTimeout bounds one request of the tracker to the provider.
	pollTimeout = 30 * time.Second
	// clusterTimeout bounds a cluster operation that delays a caller's request.
	clusterTimeout = time.Second
	// maxJSON bounds what is parsed of a job, a file's metadata or a list of jobs, in bytes.
	maxJSON = 1 << 20
)

// Tracker tracks the batch jobs and background responses of one provider. The zero value is ready
// to use, and it is safe for concurrent use.
type Tracker struct {
	jobs      atomic.Int64              // being submitted or polled
	refreshed atomic.Pointer[time.Time] // when RefreshJobs last listed the jobs

	mu        sync.Mutex
	responses map[responseKey]*trackedResponse // unfinished, and created by this process
	jobEnded  map[client.ReservationID]bool    // the last state that reached the cluster
	bills     map[spend.JobID]*jobBill         // of the jobs that are being polled
	downloads map[spend.JobID]bool             // the jobs whose results are being read
}

// Upstream is how a Tracker reaches the provider. Poller is optional.
type Upstream struct {
	Provider *dialect.Provider
	// Base sends the tracker's own requests, which have the credentials of a caller's request.
	Base   http.RoundTripper
	Poller http.RoundTripper // replaces Base for polls
	Logger *slog.Logger
}

// polling returns the upstream for polls.
func (u Upstream) polling() Upstream {
	if u.Poller != nil {
		u.Base = u.Poller
	}
	return u
}

// Account is an account that work is charged to.
type Account struct {
	Limiter Limiter
	Status  client.Status
	// Reservation holds the estimate of a background response. Cost is that estimate, or nil if it
	// must not be moved to the cluster. Batch jobs use neither.
	Reservation *client.Reservation
	Cost        client.Cost
	// Wallet is set if the account has money in the spend ledger. Funds is what the work has reserved.
	Wallet *wallet.Wallet
	Funds  *wallet.Reservation
}

// Limiter is checked for the optional methods Internal, Reservations and AcquireSlotCost.
type Limiter interface {
	Status() client.Status
}

// limiterWallet returns the limiter's account in the spend ledger, or nil if it has none.
func limiterWallet(l Limiter) *wallet.Wallet {
	if l, ours := l.(internalapi.Accessor); ours {
		return l.Internal().Wallet()
	}
	return nil
}

// clusterLimiter is a limiter whose account can have reservations in the cluster.
type clusterLimiter interface {
	Reservations() client.Reservations
	Status() client.Status
	TryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
}

// slotLimiter is a limiter that has slots.
type slotLimiter interface {
	AcquireSlotCost(ctx context.Context, cost client.Cost) (*client.Slot, error)
}

var _ = []interface {
	clusterLimiter
	slotLimiter
}{(*client.Limiter)(nil), client.Key{}, (*admission.Account)(nil)}

// reservationOptions returns the options of an account's reservation in the cluster.
func reservationOptions(account *client.Status) []client.LimiterOption {
	return []client.LimiterOption{client.WithKey(account.Key), client.WithLabels(account.Labels),
		client.ReservationLifetime(reservationLifetime)}
}

// task is a batch job or a background response that is being polled.
type task struct {
	next    func() <-chan time.Time // delivers the time of the next poll
	poll    func() (ended bool)     // asks the provider, and gives up after the task's lifetime
	ended   <-chan struct{}         // closed if a caller sees the end first; may be nil
	aborted <-chan struct{}         // closed if this process loses the reservations; may be nil
}

const (
	// The delay between polls grows with the age of the work, and is 4 seconds after 10 minutes. The
	// cluster must remember a settled reservation for longer than maxPollDelay.
	minPollDelay, maxPollDelay, pollAgeRatio = 2 * time.Second, 30 * time.Second, 150
	// pollSpacing slows the polls of many tasks, because providers limit the rate of those too.
	pollSpacing = 100 * time.Millisecond
)

// pollDelay returns the time until the next poll of one of a number of tasks.
func pollDelay(age time.Duration, tasks int) time.Duration {
	return min(max(minPollDelay, age/pollAgeRatio, time.Duration(tasks)*pollSpacing), maxPollDelay)
}

// wait polls until the task has ended. It reports false if the task is aborted first.
func (t task) wait() bool {
	for {
		select {
		case <-t.aborted:
			return false
		case <-t.ended:
			return true
		case <-t.next():
		}
		if t.poll() {
			return true
		}
	}
}

// newGet returns a GET request for u with the query and the credentials of r.
func newGet(r *http.Request, u *url.URL) *http.Request {
	header := r.Header.Clone()
	for _, name := range []string{
		"Content-Type", "Content-Length", "Idempotency-Key", "Accept-Encoding",
	} {
		header.Del(name)
	}
	u.RawQuery = r.URL.RawQuery
	return &http.Request{Method: http.MethodGet, URL: u, Host: r.Host, Header: header}
}

// get sends a request of the tracker's own, and calls read unless there is no response.
func (u Upstream) get(ctx context.Context, r *http.Request, read func(*http.Response)) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	if resp, err := u.Base.RoundTrip(r.Clone(ctx)); err == nil {
		defer resp.Body.Close()
		read(resp)
	}
}

// getJSON decodes the response to r into v, and returns its status, or 0 if there is none.
func (u Upstream) getJSON(ctx context.Context, r *http.Request, v any) (status int) {
	u.get(ctx, r, func(resp *http.Response) {
		status = resp.StatusCode
		peekJSON(&resp.Body, v)
	})
	return status
}

// peekJSON decodes a body into v without consuming it. Invalid JSON leaves v unchanged.
func peekJSON(body *io.ReadCloser, v any) {
	_ = json.Unmarshal(httpbody.Peek(body, maxJSON), v)
}

// withoutCompression returns a copy of r whose response can be parsed: net/http decompresses a
// response only if the request has no Accept-Encoding of its own.
func withoutCompression(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	if r.Header.Get("Accept-Encoding") != "identity" {
		r.Header.Del("Accept-Encoding")
	}
	return r
}
