package llm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/admission"
)

// metered is one call that draws on a budget.
type metered struct {
	transport *Transport
	limiter   Limiter
	family    string
	limit     string // the provider's: see limitOf
	request   dialect.Request
	body      *requestBody
	estimate  dialect.Estimate

	reservation *client.Reservation
	names       []string // the metrics that it names

	mu      sync.Mutex // guards answer and settled: a context may end while its body is read
	answer  *dialect.Answer
	settled bool
}

// maxFits bounds how often a reservation is made smaller: once for each limit.
const maxFits = 16

// metered returns a call that asks for something of an account: see accountOf. Its limiter is nil
// if the family has none.
func (t *Transport) metered(ctx context.Context, r dialect.Request, account string) *metered {
	c := &metered{transport: t, request: r, family: t.dialect().Family(r.Model)}
	if c.limiter = t.limiter(ctx, c.family); c.limiter != nil {
		status := c.limiter.Status()
		c.names = status.Names
		c.limit = limitOf(c.family, status.Budget, account)
	}
	c.estimate = t.estimator.Estimate(c.family, r)
	return c
}

// reserve waits until the budget admits the call, but no longer than so. It returns a denial if it
// does not.
func (c *metered) reserve(ctx context.Context, most time.Duration) (*dialect.Denial, error) {
	waiting, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	var err error
	if c.estimate.Counts == 0 {
		err = c.waitPause(ctx, waiting)
	}
	for range maxFits {
		if err != nil {
			break
		}
		c.reservation, err = c.tryReserve(ctx, waiting)
		tooLarge, is := errors.AsType[*client.TooLargeError](err)
		if !is || !c.estimate.Shrink(int64(tooLarge.Cost-tooLarge.Amount)) {
			break
		}
		err = nil
	}
	denial := denialOf(err, most)
	if err == nil || denial == nil || ctx.Err() != nil {
		return nil, err
	}
	if denial.RetryAfter == 0 {
		denial.RetryAfter = max(c.transport.pauseLeft(c.limit), 0)
	}
	return denial, nil
}

// longWait is after how long a call that its caller's SDK tries again by itself has waited enough.
// Whoever has waited for less was perhaps early in a window, and SDKs wait for the next one.
const longWait = time.Minute

// denialOf returns how to tell the caller that the budget has refused, to whom it gave so long at
// most; nil: it has not refused.
func denialOf(err error, most time.Duration) *dialect.Denial {
	enough := most >= longWait
	denied, isDenied := errors.AsType[*client.DeniedError](err)
	switch outcome, _ := admission.Classify(err); {
	case errors.Is(err, client.ErrTooLarge):
		return &dialect.Denial{Reason: dialect.NeverFits, Message: err.Error()}
	case isDenied:
		return &dialect.Denial{Message: denied.Error(), RetryAfter: denied.RetryAfter,
			Final: enough || denied.Blocked}
	case errors.Is(err, client.ErrUnavailable):
		return &dialect.Denial{Reason: dialect.Unavailable, Message: saidOf(err)}
	case outcome == admission.Denied, errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, client.ErrOverloaded):
		return &dialect.Denial{Message: saidOf(err),
			Final: enough || errors.Is(err, client.ErrOverloaded)}
	}
	return nil
}

// saidOf returns what an error says to somebody who knows of no context.
func saidOf(err error) string {
	return strings.NewReplacer(": "+context.Canceled.Error(), "",
		context.DeadlineExceeded.Error(), "timed out waiting for rate "+
			"limit capacity").Replace(err.Error())
}

// tryReserve reserves the estimate, in the metrics that the budget has.
func (c *metered) tryReserve(ctx, waiting context.Context) (*client.Reservation, error) {
	reserve := c.limiter.Reserve
	if try, is := c.limiter.(decider); is && waiting.Err() != nil { // nobody waits for a turn
		waiting, reserve = ctx, try.TryReserve
	} else {
		var end context.CancelFunc
		waiting, end = c.endInVain(waiting)
		defer end()
	}
	r, err := reserve(waiting, c.cost(c.estimate.Usage, c.names))
	if errors.Is(err, client.ErrCost) { // the limiter did not know of the budget yet, or of a change
		c.names = c.limiter.Status().Names
		r, err = reserve(waiting, c.cost(c.estimate.Usage, c.names))
	}
	return r, err
}

// decider is a Limiter that also decides at once.
type decider interface {
	TryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
}

var (
	_ decider = (*client.Limiter)(nil)
	_ decider = client.Key{}
	_ decider = (*admission.Account)(nil)
)

