package rpc

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

// postFixture posts requests that close sessions to a cluster that is down at first.
type postFixture struct {
	b       *Batcher
	up      atomic.Bool
	posts   uint64
	decided sync.Map // by session
}

func newPostFixture(f *fake.Cluster, b *Batcher) *postFixture {
	p := &postFixture{b: b}
	f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
		if !p.up.Load() {
			return nil, fake.Lost()
		}
		return decide()
	})
	return p
}

func (p *postFixture) post(n int, gap time.Duration) {
	for range n {
		p.posts++
		session := p.posts
		p.b.Post(&Request{
			Method: Return, Message: &leasedv1.ReturnRequest{Session: session, Close: true},
			Read: func(proto.Message) error { p.decided.Store(session, true); return nil },
		})
		pass(gap)
	}
}

func (p *postFixture) wantDecided(t *testing.T, want int) {
	t.Helper()
	got := 0
	p.decided.Range(func(_, _ any) bool { got++; return true })
	if got != want {
		t.Errorf("%d requests were decided, want %d", got, want)
	}
}

func TestPostedRequestsOutlastAnOutage(t *testing.T) {
	for outage, want := range map[time.Duration]int{time.Minute: 100, 2 * retryPostsFor: 0} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
			p := newPostFixture(f, b)
			p.post(100, time.Second)
			before := b.Counts()
			pass(outage)
			if now := b.Counts(); now.Requests-before.Requests != now.Calls-before.Calls {
				t.Errorf("sent %+v after %+v, want retries of one request at a time", now, before)
			}
			p.up.Store(true)
			pass(time.Second)
			p.wantDecided(t, want)
			before = b.Counts()
			if pass(time.Minute); b.Counts() != before {
				t.Errorf("sent %+v after %+v, want no more", b.Counts(), before)
			}
		})
	}
}

func TestAwaitPostsWaitsForFirstAttempts(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		p := newPostFixture(f, b)
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(time.Millisecond)
			return decide()
		})
		p.post(100, 0)
		b.AwaitPosts(t.Context())
		p.wantDecided(t, 100)
	})
}

func TestRetriesOfPostsAreBounded(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		p := newPostFixture(f, b)
		p.post(maxRetries+10, 0)
		pass(time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		if n := b.posts.pending; n != maxRetries {
			t.Errorf("%d requests are pending, want %d", n, maxRetries)
		}
	})
}
