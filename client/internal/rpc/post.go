package rpc

import (
	"context"
	"errors"
	"time"
)

const (
	// maxReposts bounds the posted requests that wait for a retry. Further ones are dropped.
	maxReposts = 16_384
	// repostTime bounds their wait for the cluster. It is the lifetime of an unused session.
	repostTime = 10 * time.Minute
)

// Post sends r in the background and ignores the outcome. It retries r while that is undecided, so
// r must be idempotent. Post sets r.Done, and may be called with any lock held.
func (b *Batcher) Post(r *Request) { b.post(r, time.Now().Add(repostTime)) }

// post is Post for a request that is not retried after a deadline.
func (b *Batcher) post(r *Request, deadline time.Time) {
	r.Done = func(err error) {
		if _, undecided := errors.AsType[*Undecided](err); undecided {
			b.addRepost(repost{r, deadline})
		}
	}
	b.Send(r)
}

// repost is a posted request that waits for a retry.
type repost struct {
	request  *Request
	deadline time.Time
}

func (b *Batcher) addRepost(r repost) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.reposts) >= maxReposts {
		return
	}
	if b.reposts = append(b.reposts, r); len(b.reposts) == 1 {
		b.tasks.Go(func() { b.retryPosts(r) })
	}
}

// retryPosts retries the first of b.reposts until it is decided or expires, and then posts the
// others again. So an outage costs the attempts of one request.
func (b *Batcher) retryPosts(first repost) {
	ctx, cancel := context.WithDeadline(context.Background(), first.deadline)
	defer cancel()
	probe := *first.request
	probe.Done, probe.Timeout = nil, 0 // its own timeout may be shorter than a round trip
	if b.cluster.Pause(ctx, slower) == nil {
		_ = b.Call(ctx, &probe)
	}
	b.mu.Lock()
	others := b.reposts[1:]
	b.reposts = nil
	b.mu.Unlock()
	for _, r := range others {
		if time.Now().Before(r.deadline) {
			r.request.Timeout = 0
			b.post(r.request, r.deadline)
		}
	}
}
