package transport

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Taken returns how many places are taken.
func (r *Room) Taken() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.taken
}

// TestRoomForOthers: whoever takes all that he can get leaves room for the next one, who is told
// what the bound is once he has reached his own.
func TestRoomForOthers(t *testing.T) {
	r := NewRoom("seats", 100)
	for i, want := range []int{50, 25, 13} {
		c := Caller{Name: fmt.Sprint(i)}
		var err error
		got := 0
		for ; err == nil; got++ {
			err = r.Enter(c, 1)
		}
		if got--; got != want || !errors.Is(err, ErrNoRoom) ||
			!strings.Contains(err.Error(), fmt.Sprintf("it has %d seats", want)) {
			t.Errorf("caller %d has %d places, want %d: %v", i, got, want, err)
		}
	}
	if err := r.Enter(Caller{}, 13); !errors.Is(err, ErrOverloaded) {
		t.Errorf("more than there are: got %v", err)
	}
	for i, n := range []int{50, 25, 13} {
		r.Leave(Caller{Name: fmt.Sprint(i)}, n)
	}
	if r.Taken() != 0 || len(r.by) != 0 {
		t.Errorf("%d places are taken, and %d callers remembered", r.Taken(), len(r.by))
	}
}

// TestUnreadAnswersLeaveRoom: ten streams of full batches whose answers nobody read once took all
// that a leader could have under way, and others were refused for seconds. Now the program that
// does so is told, and the others are served.
func TestUnreadAnswersLeaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &heldNode{fakeNode: newFakeNode(), session: 1, release: make(chan struct{})}
		s, err := New(Config{Coordinator: h, Cluster: h})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		putBudget(t, c, "llm", 100)
		openBatch(t, c, "llm", 2)
		broken := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, "broken")
		held := &leasedv1.AcquireBatchRequest{}
		for range MaxBatch {
			held.Requests = append(held.Requests, &leasedv1.AcquireRequest{Session: 1, Seq: 1,
				Revision: 1, Asks: []*leasedv1.Ask{{Need: 1, Want: 1}}})
		}
		streams := make([]leasedv1.Leases_ExchangeClient, 10)
		for i := range streams {
			if streams[i], err = c.leases.Exchange(broken); err != nil {
				t.Fatal(err)
			}
			for id := range uint64(4) {
				if err := streams[i].Send(&leasedv1.ExchangeRequest{Id: id,
					Call: &leasedv1.ExchangeRequest_Acquire{Acquire: held}}); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
		}
		if got := s.requests.Taken(); got != maxRequests/2 {
			t.Errorf("%d requests of it are under way, want half of %d", got, maxRequests)
		}
		if a, err := streams[9].Recv(); err != nil ||
			a.GetFailure().GetReason() != wire.ReasonNoRoom {
			t.Errorf("the program itself: got %v, %v, want to be told", a, err)
		}
		if _, err := c.leases.AcquireBatch(broken, held); reasonOf(err) != wire.ReasonNoRoom {
			t.Errorf("a single call of the program: got %v, want to be told", err)
		}
		if _, err := c.leases.Acquire(t.Context(), &leasedv1.AcquireRequest{Session: 2, Seq: 1,
			Revision: 1, Asks: []*leasedv1.Ask{{Need: 1, Want: 1}}}); err != nil {
			t.Errorf("another program: %v", err)
		}
		close(h.release)
		synctest.Wait()
		if got := s.requests.Taken(); got != 0 {
			t.Errorf("%d requests are under way after all were answered", got)
		}
	})
}

// A full node without a leader reported overload, so that its clients never detected the outage.
func TestAFullNodeWithoutALeaderReportsNoOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		n.news = make(chan struct{})
		s, err := New(Config{Coordinator: n, Cluster: n})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		stream, err := c.leases.Exchange(t.Context())
		if err = errors.Join(err, s.requests.Enter(Caller{}, maxRequests)); err != nil {
			t.Fatal(err)
		}
		batch := &leasedv1.AcquireBatchRequest{Requests: []*leasedv1.AcquireRequest{{Session: 1}}}
		for want, leader := range map[string]Leader{
			wire.ReasonOverloaded: n.Leader(), wire.ReasonNotLeader: {},
		} {
			n.become(leader)
			if _, err := c.leases.AcquireBatch(t.Context(), batch); reasonOf(err) != want {
				t.Errorf("a single call: got %v, want %s", err, want)
			}
			if err := stream.Send(&leasedv1.ExchangeRequest{
				Call: &leasedv1.ExchangeRequest_Acquire{Acquire: batch}}); err != nil {
				t.Fatal(err)
			}
			if a, err := stream.Recv(); a.GetFailure().GetReason() != want {
				t.Errorf("a call on a stream: got %v, %v, want %s", a, err, want)
			}
		}
	})
}
