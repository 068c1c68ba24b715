package rpc

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"
)

// Bounds of one batch.
const (
	// MaxBatch is how many requests a node takes in one message.
	MaxBatch = 512
	// maxBatchBytes bounds the sum of their sizes, at half of what a node reads.
	maxBatchBytes = wire.MaxRequest / 2
	// slower is the pause before the next batch when the program makes too many calls.
	slower = 50 * time.Millisecond
	// maxLinks is with how many waiting callers a batch is tied to no more.
	maxLinks = 64
)

// Request is one request of a limiter. A limiter has one under way at a time, so no more requests
// wait than there are limiters. The same request may be sent again once Done was called.
type Request struct {
	Method  Method
	Message proto.Message
	Timeout time.Duration // of one send; 0: the call timeout
	// Sending is called just before each send (R7); it may be nil.
	Sending func()
	// Read takes the answer, or says what is wrong with it.
	Read func(answer proto.Message) error
	// Done is called once for each time that the request was given to Send, without a lock held.
	// Its error is as Cluster.Attempt returns it.
	Done func(error)
	// Waiting are the spans of some callers who wait for the request.
	Waiting []Span

	// These are guarded by the batcher's mu.
	dropped bool
	weight  int // weightOf(Message)
}

// queueKey says which requests may share a batch: those of one method with one timeout.
type queueKey struct {
	method  Method
	timeout time.Duration
}

// queue has the requests that wait for a batch, and counts the goroutines that send them.
type queue struct {
	requests []*Request
	senders  int
	weight   int       // of the requests in flight; at most maxWeight
	starting bool      // a sender has not gathered its first batch yet
	paced    bool      // a timer will consider another sender
	sentAt   time.Time // of the latest batch
	// throttled says that the cluster has rejected the latest batch for the client's request rate.
	// Only one sender goes on then.
	throttled bool
}

// Batcher sends the requests of all limiters of a client. For each method and timeout, the next
// batch gathers while one is in flight, and a request that is alone goes at once. pipeline.go
// decides when a batch goes without waiting for those in flight.
type Batcher struct {
	cluster *Cluster
	Tracer  Tracer         // nil: no call is traced. It is set before the first one.
	tasks   sync.WaitGroup // the senders, and retryPosts

	mu     sync.Mutex
	closed bool
	// queues has an entry for each queue that has a sender. It may be empty.
	queues  map[queueKey]*queue
	counts  Counts
	rtt     lease.RTT
	minRTT  windowedMin
	decides callRate
	posts   posts
}

// Counts says what a batcher has sent.
type Counts struct {
	Calls    uint64 // messages
	Requests uint64 // in them, each counted as often as it was sent
}

// NewBatcher returns a batcher that sends to a cluster.
func NewBatcher(c *Cluster) *Batcher {
	return &Batcher{cluster: c, queues: make(map[queueKey]*queue)}
}

// Counts returns what was sent so far.
func (b *Batcher) Counts() Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts
}

// RoundTrip returns the estimated round-trip time of a batch. It is zero before the first response.
func (b *Batcher) RoundTrip() lease.RTT {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.rtt
}

// RecordRoundTrip adds a measurement to the estimate of RoundTrip.
func (b *Batcher) RecordRoundTrip(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rtt.Record(d)
	b.minRTT.record(time.Now(), d)
}

// Send sends r with the next batch. It does not block. Done is called when there is an outcome.
func (b *Batcher) Send(r *Request) {
	key := queueKey{r.Method, b.cluster.callTimeout}
	if r.Timeout > 0 {
		key.timeout = min(r.Timeout, key.timeout)
	}
	weight := weightOf(r.Message)
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		r.Done(ErrClosed)
		return
	}
	defer b.mu.Unlock()
	r.dropped, r.weight = false, weight
	q := b.queues[key]
	if q == nil {
		q = &queue{}
		b.queues[key] = q
	}
	q.requests = append(q.requests, r)
	b.addSenderLocked(key, q)
}

// Drop keeps r from being sent if that has not happened yet. Done may not be called then.
func (b *Batcher) Drop(r *Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r.dropped = true
}

// Call sends r until it is decided, and fails as Cluster.Call does. See Attempt for r.Done.
func (b *Batcher) Call(ctx context.Context, r *Request) error {
	return b.cluster.retry(ctx, func(ctx context.Context) error { return b.Attempt(ctx, r) })
}

// Attempt sends r once and waits for the outcome, which is as Cluster.Attempt returns it. r.Done
// may be nil. It is not called if ctx is done first. r.Read never runs after Attempt has returned.
func (b *Batcher) Attempt(ctx context.Context, r *Request) error {
	done := make(chan error, 1) // size 1: the batcher does not wait for the caller
	attempt := *r
	attempt.Done = func(err error) { done <- err }
	var mu sync.Mutex // guards abandoned, and is held while r.Read writes the caller's result
	abandoned := false
	attempt.Read = func(answer proto.Message) error {
		mu.Lock()
		defer mu.Unlock()
		if abandoned {
			return nil
		}
		return r.Read(answer)
	}
	b.Send(&attempt)
	select {
	case err := <-done:
		if r.Done != nil {
			r.Done(err)
		}
		return err
	case <-ctx.Done():
		b.Drop(&attempt)
		mu.Lock()
		abandoned = true
		mu.Unlock()
		return &Undecided{Endpoint: b.cluster.Leader(), Cause: ctx.Err()}
	}
}

