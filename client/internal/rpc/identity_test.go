package rpc

import (
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client/internal/fake"
)

// withoutStreams is needed because fake nodes state their cluster only in unary responses.
func withoutStreams() Config {
	return Config{DialOptions: []grpc.DialOption{fake.WithoutStreams()}}
}

// TestEndpointsOfTwoClusters: if a client's endpoints are of two clusters when it starts, it
// refuses to work and names them. It works once they are put right.
func TestEndpointsOfTwoClusters(t *testing.T) {
	bubbleOf(t, withoutStreams(), 2, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		a, other := f.Addrs()[0], f.Addrs()[1]
		f.Node(a).SetClusterID("aaaa", "")
		f.Node(other).SetClusterID("bbbb", "")
		err := open(b)
		wantErr(t, err, ErrInvalid)
		for _, part := range []string{a, other, "aaaa", "bbbb"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("got %v, which does not name %s", err, part)
			}
		}
		f.Node(a).SetClusterID("aaaa", "bbbb")
		f.Node(other).SetClusterID("aaaa", "bbbb")
		pass(2 * minPollPause)
		if err := open(b); err != nil {
			t.Errorf("after they were put right: %v", err)
		}
	})
}

// TestAnEndpointThatOthersTookOver: an address that a server of another cluster has by now is left
// out.
func TestAnEndpointThatOthersTookOver(t *testing.T) {
	bubbleOf(t, withoutStreams(), 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		f.Node("a:1").SetClusterID("aaaa", "")
		f.Node("b:1").SetClusterID("aaaa", "")
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(minPollPause + stagger)
		lost := c.Leader()
		f.Node(lost).SetClusterID("bbbb", "")
		err := open(b)
		wantErr(t, err, ErrUnavailable)
		for range 3 {
			if err := open(b); err != nil {
				t.Errorf("got %v", err)
			}
			if c.Leader() == lost {
				t.Error("it calls the other cluster's server")
			}
		}
	})
}
