package rpc

import (
	"context"
	"errors"
	"time"
)

const (
	// maxRetries bounds the posted requests that wait for a retry. Further ones are dropped.
	maxRetries = 16_384
	// retryPostsFor is how long they wait for the cluster. It is the lifetime of an unused session.
	retryPostsFor = 10 * time.Minute
)

// posts tracks the background requests of Post. The batcher's mu guards it.
type posts struct {
	pending int           // in flight, or waiting for a retry
	drained chan struct{} // closed when pending falls to 0
	retries []*Request    // one task retries them while there are any
}

// Post sends r in the background and ignores the outcome. It retries r while that is undecided, so
// r must be idempotent. Post sets r.Done, and may be called with any lock held.
func (b *Batcher) Post(r *Request) {
	b.mu.Lock()
	if b.posts.pending++; b.posts.pending == 1 {
		b.posts.drained = make(chan struct{})
	}
	b.mu.Unlock()
	r.Done = func(err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		_, undecided := errors.AsType[*Undecided](err)
		if !undecided || b.closed || len(b.posts.retries) >= maxRetries {
			b.endPostsLocked(1)
			return
		}
		r.Timeout = 0 // its own may be shorter than a round trip
		if b.posts.retries = append(b.posts.retries, r); len(b.posts.retries) == 1 {
			probe := *r
			b.tasks.Go(func() { b.retryPosts(probe) })
		}
	}
	b.Send(r)
}

func (b *Batcher) endPostsLocked(n int) {
	if b.posts.pending -= n; b.posts.pending == 0 {
		close(b.posts.drained)
	}
}

// retryPosts retries only the first request, so that an outage costs the attempts of one. Once that
// is decided, it sends the others again. If it times out, it drops them.
func (b *Batcher) retryPosts(first Request) {
	ctx, cancel := context.WithTimeout(context.Background(), retryPostsFor)
	defer cancel()
	if first.Done = nil; b.cluster.Pause(ctx, slower) == nil {
		_ = b.Call(ctx, &first)
	}
	b.mu.Lock()
	all := b.posts.retries
	others := all[1:]
	if ctx.Err() != nil {
		others = nil
	}
	b.posts.retries = nil
	b.endPostsLocked(len(all) - len(others))
	b.mu.Unlock()
	for _, r := range others {
		b.Send(r)
	}
}

// AwaitPosts waits until no posted request is pending, or ctx is done.
func (b *Batcher) AwaitPosts(ctx context.Context) {
	b.mu.Lock()
	drained := b.posts.drained
	b.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-ctx.Done():
		}
	}
}