// work sends batch after batch of one queue until that is empty.
func (b *Batcher) work(key queueKey) {
	for batch := b.gather(key); len(batch) > 0; batch = b.gather(key) {
		b.addSender(key) // for the requests that did not fit
		if tooFast := b.send(key, batch); tooFast {
			// More gathers meanwhile, and then goes in fewer calls.
			_ = b.cluster.Pause(context.Background(), slower) // if it was closed, the next batch fails
		}
		// The limiters that were answered may run first. If they have more to ask, that comes with
		// this batch, and not with one that waits for it: fewer messages, and no timer.
		runtime.Gosched()
	}
}

// gather takes the next batch from a queue. If there is none, the caller stops being its sender.
func (b *Batcher) gather(key queueKey) []*Request {
	b.mu.Lock()
	defer b.mu.Unlock()
	var batch []*Request
	q := b.queues[key]
	queue, size := q.requests, 0
	maySend := q.senders == 1 || b.mayOverlapLocked(key.method, q)
	for maySend && len(queue) > 0 && len(batch) < MaxBatch && !q.isFull() {
		r := queue[0]
		if !r.dropped {
			if size += proto.Size(r.Message); size > maxBatchBytes && len(batch) > 0 {
				break
			}
			batch, q.weight = append(batch, r), q.weight+r.weight
		}
		queue[0], queue = nil, queue[1:]
	}
	q.requests, q.starting = queue, false
	if len(batch) == 0 {
		if q.senders--; q.senders == 0 {
			delete(b.queues, key)
		} else {
			b.addSenderLocked(key, q) // for the requests that have to wait
		}
		return nil
	}
	if q.sentAt = time.Now(); key.method == Decide {
		b.decides.add(q.sentAt)
	}
	b.counts.Calls++
	b.counts.Requests += uint64(len(batch))
	return batch
}

// send sends one batch, once, and tells each of its requests the outcome. It reports whether it was
// refused because the program makes too many calls.
func (b *Batcher) send(key queueKey, batch []*Request) (tooFast bool) {
	outcomes := make([]error, len(batch))
	ctx, ended := b.trace(key.method, batch)
	err := b.cluster.Attempt(ctx, func(ctx context.Context, node *Node) error {
		ctx, cancel := context.WithTimeout(ctx, key.timeout)
		defer cancel()
		for _, r := range batch {
			if r.Sending != nil {
				r.Sending()
			}
		}
		start := time.Now()
		answers, err := key.method.call(ctx, node, batch)
		if err != nil {
			return err
		}
		b.RecordRoundTrip(time.Since(start))
		return b.read(batch, answers, outcomes)
	})
	ended(err)
	if err != nil {
		failAll(outcomes, err)
	}
	tooFast = isTooFast(err)
	b.mu.Lock()
	q := b.queues[key]
	q.throttled = tooFast
	for _, r := range batch {
		q.weight -= r.weight
	}
	b.mu.Unlock()
	for i, r := range batch {
		r.Done(outcomes[i])
	}
	return tooFast
}

func isTooFast(err error) bool {
	undecided, is := errors.AsType[*Undecided](err)
	return is && undecided.TooFast
}

// trace begins the span of a batch, if a traced caller waits for it.
func (b *Batcher) trace(m Method, batch []*Request) (context.Context, func(error)) {
	var waiting []Span
	for i := 0; b.Tracer != nil && i < len(batch) && len(waiting) < maxLinks; i++ {
		waiting = append(waiting, batch[i].Waiting...)
	}
	if len(waiting) == 0 {
		return context.Background(), func(error) {}
	}
	return b.Tracer.Call(context.Background(), m.String(), waiting)
}

// read gives each request its own answer and notes the outcomes of those that have none. It fails
// if no request was decided, so that the next batch goes to another node.
func (b *Batcher) read(batch []*Request, answers []answer, outcomes []error) error {
	decided := false
	var first error
	for i, r := range batch {
		err := answers[i].failure
		if err == nil {
			err = r.Read(answers[i].message)
		}
		if err != nil {
			outcomes[i] = outcome(b.cluster.Leader(), err)
		}
		_, undecided := errors.AsType[*Undecided](outcomes[i])
		decided = decided || !undecided
		if first == nil {
			first = err
		}
	}
	if decided {
		return nil
	}
	return first
}

// failAll notes that a call failed as a whole. A request that has an outcome of its own keeps
// it, and is redirected like the others.
func failAll(outcomes []error, err error) {
	whole, _ := errors.AsType[*Undecided](err)
	for i := range outcomes {
		own, ok := errors.AsType[*Undecided](outcomes[i])
		switch {
		case !ok:
			outcomes[i] = err
		case whole != nil:
			own.Redirected, own.Leaderless = whole.Redirected, whole.Leaderless
		}
	}
}

// Close has every request fail with ErrClosed from then on, and waits for the batches under way.
// The cluster must be closed before: that ends them.
func (b *Batcher) Close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.tasks.Wait()
}
