package rpc

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestPostedRequestsOutlastAnOutage(t *testing.T) {
	const posts = 100
	for outage, want := range map[time.Duration]int64{time.Minute: posts, 2 * repostTime: 0} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
			end := time.Now().Add(outage)
			f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
				if time.Now().Before(end) {
					return nil, fake.Lost()
				}
				return decide()
			})
			var decided atomic.Int64
			for session := range uint64(posts) {
				b.Post(&Request{
					Method: Return, Message: &leasedv1.ReturnRequest{Session: session + 1, Close: true},
					Read: func(proto.Message) error { decided.Add(1); return nil },
				})
			}
			pass(time.Second)
			before := b.Counts()
			pass(30 * time.Second)
			if now := b.Counts(); now.Requests-before.Requests != now.Calls-before.Calls {
				t.Errorf("sent %+v after %+v, want retries of one request only", now, before)
			}
			pass(outage)
			before = b.Counts()
			if pass(time.Minute); decided.Load() != want || b.Counts() != before {
				t.Errorf("outage of %v: %d decided, want %d; sent %+v after %+v, want no more", outage,
					decided.Load(), want, b.Counts(), before)
			}
		})
	}
}
