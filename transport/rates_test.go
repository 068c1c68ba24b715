package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// made returns how many calls of a caller are within its rate now.
func made(r *rates, c Caller) (n int) {
	for ; r.enter(c, 1) == nil; n++ {
	}
	return n
}

// TestRates: a second's worth of calls may come at once, and then as many as time has passed for.
func TestRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, a, b := newRates(100), Caller{Name: "h", Process: "a"}, Caller{Name: "h", Process: "b"}
		for r.cell(a) == r.cell(b) { // as one in many thousand
			b.Process += "b"
		}
		if got := made(r, a); got != 100 {
			t.Errorf("%d calls at once, want 100", got)
		}
		<-time.After(250 * time.Millisecond)
		if got := made(r, a); got != 25 {
			t.Errorf("%d calls after a quarter of a second, want 25", got)
		}
		if err := r.enter(b, 100); err != nil {
			t.Errorf("another caller: %v", err)
		}
		if err := r.enter(Caller{}, 1000); err != nil {
			t.Errorf("the node itself: %v", err)
		}
		<-time.After(time.Hour)
		if got := made(r, a); got != 100 {
			t.Errorf("%d calls at once after an hour, want 100", got)
		}
		if got := r.refused.Load(); got != 3 {
			t.Errorf("%d refusals are counted, want 3", got)
		}
	})
}

// TestTooManyCalls: a program that makes more calls than it may is told so, whichever way it calls,
// and others are served.
func TestTooManyCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNode()
		s, err := New(Config{Coordinator: f, Cluster: f, MaxCalls: 50})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		putBudget(t, c, "llm", 100)
		process := "broken"
		for s.rates.cell(Caller{Process: process}) == s.rates.last.Load() { // the other program's cell
			process += "+"
		}
		broken := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, process)
		stream, err := c.leases.Exchange(broken)
		if err != nil {
			t.Fatal(err)
		}
		open := &leasedv1.OpenSessionRequest{Budget: "llm"}
		calls := 1 // the stream
		for ; err == nil; calls++ {
			_, err = c.leases.OpenSession(broken, open)
		}
		if reasonOf(err) != wire.ReasonTooFast || calls-1 != 50 {
			t.Errorf("after %d calls: got %v, want to be told after 50", calls-1, err)
		}
		ask(t, stream, 1, 1, 1, 0)
		if a, err := stream.Recv(); err != nil ||
			a.GetFailure().GetReason() != wire.ReasonTooFast {
			t.Errorf("on a stream: got %v, %v, want to be told", a, err)
		}
		if _, err := c.leases.OpenSession(t.Context(), open); err != nil {
			t.Errorf("another program: %v", err)
		}
		if got := s.Refused()["rate"]; got != 2 {
			t.Errorf("%d refusals are counted, want 2", got)
		}
		<-time.After(time.Second)
		// A full batch counts as the calls that it saves.
		batch := &leasedv1.OpenSessionsRequest{}
		for range MaxBatch {
			batch.Requests = append(batch.Requests, open)
		}
		for err, calls = nil, 0; err == nil; calls++ {
			_, err = c.leases.OpenSessions(broken, batch)
		}
		if most := 50/(1+MaxBatch/usualBatch) + 1; calls != most {
			t.Errorf("%d full batches, want %d, and %v", calls, most, err)
		}
	})
}

// TestCallsThatNeverEnd: a program with thousands of streams, or of messages that it began and did
// not finish, has as many as one connection takes, and others have theirs.
func TestCallsThatNeverEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNode()
		f.clusterID = "c" // which streams are told at once
		s, err := New(Config{Coordinator: f, Cluster: f})
		if err != nil {
			t.Fatal(err)
		}
		s.open.each = 2
		c, _ := serveOn(t, s)
		broken := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, "broken")
		var streams []leasedv1.Leases_ExchangeClient
		for i, want := range []string{"", "", wire.ReasonNoRoom} {
			stream, err := c.leases.Exchange(broken)
			if err == nil && want == "" {
				_, err = stream.Header()
			} else if err == nil {
				_, err = stream.Recv()
			}
			if got := reasonOf(err); got != want {
				t.Errorf("stream %d: got %v, want %q", i, err, want)
			}
			streams = append(streams, stream)
		}
		if _, err := c.cluster.Status(t.Context(), &leasedv1.StatusRequest{}); err != nil {
			t.Errorf("another program: %v", err)
		}
		if err := streams[0].CloseSend(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, err := c.cluster.Status(broken, &leasedv1.StatusRequest{}); err != nil {
			t.Errorf("after a stream has ended: %v", err)
		}
		synctest.Wait()
		if got := s.open.Taken(); got != 1 {
			t.Errorf("%d calls are open, want the stream that is left", got)
		}
	})
}
