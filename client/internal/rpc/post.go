package rpc

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// maxRetries bounds the posted requests that wait for a retry. Further ones are dropped.
	maxRetries = 16_384
	// retryPostFor bounds their wait for the cluster. It is the lifetime of an unused session.
	retryPostFor = 10 * time.Minute
)

// posted is a request that nobody waits for, and the end of its retries.
type posted struct {
	request  Request
	deadline time.Time
}

func (p posted) expired() bool { return !time.Now().Before(p.deadline) }

// Post sends a copy of r in the background and ignores the outcome. It retries r while that is
// undecided, so r must be idempotent. Post may be called with any lock held.
func (b *Batcher) Post(r *Request) { b.post(posted{*r, time.Now().Add(retryPostFor)}) }

func (b *Batcher) post(p posted) {
	r := p.request
	r.Done = func(err error) {
		if _, undecided := errors.AsType[*Undecided](err); undecided {
			b.addRetry(p)
		}
	}
	b.Send(&r)
}

func (b *Batcher) addRetry(p posted) {
	p.request.Timeout = 0 // its own may be shorter than a round trip
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.retries) >= maxRetries {
		return
	}
	if b.retries = append(b.retries, p); len(b.retries) == 1 {
		b.tasks.Go(func() { b.retryPosts(p) })
	}
}

// retryPosts retries only the first of b.retries, so that an outage costs the attempts of one
// request. Once that is decided, it posts the others again.
func (b *Batcher) retryPosts(first posted) {
	for {
		ctx, cancel := context.WithDeadline(context.Background(), first.deadline)
		if b.cluster.Pause(ctx, slower) == nil {
			_ = b.Call(ctx, &first.request)
		}
		cancel()
		b.mu.Lock()
		others := slices.DeleteFunc(b.retries[1:], posted.expired)
		if first.expired() && len(others) > 0 {
			b.retries, first = others, others[0]
			b.mu.Unlock()
			continue
		}
		b.retries = nil
		b.mu.Unlock()
		for _, p := range others {
			b.post(p)
		}
		return
	}
}

// FlushPosts makes one attempt for each posted request that waits for a retry. It returns when all
// have an outcome, or ctx is done.
func (b *Batcher) FlushPosts(ctx context.Context) {
	b.mu.Lock()
	waiting := slices.Clone(b.retries)
	b.mu.Unlock()
	done := make(chan struct{}, len(waiting)) // so that the batcher does not wait for this call
	for _, p := range waiting {
		p.request.Done = func(error) { done <- struct{}{} }
		b.Send(&p.request)
	}
	for range waiting {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}
