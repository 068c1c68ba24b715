package rpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// clogged is a connection whose other end stands still, once it is told to: writes wait until it
// is closed.
type clogged struct {
	net.Conn
	still  *atomic.Bool
	closed chan struct{}
	once   sync.Once
}

func (c *clogged) Write(b []byte) (int, error) {
	if c.still.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *clogged) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// TestAFormerLeaderThatStandsStillHoldsNobodyUp: the connection to it takes seconds to close. No
// call waits for that, and closing everything waits for it only once.
func TestAFormerLeaderThatStandsStillHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 4)
		f.Put("llm", perMinute(1000))
		f.Lead("c:1")
		var still atomic.Bool
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := f.Dial(ctx, addr)
			if err != nil || addr == "d:1" {
				return conn, err
			}
			return &clogged{Conn: conn, still: &still, closed: make(chan struct{})}, nil
		}
		c, err := NewCluster(Config{
			Endpoints: []string{"a:1", "b:1"}, CallTimeout: callTimeout,
			DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
		})
		if err != nil {
			t.Fatal(err)
		}
		c.answered("a:1", "c:1")
		b := NewBatcher(c)
		if err := b.Call(within(t, time.Second), opening("llm", "")); err != nil {
			t.Fatal(err)
		}
		still.Store(true)
		if !c.answered("a:1", "d:1") {
			t.Fatal("the next call does not go to the new leader")
		}
		begin := time.Now()
		if addr, _, err := c.choose(); err != nil || addr != "d:1" {
			t.Errorf("chosen %q, %v", addr, err)
		}
		if took := time.Since(begin); took > 0 {
			t.Errorf("the call to another leader waited %v", took)
		}
		if n := len(c.byAddr); n != 3 {
			t.Errorf("%d connections, want two endpoints and the leader", n)
		}
		begin = time.Now()
		c.Close()
		b.Close()
		if took := time.Since(begin); took > 6*time.Second {
			t.Errorf("closing took %v", took)
		}
	})
}

// TestAnImpatientCallerSaysNothingOfTheEndpoint, even if that answers later.
func TestAnImpatientCallerSaysNothingOfTheEndpoint(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Cluster, _ *Batcher) {
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(100 * time.Millisecond)
			return decide()
		})
		err := c.Call(within(t, 10*time.Millisecond), func(ctx context.Context, n *Node) error {
			_, err := n.Budgets().ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
			return err
		})
		wantErr(t, err, context.DeadlineExceeded, ErrUnavailable)
		if got := c.endpoints.avoid; len(got) != 0 {
			t.Errorf("avoids %v, want none", got)
		}
	})
}

// noTimer is a context whose deadline may have passed while its timer has not fired.
type noTimer struct {
	context.Context
	deadline time.Time // zero: none
}

func (c noTimer) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

// TestWhoseTimeWasUp: a node counts the deadline that it is told, and may say that it has passed
// before the caller's own timer does. If that was the caller's, the node is not to blame.
func TestWhoseTimeWasUp(t *testing.T) {
	for name, tt := range map[string]struct {
		patience time.Duration // of the caller; 0: endless
		avoided  int
	}{
		"the caller's":       {10 * time.Millisecond, 0},
		"the client's":       {callTimeout + time.Second, 1},
		"the client's alone": {0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, _ *fake.Cluster, c *Cluster, _ *Batcher) {
				ctx := noTimer{Context: context.Background()}
				took := callTimeout
				if tt.patience > 0 {
					ctx.deadline = time.Now().Add(tt.patience)
					took = min(took, tt.patience)
				}
				err := c.Attempt(ctx, func(context.Context, *Node) error {
					pass(took)
					return status.Error(codes.DeadlineExceeded, "from the node")
				})
				wantErr(t, err, ErrUnavailable)
				if got := c.endpoints.avoid; len(got) != tt.avoided {
					t.Errorf("avoids %v, want %d", got, tt.avoided)
				}
			})
		})
	}
}

// TestWhereTheNextAttemptGoes: what a node says when it cannot decide a call tells who is called
// next, whether at once, and whether the call may have taken effect.
func TestWhereTheNextAttemptGoes(t *testing.T) {
	notLeader := fake.Refuse(codes.Unavailable, wire.ReasonNotLeader, "")
	overloaded := fake.Refuse(codes.ResourceExhausted, wire.ReasonOverloaded, "")
	harmless := Undecided{Harmless: true}
	busy := Undecided{Harmless: true, Busy: true}
	redirected := Undecided{Harmless: true, Redirected: true}
	for name, tt := range map[string]struct {
		leader string // as b:1 names it
		err    error
		next   string
		want   Undecided
	}{
		"a follower knows the leader":   {"c:1", notLeader, "c:1", redirected},
		"the leader is no endpoint":     {"z:1", notLeader, "z:1", redirected},
		"it has just come to lead":      {"b:1", notLeader, "b:1", redirected},
		"nobody leads":                  {"", notLeader, "c:1", harmless},
		"the leader does not answer it": {"a:1", fake.Lost(), "c:1", Undecided{}},
		"it has no room":                {"a:1", overloaded, "c:1", busy},
		"it breaks": {"a:1", errors.New("broken"), "c:1",
			Undecided{Redirected: true}},
	} {
		bubble(t, 3, func(t *testing.T, _ *fake.Cluster, c *Cluster, _ *Batcher) {
			c.endpoints.last = 0 // so that b:1 is next
			err := c.Attempt(t.Context(), func(_ context.Context, n *Node) error {
				n.leader = tt.leader
				return tt.err
			})
			got, ok := errors.AsType[*Undecided](err)
			if !ok {
				t.Fatalf("%s: got %v", name, err)
			}
			tt.want.Endpoint, tt.want.Cause = "b:1", tt.err
			if *got != tt.want {
				t.Errorf("%s: got %+v, want %+v", name, *got, tt.want)
			}
			if next, _, err := c.choose(); next != tt.next || err != nil {
				t.Errorf("%s: the next attempt goes to %q, %v; want %q", name, next, err, tt.next)
			}
		})
	}
}

// TestALeaderThatHangsIsLeftSoon: its connections live, and it answers nothing. A call to it goes
// to the next leader as soon as another endpoint knows that one.
func TestALeaderThatHangsIsLeftSoon(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		f.Lead("a:1")
		for c.Leader() != "a:1" {
			if err := open(b); err != nil {
				t.Fatal(err)
			}
		}
		f.Node("a:1").Blackhole(true)
		elected := time.AfterFunc(500*time.Millisecond, func() { f.Lead("b:1") })
		defer elected.Stop()
		begin := time.Now()
		if err := b.Call(within(t, time.Minute), opening("llm", "")); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begin); took > 700*time.Millisecond {
			t.Errorf("it took %s", took)
		}
	})
}