func (c *metered) cost(u dialect.Usage, names []string) client.Cost {
	return c.transport.dialect().Cost(c.family, u, names...)
}

// send sends the call, and settles it once its answer has ended.
func (c *metered) send(r *http.Request, call dialect.Call) (*http.Response, error) {
	if !c.request.AskUsage.IsZero() && c.transport.unasked.has(r.URL.String()) {
		c.request.AskUsage = dialect.Edit{}
	}
	sent := c.body.request(r, c.request.AskUsage)
	callersSide := func(answer io.ReadCloser) io.ReadCloser { return answer }
	if c.request.Stream && c.transport.dialect().BillsAbandoned {
		var ctx context.Context
		ctx, callersSide = c.transport.outlast(r.Context())
		sent = sent.WithContext(ctx)
	}
	resp, err := c.transport.base().RoundTrip(sent)
	if err != nil {
		if c.body.sent.Load() {
			c.settle(dialect.Result{})
		} else {
			c.reservation.Cancel()
		}
		return nil, err
	}
	if c.asksInVain(r, resp) {
		_ = resp.Body.Close()
		return c.send(r, call)
	}
	c.answer = call.NewAnswer(resp.StatusCode, resp.Header)
	if resp.StatusCode == http.StatusTooManyRequests && c.estimate.Counts == 0 {
		c.refused(r.Context(), resp)
	}
	body := &answerBody{call: c, body: resp.Body}
	if !c.request.AskUsage.IsZero() {
		body.hider = new(dialect.Hider)
		resp.ContentLength = -1
		resp.Header.Del("Content-Length")
	}
	// A body that nobody reads or closes is settled when its context ends, or else by the end of the
	// reservation's life.
	body.stop = context.AfterFunc(sent.Context(), c.end)
	resp.Body = callersSide(body)
	return resp, nil
}

// refused learns from an answer of status 429.
func (c *metered) refused(ctx context.Context, resp *http.Response) {
	refusal := dialect.ReadRefusal(time.Now(), resp.StatusCode, resp.Header, startOf(resp))
	if pause := refusal.Pause(); pause > 0 {
		c.pause(ctx, pause)
	}
}

// failing is the end of a body that could not be read to its end.
type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// end settles with what the answer has told so far. Only the first end counts.
func (c *metered) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.settled {
		c.settled = true
		c.settle(c.answer.Result())
	}
}

func (c *metered) settle(result dialect.Result) {
	used := c.transport.dialect().Settle(c.estimate, result)
	if err := c.reservation.Settle(c.cost(used, c.names)); err != nil {
		c.transport.log().Warn("failed to settle request", "family", c.family, "error", err)
	}
	c.transport.estimator.Learn(c.family, c.request, result)
}

// answerBody passes an answer on, and reads a copy.
type answerBody struct {
	call  *metered
	body  io.ReadCloser
	stop  func() bool
	hider *dialect.Hider // nil: the caller gets what comes
	ready []byte         // for the caller
	err   error          // behind that
}

// Read returns what has come, without waiting for more.
func (b *answerBody) Read(p []byte) (int, error) {
	if b.hider == nil {
		n, err := b.body.Read(p)
		return n, b.read(p[:n], err)
	}
	for len(b.ready) == 0 && b.err == nil && len(p) > 0 {
		var n int
		n, b.err = b.body.Read(p)
		b.err = b.read(p[:n], b.err)
		b.ready = b.hider.Hide(b.ready[:0], p[:n])
		if b.err != nil {
			b.ready = b.hider.Flush(b.ready)
		}
	}
	n := copy(p, b.ready)
	if b.ready = b.ready[n:]; len(b.ready) > 0 {
		return n, nil
	}
	return n, b.err
}

// read takes what has come, and settles at the end of all. It returns the error for the caller, who
// would take a clean end for a success.
func (b *answerBody) read(p []byte, err error) error {
	c := b.call
	c.mu.Lock()
	_, _ = c.answer.Write(p)
	if errors.Is(err, io.EOF) {
		if c.answer.End(); c.answer.Result().Cut {
			err = fmt.Errorf("the provider interrupted the stream: %w", io.ErrUnexpectedEOF)
		}
	}
	c.mu.Unlock()
	if err != nil {
		b.stop()
		c.end()
	}
	return err
}

// Close ends the answer, wherever it is, and settles it.
func (b *answerBody) Close() error {
	err := b.body.Close()
	b.stop()
	b.call.end()
	return err
}
