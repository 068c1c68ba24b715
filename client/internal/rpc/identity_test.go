package rpc

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
)

// TestEndpointsOfTwoClusters: if a client's endpoints are of two clusters when it starts, it
// refuses to work and names them. It works once they are put right.
func TestEndpointsOfTwoClusters(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		a, other := f.Addrs()[0], f.Addrs()[1]
		f.Node(a).SetClusterID("aaaa", "")
		f.Node(other).SetClusterID("bbbb", "")
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		err := open(b)
		wantErr(t, err, ErrInvalid)
		for _, part := range []string{a, other, "aaaa", "bbbb"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("got %v, which does not name %s", err, part)
			}
		}
		f.Node(a).SetClusterID("aaaa", "bbbb")
		f.Node(other).SetClusterID("aaaa", "bbbb")
		pass(2 * splitFor)
		if err := open(b); err != nil {
			t.Errorf("after they were put right: %v", err)
		}
	})
}

// TestAnEndpointThatOthersTookOver: an address that a server of another cluster has by now is left
// out.
func TestAnEndpointThatOthersTookOver(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		f.Node("a:1").SetClusterID("aaaa", "")
		f.Node("b:1").SetClusterID("aaaa", "")
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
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

// TestClientsFollowARestore: a cluster that was restored from the client's is the client's. Whoever
// restores it may call the new one before it names the lost one.
func TestClientsFollowARestore(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 1, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		n := f.Node("a:1")
		n.SetClusterID("lost", "")
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		n.SetClusterID("aaaa", "")
		wantErr(t, open(b), ErrUnavailable)
		c.ForgetCluster()
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		for _, ids := range [][2]string{{"bbbb", "aaaa"}, {"cccc", "bbbb"}} {
			n.SetClusterID(ids[0], ids[1])
			if err := open(b); err != nil {
				t.Errorf("got %v", err)
			}
		}
	})
}

// TestEndpointOfTheLostCluster: a member of the lost cluster that was running again made new
// clients of its successor refuse all calls, as if their endpoints were of unrelated clusters.
func TestEndpointOfTheLostCluster(t *testing.T) {
	for lost := range 2 {
		bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
			f.Node(f.Addrs()[lost]).SetClusterID("lost", "")
			f.Node(f.Addrs()[1-lost]).SetClusterID("aaaa", "lost")
			for range 3 {
				if err := open(b); errors.Is(err, ErrInvalid) {
					t.Errorf("endpoint %d is of the lost cluster: %v", lost, err)
				}
				pass(time.Second)
			}
		})
	}
}

// TestClientsIgnoreARehearsal: one response from a restored or recovered copy moved a client there
// permanently, although its own cluster was serving at the other endpoints.
func TestClientsIgnoreARehearsal(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		for _, addr := range f.Addrs() {
			f.Node(addr).SetClusterID("live", "")
		}
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		f.Node(c.Leader()).SetClusterID("copy", "live")
		wantErr(t, open(b), ErrUnavailable)
		for range 3 * electionGrace / time.Second {
			_ = open(b) // an attempt may go to the copy
			pass(time.Second)
		}
		if got := c.identity.cluster; got != "live" {
			t.Fatalf("the client belongs to cluster %q", got)
		}
		for _, addr := range f.Addrs() {
			f.Node(addr).SetClusterID("copy", "live")
		}
		if err := open(b); err != nil || c.identity.cluster != "copy" {
			t.Errorf("got %v in cluster %q after the client's cluster was gone", err, c.identity.cluster)
		}
	})
}

// TestOneFailedProbeMovesNoClient: a client moved to a rehearsal permanently, because its own
// cluster was unreachable for a moment.
func TestOneFailedProbeMovesNoClient(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		for _, addr := range f.Addrs() {
			f.Node(addr).SetClusterID("live", "")
		}
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		f.Node("a:1").SetClusterID("copy", "live")
		f.Node("b:1").Kill()
		began := time.Now()
		for open(b) != nil && time.Since(began) < time.Minute {
			pass(100 * time.Millisecond)
		}
		if took := time.Since(began); took < unreachableGrace || took > unreachableGrace+2*time.Second {
			t.Errorf("the client moved to cluster %q after %s", c.identity.cluster, took)
		}
	})
}

// TestCallsToARehearsalAreNotExecuted: a successor executed a call, and the client reported that
// the call had no effect.
func TestCallsToARehearsalAreNotExecuted(t *testing.T) {
	bubbleOf(t, Config{Unary: true}, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		c.identity.cluster = "live"
		for _, addr := range f.Addrs() {
			f.Node(addr).SetClusterID("live", "")
		}
		first, _, _ := c.choose()
		f.Node(first).SetClusterID("copy", "live")
		// Only the node's own refusal, before the call is executed, is harmless.
		if u, ok := errors.AsType[*Undecided](open(b)); !ok || !u.Harmless {
			t.Errorf("got %+v, want the node's refusal", u)
		}
	})
	if u, _ := errors.AsType[*Undecided](outcome("a:1", discardResponse(nil))); u.Harmless {
		t.Error("a call that an earlier release has executed counts as harmless")
	}
}
